//! Transport security of a listener, and what it tells about a client.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use certs::LiveServer;
use futures::future::BoxFuture;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::server::Acceptor;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;

use crate::listener::{Socket, Stream};

/// Timeout for the ClientHello, and again for the rest. etcd's for the whole handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Protocols that are offered unless the TLS configuration names others, the preferred one first.
const ALPN: [&[u8]; 2] = [b"h2", b"http/1.1"];

#[derive(Clone, Debug)]
pub enum Security {
    Plain,
    Tls(LiveServer),
    /// As `Tls`; a client that presents a certificate must also pass this check.
    Checked(LiveServer, PeerCheck),
}

impl From<LiveServer> for Security {
    fn from(tls: LiveServer) -> Self {
        Self::Tls(tls)
    }
}

impl From<Arc<ServerConfig>> for Security {
    fn from(config: Arc<ServerConfig>) -> Self {
        Self::Tls(config.into())
    }
}

/// Authorizes a client by its verified certificates and its IP address (`None` on a Unix socket).
/// The reason of a refusal is logged.
#[derive(Clone)]
pub struct PeerCheck(
    pub Arc<dyn Fn(PeerCertificates, Option<IpAddr>) -> BoxFuture<'static, Checked> + Send + Sync>,
);

/// The error is written to this server's log and not sent to the client.
pub type Checked = Result<(), String>;

impl std::fmt::Debug for PeerCheck {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PeerCheck")
    }
}

/// A client's verified certificate chain, leaf first.
#[derive(Clone, Debug)]
pub struct PeerCertificates(pub Arc<[CertificateDer<'static>]>);

/// The client of a connection.
#[derive(Clone, Debug)]
pub struct Client {
    /// `None` on a Unix socket.
    pub address: Option<SocketAddr>,
    /// `None` if it presented none.
    pub certificates: Option<PeerCertificates>,
}

impl Client {
    /// Its own certificate.
    pub fn certificate(&self) -> Option<&CertificateDer<'static>> {
        self.certificates.as_ref()?.0.first()
    }
}

impl Security {
    fn tls(&self) -> Option<&LiveServer> {
        match self {
            Self::Plain => None,
            Self::Tls(tls) | Self::Checked(tls, _) => Some(tls),
        }
    }

    /// Performs the handshake, if any, and the check of the client. A silent client does not count
    /// among the `handshakes`.
    pub(crate) async fn secure(
        &self,
        mut stream: Stream,
        address: Option<SocketAddr>,
        handshakes: &Semaphore,
    ) -> io::Result<(Box<dyn Socket>, Client)> {
        let Some(tls) = self.tls() else {
            return Ok((stream.boxed(), Client { address, certificates: None }));
        };
        // The whole ClientHello comes first, so that a client cannot hold a permit with a few bytes.
        let hello = async move {
            stream.begins_tls().await?;
            LazyConfigAcceptor::new(Acceptor::default(), stream.boxed()).await
        };
        let hello = timeout(HANDSHAKE_TIMEOUT, hello).await??;
        let permit = handshakes.acquire().await.expect("nobody closes the semaphore");
        let handshake = hello.into_stream(with_alpn(tls.current()));
        let stream = timeout(HANDSHAKE_TIMEOUT, handshake).await??;
        drop(permit);
        let certificates = stream.get_ref().1.peer_certificates().map(|chain| {
            PeerCertificates(chain.iter().map(|each| each.clone().into_owned()).collect())
        });
        if let (Self::Checked(_, check), Some(certificates)) = (self, &certificates) {
            let checked = (check.0)(certificates.clone(), address.map(|address| address.ip()));
            checked.await.map_err(io::Error::other)?;
        }
        Ok((Box::new(stream), Client { address, certificates }))
    }

    /// Waits until the client's certificate is revoked.
    pub(crate) async fn revoked(&self, client: &Client) {
        match (self.tls(), &client.certificates) {
            (Some(tls), Some(certificates)) => tls.revoked(&certificates.0).await,
            _ => std::future::pending().await,
        }
    }
}

fn with_alpn(tls: Arc<ServerConfig>) -> Arc<ServerConfig> {
    if !tls.alpn_protocols.is_empty() {
        return tls;
    }
    let mut tls = Arc::unwrap_or_clone(tls);
    tls.alpn_protocols = ALPN.map(<[u8]>::to_vec).to_vec();
    Arc::new(tls)
}
