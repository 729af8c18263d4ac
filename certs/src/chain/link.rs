//! The rules for one certificate of a chain.

use std::fmt::Display;
use std::sync::LazyLock;
use std::time::Duration;

use rustls::CertificateError;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::{SignatureVerificationAlgorithm, UnixTime};
use x509_parser::error::X509Error;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate, X509Version};
use x509_parser::public_key::PublicKey;
use yasna::models::TaggedDerValue;

use super::{Position, Refusal, Role, constraints};
use crate::cluster::template::is_own_authority;
use crate::x509::{Certificate, ObjectIdentifier, SignatureAlgorithm, check_rsa_modulus};

static ALGORITHMS: LazyLock<&[&dyn SignatureVerificationAlgorithm]> =
    LazyLock::new(|| default_provider().signature_verification_algorithms.all);

pub(super) struct Link<'a> {
    pub certificate: X509Certificate<'a>,
}

impl<'a> Link<'a> {
    pub fn parse(der: &'a [u8]) -> Result<Self, CertificateError> {
        let (rest, certificate) =
            X509Certificate::from_der(der).or(Err(CertificateError::BadEncoding))?;
        let fits_version = match certificate.version() {
            X509Version::V1 | X509Version::V2 => certificate.extensions().is_empty(),
            version => version == X509Version::V3,
        };
        let is_sound = rest.is_empty()
            && fits_version
            && certificate.signature_algorithm == certificate.tbs_certificate.signature
            && certificate.signature_value.unused_bits == 0
            // Fails if an extension is repeated.
            && certificate.extensions_map().is_ok();
        if is_sound { Ok(Self { certificate }) } else { Err(CertificateError::BadEncoding) }
    }

    pub fn refuse(&self, predicate: impl Display) -> CertificateError {
        Refusal::new(&self.certificate, predicate).into()
    }

    /// True if both in one chain would be a loop.
    pub fn is_same_entity(&self, other: &Link<'_>) -> bool {
        self.certificate.subject().as_raw() == other.certificate.subject().as_raw()
            && self.certificate.public_key().raw == other.certificate.public_key().raw
            && self.encoded_names() == other.encoded_names()
    }

    fn encoded_names(&self) -> Option<&[u8]> {
        let names = self.certificate.iter_extensions().find(|extension| {
            matches!(extension.parsed_extension(), ParsedExtension::SubjectAlternativeName(_))
        });
        names.map(|extension| extension.value)
    }

    pub fn check_dates(&self, now: UnixTime) -> Result<(), CertificateError> {
        let not_before = unix_time(self.certificate.validity().not_before);
        let not_after = unix_time(self.certificate.validity().not_after);
        if now < not_before {
            return Err(CertificateError::NotValidYetContext { time: now, not_before });
        }
        if now > not_after {
            return Err(CertificateError::ExpiredContext { time: now, not_after });
        }
        Ok(())
    }

    /// A cluster gives its own authority new dates when the clock has been wrong. Nodes fetch the new certificate
    /// over a connection that the former one protects, so the dates of such a root do not count.
    pub fn check_authority_dates(
        &self,
        position: Position,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let is_own = || {
            Certificate::from_der(self.certificate.as_raw())
                .is_ok_and(|certificate| is_own_authority(&certificate))
        };
        if self.check_dates(now).is_ok() || (position == Position::Root && is_own()) {
            return Ok(());
        }
        let validity = self.certificate.validity();
        Err(self.refuse(format_args!(
            "is a CA that is valid only from {} to {}: replace it, or set the clock",
            validity.not_before, validity.not_after
        )))
    }

    /// The extensions that bind a certificate at any place in a chain.
    pub fn check_extensions(&self, role: Role) -> Result<(), CertificateError> {
        let certificate = &self.certificate;
        let mut critical = certificate.iter_extensions().filter(|extension| extension.critical);
        if !critical.all(|extension| is_understood(extension.parsed_extension())) {
            return Err(CertificateError::UnhandledCriticalExtension);
        }
        // A damaged restriction must not count as none.
        certificate.basic_constraints().map_err(damaged)?;
        certificate.key_usage().map_err(damaged)?;
        certificate.subject_alternative_name().map_err(damaged)?;
        let Some(usage) = certificate.extended_key_usage().map_err(damaged)? else { return Ok(()) };
        match role {
            _ if usage.value.any => Ok(()),
            Role::Server if usage.value.server_auth => Ok(()),
            Role::Client if usage.value.client_auth => Ok(()),
            Role::Server => Err(self.refuse("lacks serverAuth in its extended key usage")),
            Role::Client => Err(self.refuse("lacks clientAuth in its extended key usage")),
        }
    }

