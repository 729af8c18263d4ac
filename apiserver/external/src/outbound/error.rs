//! Failures of outgoing requests, in the words that users know from Go's client.

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0:?} is no valid URL")]
    Url(String),
    #[error("{0:?} is no valid host")]
    Host(String),
    #[error("unable to load root certificates: unable to parse bytes as PEM block")]
    Bundle,
    #[error("service {0:?} not found")]
    NoService(String),
    #[error("no service port {port} found for service {name:?}")]
    NoPort { name: String, port: u16 },
    #[error("no endpoints available for service {0:?}")]
    NoEndpoints(String),
    /// The store cannot read the Service, its endpoints or their node.
    #[error(transparent)]
    Damaged(Box<dyn std::error::Error + Send + Sync>),
    #[error(
        "the pods of service {0:?} are simulated, and answer nothing: delete the webhook configuration or \
         APIService that names it, or give the webhook the URL of a server that runs"
    )]
    Simulated(String),
    #[error("{}", base::error::chain(.0))]
    Client(http_client::Error),
    #[error("cannot build the request: {0}")]
    Request(#[from] http::Error),
    #[error("cannot read the response: {0}")]
    Body(axum::Error),
    #[error("the server switched protocols without being asked to")]
    UnaskedUpgrade,
    #[error("context deadline exceeded")]
    Timeout,
    #[error("the server responded with the status code {code}: {text}")]
    Status { code: u16, text: String },
    #[error("Post {url:?}: {source}")]
    Post { url: String, source: Box<Error> },
}

impl From<http_client::Error> for Error {
    fn from(error: http_client::Error) -> Self {
        match error {
            http_client::Error::Timeout(_) => Self::Timeout,
            error => Self::Client(error),
        }
    }
}
