//! Binds the sockets of a member before anything else starts, so that a port in use changes nothing.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use store::server::Listener;
use store_flags::urls::{Bind, Scheme, Url};
use tokio::net::{TcpListener, TcpSocket, UnixListener, UnixStream};

/// Length of the accept queue; the kernel caps it.
const BACKLOG: u32 = 4096;

/// A bound socket with its URL, in which port 0 is replaced by the actual port.
pub struct Bound {
    pub listener: Listener,
    pub url: Url,
    pub file: SocketFile,
    /// True if `url` is https, and was also given as http.
    pub serves_plain_too: bool,
}

/// The file of a Unix socket, removed when it is dropped.
#[derive(Default)]
pub struct SocketFile(Option<PathBuf>);

impl Drop for SocketFile {
    fn drop(&mut self) {
        if let Some(path) = &self.0 {
            let _ = std::fs::remove_file(path);
        }
    }
}

/// Binds all `urls`; `flag` is named in errors.
pub async fn all(urls: &[Url], flag: &str, reuse_port: bool) -> anyhow::Result<Vec<Bound>> {
    let mut bound = Vec::new();
    for url in urls {
        let one = one(url, reuse_port).await;
        bound.push(one.with_context(|| format!("cannot listen on {url} (--{flag})"))?);
    }
    Ok(bound)
}

/// As [`all`], but an http and an https URL of one address share a socket, as etcd's clients' do.
pub async fn for_clients(urls: &[Url], flag: &str, reuse_port: bool) -> anyhow::Result<Vec<Bound>> {
    let has_twin = |url: &Url, scheme: Scheme| {
        let is_twin = |other: &Url| other.scheme == scheme && other.bind() == url.bind();
        url.port() != Some(0) && urls.iter().any(is_twin)
    };
    let mut distinct = urls.to_vec();
    distinct.retain(|url| url.scheme != Scheme::Http || !has_twin(url, Scheme::Https));
    let mut sockets = all(&distinct, flag, reuse_port).await?;
    for (socket, url) in sockets.iter_mut().zip(&distinct) {
        socket.serves_plain_too = url.scheme == Scheme::Https && has_twin(url, Scheme::Http);
    }
    Ok(sockets)
}

async fn one(url: &Url, reuse_port: bool) -> anyhow::Result<Bound> {
    match url.bind()? {
        Bind::Unix(path) => {
            let listener = unix(&path).await?;
            let file = SocketFile(Some(path));
            Ok(Bound { listener: listener.into(), url: url.clone(), file, serves_plain_too: false })
        }
        Bind::Tcp(address, port) => tcp_bound(url, tcp(address, port, reuse_port)?),
        Bind::Localhost(port) => {
            let listener = match tcp(Ipv4Addr::LOCALHOST.into(), port, reuse_port) {
                Err(error) if error.kind() == std::io::ErrorKind::AddrNotAvailable => {
                    tcp(Ipv6Addr::LOCALHOST.into(), port, reuse_port)?
                }
                listener => listener?,
            };
            tcp_bound(url, listener)
        }
    }
}

fn tcp_bound(url: &Url, listener: TcpListener) -> anyhow::Result<Bound> {
    let port = listener.local_addr()?.port();
    let url = url.at(url.host().unwrap_or_default(), port);
    Ok(Bound {
        listener: listener.into(),
        url,
        file: SocketFile::default(),
        serves_plain_too: false,
    })
}

fn tcp(address: IpAddr, port: u16, reuse_port: bool) -> std::io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    if reuse_port {
        socket.set_reuseport(true)?;
    }
    socket.bind(SocketAddr::new(address, port))?;
    socket.listen(BACKLOG)
}

/// Replaces a socket file that no process listens on any more.
async fn unix(path: &Path) -> anyhow::Result<UnixListener> {
    let stale = std::fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket());
    if stale {
        if UnixStream::connect(path).await.is_ok() {
            bail!("another process listens on {}", path.display());
        }
        std::fs::remove_file(path)?;
    }
    Ok(UnixListener::bind(path)?)
}
