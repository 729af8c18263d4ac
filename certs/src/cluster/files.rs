//! Reading leaves and generating keys in a PKI directory.

use std::path::Path;

use crate::error::Error;
use crate::files::{Pair, pair_paths, read_optional};
use crate::x509::{KeyAlgorithm, PrivateKey};

/// A leaf's certificate and key as read; `None` for a file that does not exist.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub certificate: Option<String>,
    pub key: Option<String>,
}

impl Found {
    pub fn read(directory: &Path, path: &str) -> Result<Self, Error> {
        let (certificate, key) = pair_paths(directory, path);
        Ok(Self { certificate: read_optional(&certificate)?, key: read_optional(&key)? })
    }

    pub fn pair(&self) -> Option<Pair> {
        let (certificate, key) = (self.certificate.clone()?, self.key.clone()?);
        Some(Pair { certificate, key })
    }
}

pub(crate) fn parse_key(path: &Path, pem: &str) -> Result<PrivateKey, Error> {
    PrivateKey::from_pem(pem).map_err(|error| Error::malformed(path, "private key", error))
}

/// Generates a key; returns it with its PEM. `subject` is for the error.
pub(crate) fn new_key(
    algorithm: KeyAlgorithm,
    subject: &str,
) -> Result<(PrivateKey, String), Error> {
    let made = PrivateKey::generate(algorithm).and_then(|key| {
        let pem = key.to_pem()?;
        Ok((key, pem))
    });
    made.map_err(|error| Error::Generate { subject: subject.to_owned(), reason: error.to_string() })
}
