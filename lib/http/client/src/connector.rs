//! The opening of connections.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use http::{Request, Response, Uri};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tower::{BoxError, Service, ServiceExt};

use crate::proxy::Proxies;
use crate::reverse::ReverseTunnel;
use crate::stream::log_end;
use crate::url::{authority, endpoint, is_https};
use crate::{Body, Error, Proxy, RequestBody, Stream};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// Longest path that fits into the address of a Unix socket.
const MAX_SOCKET_PATH: usize = 107;
const SOCKS_PORT: u16 = 1080;

/// Opens a TCP connection to a host and a port, for instance from another network namespace.
pub type Dial = for<'a> fn(&'a str, u16) -> BoxFuture<'a, io::Result<TcpStream>>;

/// The versions of HTTP that TLS offers.
#[derive(Clone, Copy, Debug)]
pub enum Versions {
    Http1,
    Http2,
    Both,
}

/// The way to servers. A URL gives host and port, and its scheme decides on TLS.
#[derive(Clone)]
pub struct Connector {
    pub(crate) proxies: Arc<Proxies>,
    socket: Option<PathBuf>,
    dial: Option<Dial>,
    tunnels: Vec<ReverseTunnel>,
    tls: Option<Arc<ClientConfig>>,
    server_name: Option<String>,
    timeout: Duration,
}

impl Connector {
    /// Reads the proxy variables now.
    pub fn new(proxy: Proxy) -> Self {
        let proxies = Arc::new(Proxies::read(proxy, |name| std::env::var(name).ok()));
        let timeout = DEFAULT_TIMEOUT;
        Self {
            proxies,
            socket: None,
            dial: None,
            tunnels: Vec::new(),
            tls: None,
            server_name: None,
            timeout,
        }
    }

    /// Connects to this socket for every URL. A leading NUL names an abstract one.
    pub fn unix(socket: impl Into<PathBuf>) -> Self {
        Self { socket: Some(socket.into()), ..Self::new(Proxy::Never) }
    }

    /// Sends every request through this proxy, whatever the variables say. `None` if `url` is not that of a proxy.
    pub fn through_proxy(url: &str) -> Option<Self> {
        Some(Self { proxies: Arc::new(Proxies::fixed(url)?), ..Self::new(Proxy::Never) })
    }

    pub fn dial(self, dial: Dial) -> Self {
        Self { dial: Some(dial), ..self }
    }

    /// Tries these in order, before it dials.
    pub fn tunnels(self, tunnels: Vec<ReverseTunnel>) -> Self {
        Self { tunnels, ..self }
    }

    /// Without it, `https` URLs fail.
    pub fn tls(self, config: &ClientConfig, versions: Versions) -> Self {
        let mut config = config.clone();
        config.alpn_protocols = match versions {
            Versions::Http1 => Vec::new(),
            Versions::Http2 => vec![b"h2".to_vec()],
            Versions::Both => vec![b"h2".to_vec(), b"http/1.1".to_vec()],
        };
        Self { tls: Some(Arc::new(config)), ..self }
    }

    /// The name that the server's certificate must have, in place of the URL's host.
    pub fn server_name(self, name: String) -> Self {
        Self { server_name: Some(name), ..self }
    }

