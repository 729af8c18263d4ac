//! Messages of the online certificate status protocol (RFC 6960): parsing requests, signing responses.
//!
//! Independent of the storage of certificate states and of the transport.

mod id;
mod request;
mod responder;
mod response;
#[cfg(test)]
mod round_trip_test;

pub use id::{CertificateId, Hash};
pub use request::OcspRequest;
pub use responder::{Answer, CertificateStatus, Responder};
pub use response::{OcspResponse, Refusal};

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum OcspError {
    #[error("malformed message: {0}")]
    Malformed(String),
    #[error("the hash {0} is not supported: use SHA-1, SHA-256, SHA-384 or SHA-512")]
    UnknownHash(String),
    #[error("the request asks for {found} certificates at once: {limit} are accepted")]
    TooMany { found: usize, limit: usize },
    #[error("the request asks for no certificate")]
    Empty,
    #[error("a nonce of {0} bytes: 1 to 128 are accepted")]
    Nonce(usize),
    #[error("not a basic OCSP response with the status of a certificate")]
    NoAnswer,
    #[error("cannot sign the response: {0}")]
    Sign(#[from] super::error::Error),
    #[error("{0}")]
    Responder(&'static str),
}

impl From<yasna::ASN1Error> for OcspError {
    fn from(error: yasna::ASN1Error) -> Self {
        Self::Malformed(error.to_string())
    }
}
