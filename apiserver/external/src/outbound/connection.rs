//! Connections to other servers.

use std::sync::{Arc, OnceLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::{ServerTrust, client_config_trusting};
use http_client::{Connector, Dial, Proxy};
use rustls::ClientConfig;
use tokio::net::TcpStream;

use super::Error;

static DIALER: OnceLock<Dial> = OnceLock::new();

/// For a process whose pods are in another network namespace than itself. The first call counts.
pub fn set_dialer(dialer: Dial) {
    let _ = DIALER.set(dialer);
}

/// A connector that reaches pods too.
pub fn connector(proxy: Proxy) -> Connector {
    Connector::new(proxy).dial(|host, port| match DIALER.get() {
        Some(dial) => dial(host, port),
        None => Box::pin(TcpStream::connect((host, port))),
    })
}

/// A server to connect to.
#[derive(Clone, Debug)]
pub struct Destination {
    /// A name, or an address without brackets.
    pub host: String,
    pub port: u16,
    /// Without it, plain HTTP.
    pub tls: Option<Tls>,
    /// Ways to it that are tried before its address.
    pub tunnels: Vec<http_client::reverse::ReverseTunnel>,
}

#[derive(Clone, Debug)]
pub struct Tls {
    pub config: Arc<ClientConfig>,
    /// The name that the server's certificate must have.
    pub server_name: String,
    /// A name that it may have instead, at the cost of a second handshake.
    pub other_name: Option<String>,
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
        http_client::authority(&self.host, self.port)
    }
}
