//! Transport security of a listener, and what it tells about a client.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use certs::LiveServer;
use futures::future::BoxFuture;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::server::Accepted;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::StartHandshake;

use crate::heads::{Meter, Metered};
use crate::listener::{Socket, Stream};
use crate::reception::{Named, Reception, Receptionist, Relay, read_hello};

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
    /// As `Tls` for a client that begins a handshake, and as `Plain` for any other.
    TlsOrPlain(LiveServer),
    /// Decided for each connection.
    Chosen(Arc<dyn Receptionist>),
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
    /// The client on whose behalf a proxy at `address` has connected.
    pub announced: Option<SocketAddr>,
    /// `None` if it presented none.
    pub certificates: Option<PeerCertificates>,
    /// The server that it has named in the handshake, which may be empty. `None` without TLS.
    pub server_name: Option<Arc<str>>,
}

/// A connection after its handshake.
pub(crate) struct Secured {
    pub socket: Box<dyn Socket>,
    pub client: Client,
    /// In place of HTTP, with the bytes that were read already.
    pub relay: Option<(Relay, Vec<u8>)>,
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
            Self::Plain | Self::Chosen(_) => None,
            Self::Tls(tls) | Self::Checked(tls, _) | Self::TlsOrPlain(tls) => Some(tls),
        }
    }

    fn reception(&self) -> Reception {
        match self {
            Self::Plain => Reception::Http,
            Self::Tls(tls) | Self::Checked(tls, _) | Self::TlsOrPlain(tls) => {
                let tls = tls.clone();
                Reception::ByName(Box::new(move |_| Some(Named::Https(with_alpn(tls.current())))))
            }
            Self::Chosen(receptionist) => receptionist.receive(),
        }
    }

    fn adapt(&self, socket: Box<dyn Socket>) -> Box<dyn Socket> {
        match self {
            Self::Chosen(receptionist) => receptionist.adapt(socket),
            Self::Plain | Self::Tls(_) | Self::Checked(..) | Self::TlsOrPlain(_) => socket,
        }
    }

    /// Performs the handshake, if any, and the check of the client. A silent client does not count
    /// among the `handshakes`.
    pub(crate) async fn secure(
        &self,
        mut stream: Stream,
        address: Option<SocketAddr>,
        handshakes: &Semaphore,
        meter: &Meter,
    ) -> io::Result<Secured> {
        let mut client = Client { address, announced: None, certificates: None, server_name: None };
        if let Self::Chosen(receptionist) = self
            && let Stream::Tcp(tcp) | Stream::Accounted(tcp, _) = &mut stream
            && let Some(peer) = address
        {
            client.announced =
                timeout(HANDSHAKE_TIMEOUT, receptionist.announced(tcp, peer)).await??;
        }
        let is_plain = matches!(self, Self::TlsOrPlain(_))
            && timeout(HANDSHAKE_TIMEOUT, stream.begins_plain()).await??;
        let reception = if is_plain { Reception::Http } else { self.reception() };
        let choose = match reception {
            Reception::Http => {
                return Ok(Secured { socket: self.adapt(stream.boxed()), client, relay: None });
            }
            Reception::Relay(relay) => {
                let relay = Some((relay, Vec::new()));
                return Ok(Secured { socket: stream.boxed(), client, relay });
            }
            Reception::Close => return Err(io::ErrorKind::ConnectionReset.into()),
            Reception::ByName(choose) => choose,
        };
        // The whole ClientHello comes first, so that a client cannot hold a permit with a few bytes.
        let hello = async move {
            stream.begins_tls().await?;
            let mut metered = Metered { socket: stream.boxed(), meter: meter.clone() };
            read_hello(&mut metered).await.map(|hello| (metered.socket, hello))
        };
        let (socket, (hello, read)) = timeout(HANDSHAKE_TIMEOUT, hello).await??;
        meter.hello_arrived();
        let name = hello.client_hello().server_name().map(Arc::<str>::from);
        let named = choose(name.as_deref()).ok_or(io::ErrorKind::ConnectionReset)?;
        client.server_name = Some(name.unwrap_or_default());
        let (config, relay) = match named {
            Named::Https(config) => (config, None),
            Named::Terminate(config, relay) => (config, Some((relay, Vec::new()))),
            Named::Passthrough(relay) => {
                return Ok(Secured { socket, client, relay: Some((relay, read)) });
            }
        };
        drop(read);
        let (socket, certificates) = shake_hands(socket, hello, config, handshakes).await?;
        if let (Self::Checked(_, check), Some(certificates)) = (self, &certificates) {
            let checked = (check.0)(certificates.clone(), address.map(|address| address.ip()));
            checked.await.map_err(io::Error::other)?;
        }
        let socket = if relay.is_none() { self.adapt(socket) } else { socket };
        Ok(Secured { socket, client: Client { certificates, ..client }, relay })
    }

    /// Waits until the client's certificate is revoked.
    pub(crate) async fn revoked(&self, client: &Client) {
        match (self.tls(), &client.certificates) {
            (Some(tls), Some(certificates)) => tls.revoked(&certificates.0).await,
            _ => std::future::pending().await,
        }
    }
}

async fn shake_hands(
    socket: Box<dyn Socket>,
    hello: Accepted,
    config: Arc<ServerConfig>,
    handshakes: &Semaphore,
) -> io::Result<(Box<dyn Socket>, Option<PeerCertificates>)> {
    let _permit = handshakes.acquire().await.expect("nobody closes the semaphore");
    let handshake = StartHandshake::from_parts(hello, socket).into_stream(config);
    let stream = timeout(HANDSHAKE_TIMEOUT, handshake).await??;
    let certificates = stream.get_ref().1.peer_certificates().map(|chain| {
        PeerCertificates(chain.iter().map(|each| each.clone().into_owned()).collect())
    });
    let stream = relay::Buffered::over(stream, |stream| stream.get_ref().0.tcp_socket());
    Ok((Box::new(stream), certificates))
}

fn with_alpn(tls: Arc<ServerConfig>) -> Arc<ServerConfig> {
    if !tls.alpn_protocols.is_empty() {
        return tls;
    }
    let mut tls = Arc::unwrap_or_clone(tls);
    tls.alpn_protocols = ALPN.map(<[u8]>::to_vec).to_vec();
    Arc::new(tls)
}
