//! Address and TLS settings of a server.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use certs::{Authorities, ClientConfigFiles, PairFiles, Protocol, Trust};
use rustls::ClientConfig;

/// The address of a server with the settings to connect to it.
#[derive(Clone)]
pub struct Endpoint {
    pub authority: String,
    pub address: SocketAddr,
    /// `None` for HTTP/2 without TLS.
    pub tls: Option<Arc<ClientConfig>>,
}

impl Endpoint {
    /// Reads `http://host:port` or `https://host:port`; the latter needs `tls`.
    pub fn parse(url: &str, tls: Option<&Arc<ClientConfig>>) -> anyhow::Result<Self> {
        let (authority, tls) = if let Some(authority) = url.strip_prefix("https://") {
            (authority, Some(tls.context("https needs --cacert")?.clone()))
        } else {
            (url.strip_prefix("http://").unwrap_or(url), None)
        };
        let authority = authority.trim_end_matches('/').to_owned();
        let mut addresses = std::net::ToSocketAddrs::to_socket_addrs(&authority)
            .with_context(|| format!("{url} is no address"))?;
        let address = addresses.next().with_context(|| format!("{url} has no address"))?;
        Ok(Self { authority, address, tls })
    }

    /// The name or address that the server's certificate must contain.
    pub fn host(&self) -> &str {
        let host = self.authority.rsplit_once(':').map_or(&*self.authority, |(host, _)| host);
        host.trim_start_matches('[').trim_end_matches(']')
    }
}

/// Client configuration for mutual TLS, from PEM files.
pub fn client_tls(
    authority: &Path,
    pair: Option<(&Path, &Path)>,
) -> anyhow::Result<Arc<ClientConfig>> {
    let pair = pair.map(|(certificate, key)| PairFiles {
        certificate: certificate.to_owned(),
        key: key.to_owned(),
    });
    let trust = Trust::Authorities(Authorities::All(authority.to_owned()));
    let files = ClientConfigFiles::open("this client", pair, trust, Protocol::default())?;
    let mut config = Arc::unwrap_or_clone(files.current());
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(Arc::new(config))
}
