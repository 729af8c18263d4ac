//! X.509 for certificate authorities: keys, requests, certificates with any extension, revocation
//! lists and OCSP.
//!
//! ```text
//! Request (verified) ─┐
//!                     ├─▶ Template ──▶ Issuer::sign ──▶ Certificate
//! Subject, names ─────┘                   ▲
//!                                     PrivateKey
//! ```
//!
//! Names keep the order, grouping and encoding of their values, and unknown extensions are kept as
//! bytes, so nothing in a request is lost. x509-parser decodes, rcgen encodes, and aws-lc signs. What rcgen
//! cannot express is written with yasna and put into its draft, which is then signed again:
//!
//! - names with repeated attributes, with several in one set, or with strings that rcgen cannot reproduce;
//! - public keys that rcgen does not know, such as RSA-PSS;
//! - extensions that replace generated ones;
//! - path lengths above 255, and identifiers with numbers of over 64 bits.
//!
//! yasna also encodes OCSP messages and the extensions that rcgen lacks. Only CFSSL's files and users' authorities
//! and requests need any of this: Coracle's own certificates are rcgen's unchanged output.
//!
//! Rejected: rcgen's readers, which keep one value per attribute and refuse unknown extensions.

mod algorithm;
mod asn1_time;
mod certificate;
mod crl;
mod draft;
mod error;
mod extensions;
mod identifier;
mod issuer;
mod key;
mod names;
mod ocsp;
mod pem;
mod policy;
mod rcgen_keys;
mod reason;
mod request;
mod serial;
mod signature;
mod subject;
mod template;
mod usage;

#[cfg(test)]
mod damaged_test;
#[cfg(test)]
mod draft_test;
#[cfg(test)]
mod issuer_test;
#[cfg(test)]
mod openssl_test;
#[cfg(test)]
use issuer_test::test_issuer;

pub use algorithm::{KeyAlgorithm, SignatureAlgorithm};
pub use certificate::Certificate;
pub use crl::{RevocationList, RevokedCertificate};
pub use error::Error;
pub use extensions::{BasicConstraints, Extension};
pub use identifier::{ObjectIdentifier, oid};
pub use issuer::{Issuer, self_sign};
pub use key::PrivateKey;
pub(crate) use key::check_rsa_modulus;
pub use names::AlternativeNames;
pub use ocsp::{
    Answer, CertificateId, CertificateStatus, Hash, OcspError, OcspRequest, OcspResponse, Refusal,
    Responder,
};
pub use pem::{Block, decode as decode_pem, encode as encode_pem, normalized as normalized_pem};
pub use policy::{Policy, Qualifier};
pub use reason::{Reason, UnknownReason};
pub use request::Request;
pub use serial::Serial;
pub use signature::verify;
pub use subject::{Attribute, Subject};
pub use template::{AuthorityConstraint, Template};
pub use usage::{ExtendedKeyUsage, KeyUsage, KeyUsages, Usage};