    /// `below` counts the authorities between this one and the leaf.
    pub fn check_authority(
        &self,
        position: Position,
        below: usize,
    ) -> Result<(), CertificateError> {
        let constraints = self.certificate.basic_constraints().map_err(damaged)?;
        let is_authority = match &constraints {
            Some(constraints) => constraints.value.ca,
            // Earlier versions have no way to say so.
            None => position == Position::Root && self.certificate.version() != X509Version::V3,
        };
        if !is_authority {
            return Err(self.refuse("has signed another, but is not a CA (CA:TRUE is missing)"));
        }
        let usage = self.certificate.key_usage().map_err(damaged)?;
        if usage.is_some_and(|usage| usage.value.flags != 0 && !usage.value.key_cert_sign()) {
            return Err(self.refuse("has signed another, but its key usage lacks keyCertSign"));
        }
        match constraints.and_then(|constraints| constraints.value.path_len_constraint) {
            Some(limit) if below > limit as usize => Err(self.refuse(format_args!(
                "has a path length of {limit}, and the chain has more CAs below it"
            ))),
            _ => Ok(()),
        }
    }

    pub fn check_signature(&self, issuer: &Link<'_>) -> Result<(), CertificateError> {
        let certificate = &self.certificate;
        let signed_with = field(certificate.as_raw(), 1);
        let key = issuer.certificate.public_key();
        let key_kind = field(key.raw, 0);
        let fitting: Vec<_> = (ALGORITHMS.iter())
            .filter(|algorithm| *algorithm.signature_alg_id() == *signed_with)
            .collect();
        if fitting.is_empty() {
            let identifier = certificate.signature_algorithm.algorithm.as_bytes();
            let identifier = ObjectIdentifier::from_bytes(identifier);
            let name = SignatureAlgorithm::of(&identifier).name();
            return Err(self.refuse(format_args!(
                "is signed with an algorithm that is not accepted, {identifier} ({name}): \
                 sign it again with SHA-256"
            )));
        }
        let algorithm =
            fitting.into_iter().find(|algorithm| *algorithm.public_key_alg_id() == *key_kind);
        let algorithm = algorithm.ok_or(CertificateError::BadSignature)?;
        let message = certificate.tbs_certificate.as_ref();
        let signature = &certificate.signature_value.data;
        algorithm
            .verify_signature(&key.subject_public_key.data, message, signature)
            .or(Err(CertificateError::BadSignature))
    }
}

/// Names a key that rustls cannot use, which it would report as a bad signature.
pub(crate) fn check_key(certificate: &X509Certificate<'_>) -> Result<(), Refusal> {
    let key = certificate.public_key();
    if let Ok(PublicKey::RSA(rsa)) = key.parsed() {
        check_rsa_modulus(rsa.modulus)
            .map_err(|error| Refusal::new(certificate, format_args!("is refused: {error}")))?;
    }
    let kind = field(key.raw, 0);
    if ALGORITHMS.iter().any(|algorithm| *algorithm.public_key_alg_id() == *kind) {
        return Ok(());
    }
    let way_out = "make one of RSA, Ed25519, or ECDSA on P-256, P-384 or P-521";
    Err(Refusal::new(certificate, format_args!("has a key of an unsupported kind: {way_out}")))
}

/// True if the extension may be critical.
fn is_understood(extension: &ParsedExtension<'_>) -> bool {
    match extension {
        ParsedExtension::SubjectAlternativeName(names) => {
            names.general_names.iter().any(is_known_kind)
        }
        ParsedExtension::NameConstraints(limits) => constraints::bases(limits).all(is_known_kind),
        ParsedExtension::BasicConstraints(_)
        | ParsedExtension::KeyUsage(_)
        | ParsedExtension::ExtendedKeyUsage(_)
        | ParsedExtension::CRLDistributionPoints(_)
        | ParsedExtension::CertificatePolicies(_)
        | ParsedExtension::PolicyConstraints(_)
        | ParsedExtension::PolicyMappings(_)
        | ParsedExtension::InhibitAnyPolicy(_) => true,
        _ => false,
    }
}

fn is_known_kind(name: &GeneralName<'_>) -> bool {
    use GeneralName::{DNSName, IPAddress, RFC822Name, URI};
    matches!(name, DNSName(_) | IPAddress(_) | RFC822Name(_) | URI(_))
}

pub(super) fn damaged(_: X509Error) -> CertificateError {
    CertificateError::BadEncoding
}

/// The elements of a sequence; none if it is damaged.
pub(super) fn fields(sequence: &[u8]) -> Vec<TaggedDerValue> {
    yasna::parse_der(sequence, |reader| reader.collect_sequence_of(|field| field.read_tagged_der()))
        .unwrap_or_default()
}

/// The contents of one element, which is how rustls names algorithms.
fn field(sequence: &[u8], index: usize) -> Vec<u8> {
    fields(sequence).get(index).map(|field| field.value().to_vec()).unwrap_or_default()
}

fn unix_time(time: ASN1Time) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(time.timestamp().try_into().unwrap_or(0)))
}
