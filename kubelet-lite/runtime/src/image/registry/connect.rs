//! Connections to registries: TLS with the system's authorities, and the proxy that the environment
//! names (`HTTPS_PROXY`, `ALL_PROXY`, `NO_PROXY`).

use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use certs::{ClientConfigFiles, Protocol, Trust};
use futures::FutureExt;
use futures::future::BoxFuture;
use http::Uri;
use http_body_util::Empty;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::ClientConfig;
use tokio::net::TcpStream;
use tower::{BoxError, Service};

/// Timeout of a TCP connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) type Connections = Client<HttpsConnector<Connector>, Empty<Bytes>>;

/// Reads the system's authorities and the environment anew, so that a later pull follows a change.
pub(super) fn connections() -> Connections {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
    let tls = tls();
    let proxies = Arc::new(Matcher::from_env());
    let connector = Connector { tcp, proxies, tls: tls.clone() };
    let https = HttpsConnectorBuilder::new()
        .with_tls_config(Arc::unwrap_or_clone(tls))
        .https_or_http()
        .enable_http1()
        .wrap_connector(connector);
    Client::builder(TokioExecutor::new()).build(https)
}

fn tls() -> Arc<ClientConfig> {
    let tls = ClientConfigFiles::open("registries", None, Trust::System, Protocol::default());
    tls.expect("there are no files to be wrong").current()
}

/// Connects directly or through a proxy.
#[derive(Clone)]
pub(super) struct Connector {
    tcp: HttpConnector,
    proxies: Arc<Matcher>,
    /// For proxies with an `https://` address.
    tls: Arc<ClientConfig>,
}

impl Service<Uri> for Connector {
    type Response = MaybeHttpsStream<TokioIo<TcpStream>>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.tcp.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        let mut tcp = self.tcp.clone();
        let proxy = match target.host().is_some_and(is_loopback) {
            true => None,
            false => self.proxies.intercept(&target),
        };
        let Some(proxy) = proxy else {
            return async move { Ok(MaybeHttpsStream::Http(tcp.call(target).await?)) }.boxed();
        };
        let mut tunnel =
            Tunnel::new(proxy.uri().clone(), HttpsConnector::from((tcp, self.tls.clone())));
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        let failed = format!("proxy {}", proxy.uri());
        async move {
            let connected = tunnel.call(target).await;
            connected.map_err(|error| {
                let reason = super::client::innermost(&error);
                BoxError::from(format!("{failed}: {reason}"))
            })
        }
        .boxed()
    }
}

/// True if this host is this machine.
pub(super) fn is_loopback(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machine_is_known_by_name_and_address() {
        for (host, expected) in [
            ("localhost", true),
            ("127.0.0.1", true),
            ("127.9.9.9", true),
            ("[::1]", true),
            ("docker.io", false),
            ("10.0.0.1", false),
            ("localhost.example.com", false),
        ] {
            assert_eq!(is_loopback(host), expected, "{host}");
        }
    }
}
