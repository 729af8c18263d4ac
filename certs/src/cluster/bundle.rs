//! The certificates in an authority's file: a single one, an intermediate with its issuers, or the old
//! and the new authority during a rollover.
//!
//! Two subsets are used:
//!
//! - **signers** issued no other certificate in the file. The cluster's listeners and clients trust
//!   only these, and not the issuers above them: an organisation's root signs many certificates that
//!   must not be administrators here.
//! - **roots** were issued by no other certificate in the file. Users get them to trust; servers
//!   present the chain up to them.
//!
//! For a self-signed authority both are the same.

use std::path::Path;

use crate::error::Error;
use crate::files::read_optional;
use crate::x509::{self, Certificate, PrivateKey};

/// One or more parsed certificates.
#[derive(Clone, Debug)]
pub struct Bundle(Vec<Certificate>);

impl Bundle {
    pub fn parse(pem: &str) -> Result<Self, x509::Error> {
        let mut certificates = Vec::new();
        for certificate in Certificate::all_from_pem(pem)? {
            if !certificates.contains(&certificate) {
                certificates.push(certificate);
            }
        }
        if certificates.is_empty() {
            return Err(x509::Error::NotPem { expected: "a certificate (BEGIN CERTIFICATE)" });
        }
        Ok(Self(certificates))
    }

    /// `None` if the file does not exist.
    pub fn read(path: &Path) -> Result<Option<Self>, Error> {
        let Some(pem) = read_optional(path)? else { return Ok(None) };
        Self::of_file(path, &pem).map(Some)
    }

    /// Parses the contents of `path`, which the error names.
    pub(super) fn of_file(path: &Path, pem: &str) -> Result<Self, Error> {
        Self::parse(pem).map_err(|error| Error::malformed(path, "certificate", error))
    }

    pub fn certificates(&self) -> &[Certificate] {
        &self.0
    }

    pub(crate) fn to_pem(&self) -> String {
        self.0.iter().map(Certificate::to_pem).collect()
    }

    /// The first one: the leaf of a chain, or an intermediate before its root.
    pub fn first(&self) -> &Certificate {
        &self.0[0]
    }

    pub(super) fn of_key(&self, key: &PrivateKey) -> Option<&Certificate> {
        self.0.iter().find(|certificate| key.fits(certificate))
    }

    /// The issuer of `certificate`, other than itself.
    pub(super) fn issuer_of(&self, certificate: &Certificate) -> Option<&Certificate> {
        self.0.iter().find(|issuer| *issuer != certificate && issued(issuer, certificate))
    }

    pub fn signers(&self) -> Vec<&Certificate> {
        let is_signer = |certificate: &&Certificate| {
            !self.0.iter().any(|other| other != *certificate && issued(certificate, other))
        };
        self.0.iter().filter(is_signer).collect()
    }

    pub fn roots(&self) -> Vec<&Certificate> {
        self.0.iter().filter(|certificate| self.issuer_of(certificate).is_none()).collect()
    }

    /// The chain that a leaf of `signer` presents after itself: the signer and up, without the root.
    pub(super) fn chain_above(&self, signer: &Certificate) -> Vec<&Certificate> {
        let mut chain = Vec::new();
        let mut at = self.0.iter().find(|certificate| *certificate == signer);
        while let Some(certificate) = at {
            let above = self.issuer_of(certificate);
            // Bounded in case certificates signed each other in a cycle.
            if above.is_none() || chain.len() == self.0.len() {
                break;
            }
            chain.push(certificate);
            at = above;
        }
        chain
    }
}

/// PEM of several certificates, in this order.
pub(super) fn pem_of_all(certificates: &[&Certificate]) -> String {
    certificates.iter().map(|certificate| certificate.to_pem()).collect()
}

/// True if `issuer` is an authority and signed `certificate`.
pub(super) fn issued(issuer: &Certificate, certificate: &Certificate) -> bool {
    issuer.is_authority() && certificate.verify_issued_by(issuer).is_ok()
}
