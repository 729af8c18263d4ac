//! The check of a certificate chain, for servers and clients alike.
//!
//! Users bring certificates that work with programs in Go, so the rules are those of Go's crypto/x509, and a test
//! compares the two. x509-parser decodes, and rustls's algorithms verify the signatures.
//!
//! Rejected: webpki. It refuses version 1, an authority as the leaf, `anyExtendedKeyUsage` and critical policies,
//! each of which needed a forged copy of the certificate. It also ignores a root's dates, usages, path length and
//! `CA:FALSE`.

#[cfg(test)]
mod chain_test;
mod constraints;
mod link;

use std::fmt;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, DistinguishedName, OtherError};
use x509_parser::prelude::{FromDer, X509Certificate};

use link::Link;
pub(crate) use link::check_key;

/// Bounds the work for a peer that sends many certificates of one name.
const MAX_SIGNATURE_CHECKS: usize = 100;
/// Bounds the comparisons of a name with a name constraint, over all paths.
const MAX_COMPARISONS: usize = 250_000;

/// The side of a connection that presents the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Server,
    Client,
}

/// Trusted certificates.
///
/// A chain is accepted if its leaf is one of them, or leads to one through the certificates that came with it. A root
/// is held to its own dates, usages and constraints, like any other link. The caller checks the leaf's names and
/// revocation, and that the peer holds the leaf's key.
#[derive(Debug, Default)]
pub struct Roots(Vec<Root>);

/// Decoded only when a chain names it, since a system has hundreds.
#[derive(Debug)]
struct Root {
    subject: DistinguishedName,
    der: CertificateDer<'static>,
}

impl Roots {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a certificate that the user has named. One with a refused key gets only a warning, since the others of
    /// its file still serve.
    pub(crate) fn add(&mut self, der: CertificateDer<'static>) -> Result<(), &'static str> {
        if let Ok((_, parsed)) = X509Certificate::from_der(&der)
            && let Err(refusal) = check_key(&parsed)
        {
            tracing::warn!("a trusted certificate has no effect: {refusal}");
        }
        self.add_quietly(der)
    }

    pub(crate) fn add_quietly(&mut self, der: CertificateDer<'static>) -> Result<(), &'static str> {
        let (_, parsed) = X509Certificate::from_der(&der).or(Err("a certificate is damaged"))?;
        let subject = parsed.subject().as_raw().to_vec().into();
        self.0.push(Root { subject, der });
        Ok(())
    }

    pub(crate) fn subjects(&self) -> Vec<DistinguishedName> {
        self.0.iter().map(|root| root.subject.clone()).collect()
    }

    pub(crate) fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        role: Role,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let is_trusted = self.0.iter().any(|root| root.der[..] == leaf[..]);
        let leaf = Link::parse(leaf)?;
        check_key(&leaf.certificate)?;
        leaf.check_dates(now)?;
        leaf.check_extensions(role)?;
        if is_trusted {
            return Ok(());
        }
        let intermediates: Vec<Link<'_>> =
            intermediates.iter().filter_map(|der| Link::parse(der).ok()).collect();
        let mut search = Search {
            roots: self,
            intermediates: &intermediates,
            role,
            now,
            checks_left: MAX_SIGNATURE_CHECKS,
            comparisons_left: MAX_COMPARISONS,
        };
        search.complete(&[&leaf])
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    Root,
    Intermediate,
}

/// A depth-first search for an acceptable path. Chains begin with their leaf.
struct Search<'a> {
    roots: &'a Roots,
    intermediates: &'a [Link<'a>],
    role: Role,
    now: UnixTime,
    checks_left: usize,
    comparisons_left: usize,
}

impl Search<'_> {
    fn complete(&mut self, chain: &[&Link<'_>]) -> Result<(), CertificateError> {
        let name = chain[chain.len() - 1].certificate.issuer().as_raw();
        let roots = self.roots.0.iter().filter(|root| root.subject.as_ref() == name);
        let roots: Vec<Link<'_>> = roots.filter_map(|root| Link::parse(&root.der).ok()).collect();
        let sent = self.intermediates.iter();
        let sent = sent.filter(|link| link.certificate.subject().as_raw() == name);
        let candidates = (roots.iter().map(|root| (root, Position::Root)))
            .chain(sent.map(|link| (link, Position::Intermediate)));
        let mut refusal = CertificateError::UnknownIssuer;
        for (issuer, position) in candidates {
            if chain.iter().any(|link| link.is_same_entity(issuer)) {
                continue;
            }
            if self.checks_left == 0 {
                return Err(Refusal("too many certificates have the same name".to_owned()).into());
            }
            self.checks_left -= 1;
            match self.extend(chain, issuer, position) {
                Ok(()) => return Ok(()),
                Err(CertificateError::UnknownIssuer) => {}
                // A namesake, as during a rollover, must not hide what is wrong with the real issuer.
                Err(CertificateError::BadSignature)
                    if refusal != CertificateError::UnknownIssuer => {}
                Err(error) => refusal = error,
            }
        }
        Err(refusal)
    }

    fn extend(
        &mut self,
        chain: &[&Link<'_>],
        issuer: &Link<'_>,
        position: Position,
    ) -> Result<(), CertificateError> {
        check_key(&issuer.certificate)?;
        chain[chain.len() - 1].check_signature(issuer)?;
        issuer.check_authority(position, chain.len() - 1)?;
        issuer.check_authority_dates(position, self.now)?;
        issuer.check_extensions(self.role)?;
        let mut longer = chain.to_vec();
        longer.push(issuer);
        match position {
            Position::Root => constraints::check(&longer, &mut self.comparisons_left),
            Position::Intermediate => self.complete(&longer),
        }
    }
}

/// A reason for which rustls has no error, or none that names the certificate.
#[derive(thiserror::Error)]
#[error("{0}")]
pub(crate) struct Refusal(String);

impl Refusal {
    /// `predicate` continues a sentence about the certificate.
    fn new(certificate: &X509Certificate<'_>, predicate: impl fmt::Display) -> Self {
        // The name may be a stranger's, and goes into logs.
        let subject: String = certificate.subject().to_string().chars().take(200).collect();
        Self(format!("the certificate {subject:?} {predicate}"))
    }
}

/// rustls shows the errors of others in this form.
impl fmt::Debug for Refusal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl From<Refusal> for CertificateError {
    fn from(refusal: Refusal) -> Self {
        Self::Other(OtherError(Arc::new(refusal)))
    }
}
