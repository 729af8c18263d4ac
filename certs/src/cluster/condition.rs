//! Check of a leaf certificate on disk. A pure function of its bytes, the expected names and a time.

use time::OffsetDateTime;

use super::bundle::{Bundle, issued};
use super::settings::Validity;
use super::template::extended_key_usages;
use crate::leaf::{Leaf, Usage};
use crate::x509::{AlternativeNames, Certificate, ExtendedKeyUsage, PrivateKey, Subject};

/// No chain of authorities is longer.
const MAX_CHAIN: usize = 8;

/// Result of checking a leaf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    Valid,
    /// Valid, but due for renewal: two thirds of its lifetime have passed.
    Due,
    /// Valid, but signed by the former key of the authority.
    Superseded,
    Missing,
    KeyMissing,
    /// The certificate or its key cannot be parsed.
    Unreadable(String),
    WrongKey,
    NotYetValid,
    Expired,
    /// Not signed by a certificate in the authority's file.
    UnknownIssuer,
    /// A required subject, usage or name is missing; says which.
    Lacks(String),
}

impl Condition {
    /// True if a listener or client can use it.
    pub fn is_usable(&self) -> bool {
        matches!(self, Self::Valid | Self::Due | Self::Superseded)
    }
}

impl std::fmt::Display for Condition {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Valid => "is valid",
            Self::Due => "is due for renewal",
            Self::Superseded => "was signed by the former CA",
            Self::Missing => "is missing",
            Self::KeyMissing => "has no key",
            Self::Unreadable(reason) => return write!(formatter, "cannot be read: {reason}"),
            Self::WrongKey => "does not belong to its key",
            Self::NotYetValid => "is not valid yet by this host's clock",
            Self::Expired => "has expired",
            Self::UnknownIssuer => "was not signed by its CA",
            Self::Lacks(what) => return write!(formatter, "lacks {what}"),
        })
    }
}

/// The authority and time against which a leaf is checked.
pub(super) struct LeafCheck<'a> {
    pub bundle: &'a Bundle,
    /// The current signing certificate in the bundle; none if the authority's key is not here.
    pub signer: Option<&'a Certificate>,
    pub now: OffsetDateTime,
}

impl LeafCheck<'_> {
    /// `file` is the leaf, optionally followed by intermediates; `key` is its private key.
    pub fn condition(&self, file: &Bundle, key: &PrivateKey, leaf: &Leaf) -> Condition {
        let certificate = file.first();
        if !key.fits(certificate) {
            return Condition::WrongKey;
        }
        if let Some(condition) = self.invalidity(file) {
            return condition;
        }
        if let Some(what) = missing_requirement(certificate, leaf) {
            return Condition::Lacks(what);
        }
        self.renewal_state(file)
    }

    /// Checks issuer and validity period, which do not depend on the certificate's purpose.
    pub fn invalidity(&self, file: &Bundle) -> Option<Condition> {
        if self.issuer_in_bundle(file).is_none() {
            return Some(Condition::UnknownIssuer);
        }
        let validity = Validity::of(file.first());
        if validity.not_after <= self.now {
            return Some(Condition::Expired);
        }
        (validity.not_before > self.now).then_some(Condition::NotYetValid)
    }

    /// Tells if a valid certificate should be renewed.
    pub fn renewal_state(&self, file: &Bundle) -> Condition {
        let Some(issuer_in_bundle) = self.issuer_in_bundle(file) else {
            return Condition::UnknownIssuer;
        };
        if self.signer.is_some_and(|signer| signer != issuer_in_bundle) {
            return Condition::Superseded;
        }
        // Renewing a leaf that ends with its authority would not extend it.
        let validity = Validity::of(file.first());
        if validity.is_due(self.now) && validity.not_after < issuer_in_bundle.not_after() {
            return Condition::Due;
        }
        Condition::Valid
    }

    /// The certificate of the bundle that issued the leaf, directly or through intermediates in `file`.
    fn issuer_in_bundle(&self, file: &Bundle) -> Option<&Certificate> {
        let mut at = file.first();
        for _ in 0..MAX_CHAIN {
            // The current signer first: during a rollover two certificates may have the same key.
            let signer = self.signer.filter(|signer| issued(signer, at));
            let found = self.bundle.certificates().iter().find(|known| issued(known, at));
            if let Some(issuer_in_bundle) = signer.or(found) {
                return Some(issuer_in_bundle);
            }
            at = file.issuer_of(at)?;
        }
        None
    }
}

/// Validity of the first certificate in a PEM text.
pub fn validity_of_pem(pem: &str) -> Result<Validity, crate::x509::Error> {
    Ok(Validity::of(&Certificate::from_pem(pem)?))
}

/// The first requirement of `leaf` that the certificate does not meet.
fn missing_requirement(certificate: &Certificate, leaf: &Leaf) -> Option<String> {
    subject_lacks(certificate.subject(), leaf)
        .or_else(|| usages_lack(certificate.extended_key_usages(), leaf.usage))
        .or_else(|| names_lack(certificate.alternative_names(), leaf))
}

fn subject_lacks(subject: &Subject, leaf: &Leaf) -> Option<String> {
    if subject.common_name() != Some(&leaf.common_name) {
        return Some(format!("the subject CN={}", leaf.common_name));
    }
    let organizations = subject.organizations();
    let wanted: Vec<&str> = leaf.organization.as_deref().into_iter().collect();
    if organizations == wanted {
        return None;
    }
    Some(match leaf.organization.as_deref() {
        Some(wanted) => format!("the group O={wanted}, alone"),
        None => format!("a subject without groups (it has O={})", organizations.join(",")),
    })
}

fn usages_lack(usages: &[ExtendedKeyUsage], usage: Usage) -> Option<String> {
    let lacks = |wanted: &ExtendedKeyUsage| !usages.contains(wanted);
    extended_key_usages(usage).iter().find(|wanted| lacks(wanted)).map(|wanted| {
        let word =
            if *wanted == ExtendedKeyUsage::ServerAuth { "serverAuth" } else { "clientAuth" };
        format!("the extended key usage {word}")
    })
}

fn names_lack(names: &AlternativeNames, leaf: &Leaf) -> Option<String> {
    let host = leaf.dns_names.iter().find(|name| !names.hosts.contains(name)).cloned();
    let missing = host.or_else(|| {
        let address = leaf.ip_addresses.iter().find(|address| !names.addresses.contains(address));
        address.map(ToString::to_string)
    });
    missing.map(|name| format!("the alternative name {name}"))
}