    /// Limit for each step: the connection, a proxy's tunnel, and the handshake of TLS.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    pub fn socket(&self) -> Option<&Path> {
        self.socket.as_deref()
    }

    pub fn connect<'a>(&'a self, url: &'a Uri) -> BoxFuture<'a, Result<Stream, Error>> {
        Box::pin(self.establish(url))
    }

    async fn establish(&self, url: &Uri) -> Result<Stream, Error> {
        let (host, port) = endpoint(url);
        if host.is_empty() || !matches!(url.scheme_str(), Some("http" | "https")) {
            return Err(Error::Url(url.to_string()));
        }
        let stream = match self.proxies.find(url) {
            None => self.open(host, port).await?,
            Some(proxy) => Box::pin(self.through(&proxy, url)).await.map_err(|source| {
                let (host, port) = endpoint(proxy.uri());
                Error::Proxy { address: authority(host, port), source }
            })?,
        };
        match is_https(url) {
            true => {
                Box::pin(self.secure(stream, self.server_name.as_deref().unwrap_or(host))).await
            }
            false => Ok(stream),
        }
    }

    /// A connection without TLS or proxy.
    pub fn open<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, Result<Stream, Error>> {
        let opening = async move {
            for tunnel in &self.tunnels {
                if let Ok(stream) = Box::pin(tunnel.clone().open()).await {
                    return Ok(stream);
                }
            }
            let tcp = match (&self.socket, self.dial) {
                (Some(socket), _) => return unix(socket).await.map(Stream::new),
                (None, Some(dial)) => dial(host, port).await?,
                (None, None) => self.tcp(host, port).await.map_err(io::Error::other)?,
            };
            tcp.set_nodelay(true)?;
            Ok(Stream::new(tcp))
        };
        Box::pin(self.in_time(opening).map_err(move |error| {
            let address = match &self.socket {
                Some(socket) => format!("unix {}", socket.display()).replace('\0', "@"),
                None => format!("tcp {}", authority(host, port)),
            };
            Error::connect(address, &error)
        }))
    }

    /// Connects to `server` for [`Stream::send_once`].
    pub async fn send_once(
        &self,
        server: &Uri,
        request: Request<impl RequestBody>,
    ) -> Result<Response<Incoming>, Error> {
        self.connect(server).await?.send_once(request.map(Body::new)).await
    }

    /// An HTTP/2 connection with prior knowledge, which ends with its last sender and stream.
    pub fn http2<'a>(
        &'a self,
        server: &'a Uri,
    ) -> BoxFuture<'a, Result<http2::SendRequest<Body>, Error>> {
        Box::pin(async move {
            let stream = TokioIo::new(self.connect(server).await?);
            let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
            base::task::spawn(connection.map(log_end));
            Ok(sender)
        })
    }

    /// Tries IPv6 and IPv4 side by side, and shares the time among a name's addresses.
    async fn tcp(&self, host: &str, port: u16) -> Result<TcpStream, BoxError> {
        let mut tcp = HttpConnector::new();
        tcp.set_connect_timeout(Some(self.timeout));
        let url: Uri = format!("http://{}", authority(host, port)).parse()?;
        Ok(tcp.oneshot(url).await?.into_inner())
    }

    /// As in Go, a proxy tunnels `https` and forwards `http`.
    async fn through(&self, proxy: &Intercept, url: &Uri) -> Result<Stream, BoxError> {
        let (host, port) = endpoint(proxy.uri());
        let mut stream = match proxy.uri().scheme_str() {
            Some("http") => self.open(host, port).await?,
            Some("https") => self.secure(self.open(host, port).await?, host).await?,
            Some("socks5" | "socks5h") => return self.through_socks(proxy, url).await,
            _ => return Err("only http://, https:// and socks5:// proxies are supported".into()),
        };
        if !is_https(url) {
            stream.is_forwarded = true;
            return Ok(stream);
        }
        let mut tunnel = Tunnel::new(proxy.uri().clone(), Opened(Some(stream)));
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        Ok(tokio::time::timeout(self.timeout, tunnel.call(url.clone())).await??.into_inner())
    }

    /// As in Go, the proxy resolves names under both schemes.
    async fn through_socks(&self, proxy: &Intercept, url: &Uri) -> Result<Stream, BoxError> {
        let port = proxy.uri().port_u16().unwrap_or(SOCKS_PORT);
        let stream = self.open(endpoint(proxy.uri()).0, port).await?;
        let mut socks = SocksV5::new(proxy.uri().clone(), Opened(Some(stream)));
        if let Some((user, password)) = proxy.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        let (host, port) = endpoint(url);
        let target: Uri = format!("tcp://{}", authority(host, port)).parse()?;
        Ok(tokio::time::timeout(self.timeout, socks.call(target)).await??.into_inner())
    }

    async fn secure(&self, stream: Stream, name: &str) -> Result<Stream, Error> {
        let handshake = async {
            let config =
                self.tls.clone().ok_or_else(|| io::Error::other("it is not configured"))?;
            let name = ServerName::try_from(name.to_owned())
                .map_err(|error| io::Error::other(format!("{name}: {error}")))?;
            TlsConnector::from(config).connect(name, stream).await
        };
        let secured = self.in_time(handshake).await.map_err(Error::tls)?;
        let is_http2 = secured.get_ref().1.alpn_protocol() == Some(b"h2");
        let mut stream = Stream::new(secured);
        stream.is_http2 = is_http2;
        Ok(stream)
    }

    async fn in_time<T>(&self, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "i/o timeout");
        tokio::time::timeout(self.timeout, step).await.map_err(late)?
    }
}

/// Hands the open connection to a proxy to one of hyper's handshakes, which expect to dial it.
struct Opened(Option<Stream>);

impl Service<Uri> for Opened {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = std::future::Ready<io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let stream = self.0.take().map(TokioIo::new);
        std::future::ready(stream.ok_or(io::ErrorKind::NotConnected.into()))
    }
}

async fn unix(socket: &Path) -> io::Result<UnixStream> {
    if socket.as_os_str().len() <= MAX_SOCKET_PATH {
        return UnixStream::connect(socket).await;
    }
    let (path, _open) = base::system::short_socket_path(socket)?;
    UnixStream::connect(path).await
}

/// For pools, and for tonic's channels.
impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = Error;
    type Future = BoxFuture<'static, Result<Self::Response, Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        let connector = self.clone();
        async move { connector.connect(&url).await.map(TokioIo::new) }.boxed()
    }
}

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connector").field("socket", &self.socket).finish_non_exhaustive()
    }
}
