//! Errors of making, reading and using certificates.

use std::path::{Path, PathBuf};

use time::OffsetDateTime;

use crate::cluster::UnsignedList;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {path}")]
    Read { path: PathBuf, source: std::io::Error },
    /// The file is not text, or too large.
    #[error(transparent)]
    Text(base::textfile::Error),
    #[error("cannot write {path}")]
    Write { path: PathBuf, source: std::io::Error },
    #[error("{path} holds no PEM {expected}: {reason}")]
    Malformed { path: PathBuf, expected: &'static str, reason: String },
    #[error("cannot use {path}: {reason}")]
    Unusable { path: PathBuf, reason: String },
    #[error(
        "{present} is there but {missing} is not: a CA is never replaced, so put the \
         missing file back or remove both to start a new PKI"
    )]
    HalfPair { present: PathBuf, missing: PathBuf },
    #[error("the key in {key} does not belong to the certificate in {certificate}")]
    KeyMismatch { certificate: PathBuf, key: PathBuf },
    #[error(
        "the CA in {path} expired at {not_after}: replace it, and all it has signed, or \
         set this host's clock if that is wrong"
    )]
    AuthorityExpired { path: PathBuf, not_after: String },
    #[error(
        "the CA in {path} is not valid before {not_before}, and this host's clock says \
         {now}: set the clock, or replace the CA if it was created under a wrong one"
    )]
    AuthorityNotYetValid { path: PathBuf, not_before: OffsetDateTime, now: OffsetDateTime },
    #[error("{path} is a certificate but not a CA (CA:TRUE is missing)")]
    NotAnAuthority { path: PathBuf },
    #[error(
        "the CA in {certificate} has no key here: the certificate of {subject} has to be \
         signed where its key is"
    )]
    ExternalAuthority { certificate: PathBuf, subject: String },
    #[error("the CA {authority} cannot roll over: {reason}")]
    Rollover { authority: &'static str, reason: String },
    #[error("cannot revoke {subject}: {reason}")]
    Revoke { subject: String, reason: String },
    #[error("{path} already exists: move it away, or overwrite it with --force")]
    Exists { path: PathBuf },
    #[error("{0}")]
    Unsigned(UnsignedList),
    #[error("the CA in {path} may not sign certificates: its key usage lacks keyCertSign")]
    MayNotSign { path: PathBuf },
    #[error("cannot create a key for {subject}: {reason}")]
    Generate { subject: String, reason: String },
    #[error("cannot sign the certificate of {subject}: {reason}")]
    Sign { subject: String, reason: String },
    #[error("unusable TLS material for {purpose}: {reason}")]
    Tls { purpose: &'static str, reason: String },
    #[error("unexpected TLS cipher suite {name:?}")]
    UnknownCipherSuite { name: String },
    #[error("none of the cipher suites is one that this build takes: all are weak")]
    NoCipherSuite,
}

impl Error {
    pub(crate) fn not_found(path: &Path) -> Self {
        Self::Read { path: path.to_owned(), source: std::io::ErrorKind::NotFound.into() }
    }

    pub(crate) fn malformed(path: &Path, expected: &'static str, reason: impl ToString) -> Self {
        Self::Malformed { path: path.to_owned(), expected, reason: reason.to_string() }
    }

    pub(crate) fn sign(subject: &str, reason: impl ToString) -> Self {
        Self::Sign { subject: subject.to_owned(), reason: reason.to_string() }
    }

    pub(crate) fn tls(purpose: &'static str, reason: impl ToString) -> Self {
        Self::Tls { purpose, reason: reason.to_string() }
    }

    /// Refuses to overwrite: fails on the first of `paths` that exists.
    pub(crate) fn refuse_existing<P: AsRef<Path>>(
        paths: impl IntoIterator<Item = P>,
    ) -> Result<(), Self> {
        let mut paths = paths.into_iter();
        match paths.find(|path| path.as_ref().symlink_metadata().is_ok()) {
            Some(path) => Err(Self::Exists { path: path.as_ref().to_owned() }),
            None => Ok(()),
        }
    }
}

impl From<base::textfile::Error> for Error {
    fn from(error: base::textfile::Error) -> Self {
        match error {
            base::textfile::Error::Read { path, source } => Self::Read { path, source },
            other => Self::Text(other),
        }
    }
}
