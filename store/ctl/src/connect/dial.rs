//! Opens a connection to one endpoint: TCP or a Unix socket, with or without TLS, HTTP/2 on top.
//!
//! TLS is done here because tonic's cannot skip verification and does not support Unix sockets.

use std::sync::Arc;
use std::time::Duration;

use http::Request;
use http_client::{Client, Connector, Limits, Proxy, Versions};
use rustls::ClientConfig;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::ServiceExt;

use super::address::{Address, Security, Transport};

/// Of a page read over HTTP/1.
const PAGE_LIMITS: Limits = Limits { timeout: Duration::MAX, response_bytes: 16 << 20 };
/// h2 closes a connection with more than one unread small frame for every 512 bytes of this. The stream's
/// window holds fewer, so a watch outlasts a reader of the output that stalls.
const CONNECTION_WINDOW: u32 = 1 << 30;

/// Connection settings that all endpoints share.
#[derive(Clone, Debug)]
pub struct Dialer {
    /// TLS configuration for `https` and `unixs`.
    pub tls: Option<Arc<ClientConfig>>,
    /// True if endpoints without a scheme use TLS.
    pub tls_by_default: bool,
    /// `None` waits without a limit.
    pub dial_timeout: Option<Duration>,
    /// `None` sends no pings.
    pub keepalive_time: Option<Duration>,
    pub keepalive_timeout: Duration,
}

impl Dialer {
    pub fn wants_tls(&self, address: &Address) -> bool {
        match address.security {
            Security::Plain => false,
            Security::Tls => true,
            Security::AsConfigured => self.tls_by_default,
        }
    }

    /// The way to an endpoint, and its URL.
    fn route(&self, address: &Address, versions: Versions) -> anyhow::Result<(Connector, Uri)> {
        let connector = match &address.transport {
            Transport::Tcp { .. } => Connector::new(Proxy::Never),
            Transport::Unix { path } => Connector::unix(path),
        };
        let connector = connector.timeout(self.dial_timeout.unwrap_or(Duration::MAX));
        let (connector, scheme) = match (&self.tls, self.wants_tls(address)) {
            (_, false) => (connector, "http"),
            (Some(tls), true) => (connector.tls(tls, versions), "https"),
            (None, true) => anyhow::bail!("TLS is wanted, but no certificates are configured"),
        };
        Ok((connector, format!("{scheme}://{}", address.authority()).parse()?))
    }

    /// Connects, or returns the reason of the failure. The channel reconnects by itself.
    pub async fn connect(&self, address: &Address) -> Result<Channel, String> {
        let (connector, url) = self.route(address, Versions::Http2).map_err(|e| e.to_string())?;
        // With `https`, tonic would start TLS itself.
        let mut endpoint = Endpoint::from_static("http://unused")
            .origin(url.clone())
            .initial_connection_window_size(CONNECTION_WINDOW);
        if let Some(timeout) = self.dial_timeout {
            endpoint = endpoint.connect_timeout(timeout);
        }
        if let Some(interval) = self.keepalive_time {
            endpoint = endpoint
                .http2_keep_alive_interval(interval)
                .keep_alive_timeout(self.keepalive_timeout);
        }
        let connector = connector.map_request(move |_: Uri| url.clone());
        endpoint.connect_with_connector(connector).await.map_err(|error| root_cause(&error))
    }

    /// Reads one page over HTTP/1, as `/metrics`.
    pub async fn http_get(&self, address: &Address, path: &str) -> anyhow::Result<String> {
        let (connector, url) = self.route(address, Versions::Http1)?;
        let request = Request::get(format!("{url}{}", path.trim_start_matches('/')));
        let page = Client::new(connector).fetch(request.body("".into())?, PAGE_LIMITS).await?;
        anyhow::ensure!(page.status() == 200, "{path} was answered with {}", page.status());
        Ok(String::from_utf8_lossy(page.body()).into_owned())
    }
}

/// The root cause of an error.
pub fn root_cause(error: &dyn std::error::Error) -> String {
    let mut error = error;
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}
