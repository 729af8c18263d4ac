//! HTTP/1.1 connections to other servers.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::{ServerTrust, client_config_trusting};
use futures::future::BoxFuture;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;

use super::Error;

/// Time limit for the TCP and TLS handshakes together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Opens a TCP connection to a host and a port.
pub type Dialer = for<'a> fn(&'a str, u16) -> BoxFuture<'a, std::io::Result<TcpStream>>;

static DIALER: OnceLock<Dialer> = OnceLock::new();

/// For a process whose pods are in another network namespace than itself. The first call counts.
pub fn set_dialer(dialer: Dialer) {
    let _ = DIALER.set(dialer);
}

/// A server to connect to.
#[derive(Clone, Debug)]
pub struct Destination {
    /// A name, or an address without brackets.
    pub host: String,
    pub port: u16,
    /// Without it, plain HTTP.
    pub tls: Option<Tls>,
}

#[derive(Clone, Debug)]
pub struct Tls {
    pub config: Arc<ClientConfig>,
    /// The name that the server's certificate must have.
    pub server_name: String,
}

/// Client configuration for a `caBundle` field (base64). An empty one means the system's authorities.
pub fn trusting_bundle(ca_bundle: &str) -> Result<ClientConfig, Error> {
    trusting_bundle_as(ca_bundle, None)
}

/// The same with a client certificate.
pub fn trusting_bundle_as(
    ca_bundle: &str,
    pair: Option<&certs::Pair>,
) -> Result<ClientConfig, Error> {
    let pem = STANDARD.decode(ca_bundle).map_err(|_| Error::Bundle)?;
    let pem = String::from_utf8_lossy(&pem);
    let trust = match &*pem {
        "" => ServerTrust::System,
        pem if pem.contains("BEGIN CERTIFICATE") => ServerTrust::Pem(pem),
        _ => return Err(Error::Bundle),
    };
    client_config_trusting(trust, pair).map_err(|_| Error::Bundle)
}

impl Destination {
    /// `host:port`, as in a URL.
    pub fn authority(&self) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }

    /// Opens a connection, which closes when the sender and the last response body are dropped.
    pub async fn connect(&self) -> Result<SendRequest<Body>, Error> {
        tokio::time::timeout(CONNECT_TIMEOUT, Box::pin(self.open()))
            .await
            .map_err(|_| Error::Timeout)?
    }

    async fn open(&self) -> Result<SendRequest<Body>, Error> {
        let refused = |source| Error::Connect { address: self.authority(), source };
        let stream = match DIALER.get() {
            Some(dial) => dial(&self.host, self.port).await,
            None => TcpStream::connect((self.host.as_str(), self.port)).await,
        };
        let stream = stream.map_err(refused)?;
        stream.set_nodelay(true).map_err(refused)?;
        let stream = match &self.tls {
            None => Either::Left(stream),
            Some(Tls { config, server_name }) => {
                let name = ServerName::try_from(server_name.clone())
                    .map_err(|_| Error::Host(server_name.clone()))?;
                let stream = TlsConnector::from(config.clone()).connect(name, stream).await;
                Either::Right(stream.map_err(Error::Handshake)?)
            }
        };
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(async move {
            if let Err(error) = connection.with_upgrades().await {
                tracing::debug!(%error, "an outgoing connection ended");
            }
        });
        Ok(sender)
    }
}
