//! Opens a connection to one endpoint: TCP or a Unix socket, with or without TLS, HTTP/2 on top.
//!
//! TLS is done here because tonic's cannot skip verification and does not support Unix sockets.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use anyhow::Context as _;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};

use super::address::{Address, Security, Transport};

/// Greatest size in bytes of a page read over HTTP/1.
const PAGE_BYTES: u64 = 16 * 1024 * 1024;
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
    fn tls_for(&self, address: &Address) -> io::Result<Option<Arc<ClientConfig>>> {
        let wanted = match address.security {
            Security::Plain => false,
            Security::Tls => true,
            Security::AsConfigured => self.tls_by_default,
        };
        match (&self.tls, wanted) {
            (_, false) => Ok(None),
            (Some(tls), true) => Ok(Some(Arc::clone(tls))),
            (None, true) => {
                Err(io::Error::other("TLS is wanted, but no certificates are configured"))
            }
        }
    }

    /// Connects, or returns the reason of the failure. The channel reconnects by itself.
    pub async fn connect(&self, address: &Address) -> Result<Channel, String> {
        let tls = self.tls_for(address).map_err(|error| error.to_string())?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        let authority = address.authority();
        let uri = |scheme: &str| {
            format!("{scheme}://{authority}").parse::<Uri>().map_err(|error| error.to_string())
        };
        let mut endpoint = Endpoint::from(uri("http")?)
            .origin(uri(scheme)?)
            .tcp_nodelay(true)
            .initial_connection_window_size(CONNECTION_WINDOW);
        if let Some(timeout) = self.dial_timeout {
            endpoint = endpoint.connect_timeout(timeout);
        }
        if let Some(interval) = self.keepalive_time {
            endpoint = endpoint
                .http2_keep_alive_interval(interval)
                .keep_alive_timeout(self.keepalive_timeout);
        }
        let address = address.clone();
        let connector = tower::service_fn(move |_: Uri| {
            let (address, tls) = (address.clone(), tls.clone());
            async move { Stream::open(&address, tls).await.map(TokioIo::new) }
        });
        endpoint.connect_with_connector(connector).await.map_err(|error| root_cause(&error))
    }
}

impl Dialer {
    /// Reads one page over HTTP/1, as `/metrics`.
    pub async fn http_get(&self, address: &Address, path: &str) -> anyhow::Result<String> {
        let tls = self.tls_for(address)?.map(|tls| {
            let mut tls = ClientConfig::clone(&tls);
            tls.alpn_protocols = vec![b"http/1.1".to_vec()];
            Arc::new(tls)
        });
        let opening = Stream::open(address, tls);
        let mut stream = match self.dial_timeout {
            Some(timeout) => tokio::time::timeout(timeout, opening).await??,
            None => opening.await?,
        };
        // HTTP/1.0: the page ends where the connection does.
        let request = format!("GET {path} HTTP/1.0\r\nHost: {}\r\n\r\n", address.authority());
        stream.write_all(request.as_bytes()).await?;
        let mut answer = Vec::new();
        stream.take(PAGE_BYTES).read_to_end(&mut answer).await?;
        let answer = String::from_utf8_lossy(&answer);
        let (head, body) = answer.split_once("\r\n\r\n").context("the answer is no HTTP")?;
        let status = head.lines().next().unwrap_or_default();
        anyhow::ensure!(status.contains(" 200 "), "{path} was answered with {status:?}");
        Ok(body.to_owned())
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

/// A TCP, Unix or TLS stream.
pub struct Stream(Pin<Box<dyn ReadWrite>>);

trait ReadWrite: AsyncRead + AsyncWrite + Send {}
impl<T: AsyncRead + AsyncWrite + Send> ReadWrite for T {}

impl Stream {
    pub async fn open(address: &Address, tls: Option<Arc<ClientConfig>>) -> io::Result<Self> {
        let plain = match &address.transport {
            Transport::Tcp { host, port } => {
                let stream = TcpStream::connect((host.as_str(), *port)).await?;
                stream.set_nodelay(true)?;
                Self(Box::pin(stream))
            }
            Transport::Unix { path } => Self(Box::pin(UnixStream::connect(path).await?)),
        };
        let Some(tls) = tls else { return Ok(plain) };
        let name = ServerName::try_from(address.server_name().to_owned())
            .map_err(|error| io::Error::other(format!("{}: {error}", address.server_name())))?;
        let secured = TlsConnector::from(tls).connect(name, plain).await?;
        Ok(Self(Box::pin(secured)))
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_read(context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.0.as_mut().poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_shutdown(context)
    }
}
