//! Contents of a certificate before it is signed.

use percent_encoding::{CONTROLS, utf8_percent_encode};
use rcgen::BasicConstraints::{Constrained, Unconstrained};
use rcgen::{CertificateParams, CrlDistributionPoint, IsCa, SerialNumber};
use time::OffsetDateTime;

use super::asn1_time::whole_seconds;
use super::error::Error;
use super::extensions::{BasicConstraints, Extension};
use super::names::AlternativeNames;
use super::policy::Policy;
use super::serial::Serial;
use super::subject::Subject;
use super::usage::{ExtendedKeyUsage, KeyUsages};

/// Constraints of an authority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AuthorityConstraint {
    /// Maximum number of authorities below it; none is unlimited.
    pub path_len: Option<u32>,
}

#[derive(Clone, Debug)]
pub struct Template {
    /// None generates a random number.
    pub serial: Option<Serial>,
    pub subject: Subject,
    pub alternative_names: AlternativeNames,
    pub not_before: OffsetDateTime,
    pub not_after: OffsetDateTime,
    pub key_usages: KeyUsages,
    pub extended_key_usages: Vec<ExtendedKeyUsage>,
    /// None is a leaf with `CA:FALSE`.
    pub authority: Option<AuthorityConstraint>,
    pub crl_urls: Vec<String>,
    pub ocsp_urls: Vec<String>,
    pub issuer_urls: Vec<String>,
    pub policies: Vec<Policy>,
    /// Written last. They replace generated extensions of the same type.
    pub extra_extensions: Vec<Extension>,
}

impl Template {
    /// A leaf with only a subject and a validity period.
    pub fn new(subject: Subject, not_before: OffsetDateTime, not_after: OffsetDateTime) -> Self {
        Self {
            serial: None,
            subject,
            alternative_names: AlternativeNames::default(),
            not_before,
            not_after,
            key_usages: KeyUsages::default(),
            extended_key_usages: Vec::new(),
            authority: None,
            crl_urls: Vec::new(),
            ocsp_urls: Vec::new(),
            issuer_urls: Vec::new(),
            policies: Vec::new(),
            extra_extensions: Vec::new(),
        }
    }

    /// rcgen's parameters, and the extensions that it has no parameter for.
    pub(super) fn to_rcgen(&self) -> Result<(CertificateParams, Vec<Extension>), Error> {
        let serial = self.serial.clone().map_or_else(Serial::random, Ok)?;
        let mut params = CertificateParams::default();
        params.serial_number = Some(SerialNumber::from_slice(serial.as_bytes()));
        params.not_before = whole_seconds(self.not_before);
        params.not_after = whole_seconds(self.not_after);
        params.distinguished_name = self.subject.to_rcgen();
        params.subject_alt_names = self.alternative_names.to_rcgen()?;
        params.key_usages = self.key_usages.to_rcgen();
        params.crl_distribution_points =
            self.crl_urls.iter().map(|url| distribution_point(url)).collect();

        let mut others = Vec::new();
        match ExtendedKeyUsage::all_to_rcgen(&self.extended_key_usages) {
            Some(usages) => params.extended_key_usages = usages,
            None => others.push(Extension::extended_key_usage(&self.extended_key_usages)),
        }
        let path_len = self.authority.and_then(|authority| authority.path_len);
        params.is_ca = match path_len.map(u8::try_from) {
            None if self.authority.is_none() => IsCa::ExplicitNoCa,
            None => IsCa::Ca(Unconstrained),
            Some(Ok(length)) => IsCa::Ca(Constrained(length)),
            Some(Err(_)) => {
                let constraints = BasicConstraints { is_authority: true, path_len };
                others.push(Extension::basic_constraints(constraints));
                IsCa::Ca(Constrained(u8::MAX))
            }
        };
        others.extend(Extension::authority_information(&self.ocsp_urls, &self.issuer_urls));
        others.extend(Policy::extension(&self.policies));
        let extra = &self.extra_extensions;
        others.retain(|made| extra.iter().all(|extra| extra.identifier != made.identifier));
        others.extend_from_slice(extra);
        Ok((params, others))
    }
}

/// Escapes what is not ASCII (RFC 5280, section 7.4), on which rcgen panics.
fn distribution_point(url: &str) -> CrlDistributionPoint {
    CrlDistributionPoint { uris: vec![utf8_percent_encode(url, CONTROLS).to_string()] }
}
