//! Failures of requests, in the words that users know from Go's client.

use std::error::Error as _;
use std::time::Duration;
use std::{fmt, io};

use hyper_util::client::legacy;
use tower::BoxError;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0:?} is no valid URL")]
    Url(String),
    /// `address` begins with `tcp` or `unix`.
    #[error("dial {address}: connect")]
    Connect { address: String, source: io::Error },
    #[error("proxy {address}")]
    Proxy { address: String, source: BoxError },
    #[error("tls")]
    Tls(#[source] io::Error),
    #[error("http: server gave HTTP response to HTTPS client")]
    NotTls,
    #[error(transparent)]
    Http(#[from] hyper::Error),
    /// A server may close an idle connection at any moment, so the request may succeed on a new one.
    #[error("a reused connection failed")]
    Stale(#[source] PoolError),
    #[error(transparent)]
    Pooled(PoolError),
    #[error("no answer within {0:?}")]
    Timeout(Duration),
    #[error("the answer has more than {0} bytes")]
    TooLarge(usize),
    #[error("invalid redirect to {0:?}")]
    InvalidRedirect(String),
    #[error("{0} is no https:// address")]
    InsecureRedirect(String),
    #[error("stopped after {0} redirects")]
    TooManyRedirects(usize),
}

/// A failure of a TLS handshake that the client's settings can mend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsFault {
    /// The server does not speak TLS.
    NotTls,
    /// No trusted authority has signed the server's certificate.
    UnknownIssuer,
    /// The server's certificate is refused for another reason, such as its names or its age.
    InvalidCertificate,
}

impl TlsFault {
    fn from_cause(cause: &(dyn std::error::Error + 'static)) -> Option<Self> {
        if let Some(Error::NotTls) = cause.downcast_ref() {
            return Some(Self::NotTls);
        }
        match cause.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref()? {
            rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer) => {
                Some(Self::UnknownIssuer)
            }
            rustls::Error::InvalidCertificate(_) => Some(Self::InvalidCertificate),
            _ => None,
        }
    }
}

impl Error {
    /// The fault of the handshake with the server or its proxy, if that is what has failed.
    pub fn tls_fault(&self) -> Option<TlsFault> {
        // The causes of a `PoolError` leave out the connector's error.
        let first: &(dyn std::error::Error + 'static) =
            if let Self::Pooled(pool) | Self::Stale(pool) = self { &pool.0 } else { self };
        std::iter::successors(Some(first), |&cause| cause.source()).find_map(TlsFault::from_cause)
    }

    /// Words the root cause as Go does: `connection refused`.
    pub(crate) fn connect(address: String, error: &(dyn std::error::Error + 'static)) -> Self {
        let root = std::iter::successors(Some(error), |error| (*error).source()).last();
        let root = root.unwrap_or(error);
        let kind = root.downcast_ref().map_or(io::ErrorKind::Other, io::Error::kind);
        let text = root.to_string().to_lowercase();
        let text = text.split(" (os error").next().unwrap_or_default();
        Self::Connect { address, source: io::Error::new(kind, text) }
    }

    pub(crate) fn tls(error: io::Error) -> Self {
        match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            Some(rustls::Error::InvalidMessage(_)) => Self::NotTls,
            _ => Self::Tls(error),
        }
    }
}

/// A pool's error, shown as its cause: its own message is only `client error (Connect)`.
#[derive(Debug)]
pub struct PoolError(pub(crate) legacy::Error);

impl fmt::Display for PoolError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0.source().unwrap_or(&self.0))
    }
}

impl std::error::Error for PoolError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.0.source()?.source()
    }
}
