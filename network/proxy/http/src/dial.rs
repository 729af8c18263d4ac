//! New connections to endpoints: TCP, whose buffers count in the ledger, and TLS.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use certs::ServerTrust;
use http_client::{Error, Stream};
use http_server::Socket;
use relay::{Buffered, End};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::memory::{Gauge, GaugedSocket, Holder, Ledger, Side};
use crate::transport::{Mark, Peer};

/// The receive buffer of a connection that is opened while memory is tight. The kernel doubles it.
const TIGHT_RECEIVE_BYTES: u32 = 32 << 10;

/// Makes the socket for an endpoint, and so chooses its network namespace.
pub type NewSocket = fn(SocketAddr, Option<Mark>) -> io::Result<TcpSocket>;

pub struct Dialer {
    /// Accepts any certificate, as ingress-nginx does: pods have those that they have signed themselves.
    tls: ClientConfig,
    new_socket: NewSocket,
    ledger: Arc<Ledger>,
}

impl Dialer {
    pub fn new(new_socket: NewSocket, ledger: Arc<Ledger>) -> Self {
        let tls = certs::client_config_trusting(ServerTrust::Anyone, None);
        Self { tls: tls.expect("it has no certificate to refuse"), new_socket, ledger }
    }

    /// A TCP connection, which counts for the holder of the calling task.
    async fn dial_tcp(&self, peer: Peer<'_>) -> Result<GaugedSocket, Error> {
        let connected = within(peer.connect_timeout, self.connect(peer)).await;
        let stream = connected.map_err(|error| connect_error(peer.endpoint, error))?;
        let socket = GaugedSocket::new(stream, Side::Endpoint, &self.ledger);
        socket.gauge().set_owner(Holder::current());
        Ok(socket)
    }

    /// The same, with TLS if the peer's scheme has it.
    pub async fn dial(&self, peer: Peer<'_>) -> Result<(Stream, Arc<Gauge>), Error> {
        let socket = self.dial_tcp(peer).await?;
        let gauge = socket.gauge().clone();
        if !peer.way.scheme.has_tls() {
            return Ok((Stream::new(socket), gauge));
        }
        let secured = within(peer.connect_timeout, Box::pin(self.secure(socket, peer))).await;
        Ok((Stream::new(secured.map_err(tls_error)?), gauge))
    }

    /// As [`Self::dial`], in the form that shows a relay the socket.
    pub async fn dial_for_relay(&self, peer: Peer<'_>) -> Result<Box<dyn Socket>, Error> {
        let socket = self.dial_tcp(peer).await?;
        if !peer.way.scheme.has_tls() {
            return Ok(Box::new(socket));
        }
        let secured = within(peer.connect_timeout, Box::pin(self.secure(socket, peer))).await;
        let stream = secured.map_err(tls_error)?;
        Ok(Box::new(Buffered::over(stream, |stream| stream.get_ref().0.tcp_socket())))
    }

    async fn connect(&self, peer: Peer<'_>) -> io::Result<TcpStream> {
        let socket = (self.new_socket)(peer.endpoint, peer.mark)?;
        if self.ledger.is_tight() {
            socket.set_recv_buffer_size(TIGHT_RECEIVE_BYTES)?;
        }
        let stream = socket.connect(peer.endpoint).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn secure(
        &self,
        socket: GaugedSocket,
        peer: Peer<'_>,
    ) -> io::Result<TlsStream<GaugedSocket>> {
        let way = peer.way;
        let mut config = way.tls.as_ref().map_or(&self.tls, |tls| &tls.config).clone();
        config.alpn_protocols =
            if way.scheme.is_http2() { vec![b"h2".to_vec()] } else { Vec::new() };
        let name = match &way.server_name {
            Some(name) => ServerName::try_from(name.to_string()).map_err(io::Error::other)?,
            None => ServerName::from(peer.endpoint.ip()),
        };
        TlsConnector::from(Arc::new(config)).connect(name, socket).await
    }
}

async fn within<T>(limit: Duration, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(limit, step).await?
}

fn connect_error(endpoint: SocketAddr, error: io::Error) -> Error {
    // The usual failure is shown without its number.
    let is_refused = error.kind() == io::ErrorKind::ConnectionRefused;
    let source = if is_refused { error.kind().into() } else { error };
    Error::Connect { address: format!("tcp {endpoint}"), source }
}

fn tls_error(error: io::Error) -> Error {
    match error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType)) => {
            Error::NotTls
        }
        _ => Error::Tls(error),
    }
}
