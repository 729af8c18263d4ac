//! Network namespace of the node, where it is not the process's own.
//!
//! Without root a cluster cannot create interfaces in the host's namespace. It has one of its own, with the
//! bridge and the pods' interfaces, while the process stays in the host's. A socket belongs to the namespace
//! in which it was opened, so those that lead to pods are opened on a thread that has entered the node's.
//! That thread ends with it: no user may enter the host's namespace again.
//!
//! There is one per process, like the user namespace that owns it.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};

use ipnet::Ipv4Net;
use nix::sys::statfs::statfs;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::egress::OwnPort;
use crate::{Error, Protocol, netns};

static NODE: OnceLock<Node> = OnceLock::new();

/// Name of the namespace in its directory. Names of pods' namespaces begin otherwise.
const NAME: &str = "node";
/// Name of the namespace at the end of the node's default route ([`crate::egress`]).
pub(crate) const EGRESS: &str = "egress";
/// File system type of namespace files.
const NSFS: u32 = 0x6e73_6673;
/// Connections that wait to be accepted, as the standard library has it.
const BACKLOG: u32 = 128;

struct Node {
    /// Directory of named namespaces, in place of [`netns::DIRECTORY`].
    directory: PathBuf,
    pods: Mutex<BTreeSet<Ipv4Net>>,
}

/// Gives the node a namespace of its own, for the rest of the process. One that `directory` has already is
/// taken up, with its interfaces.
pub fn separate(directory: &Path) -> Result<(), Error> {
    let node = Node { directory: directory.to_owned(), pods: Mutex::default() };
    if NODE.set(node).is_err() || is_namespace(&netns::path(NAME)) {
        return Ok(());
    }
    netns::delete(NAME)?; // A plain file, which a crash has left.
    netns::create(NAME)
}

/// Removes the node's namespace and its way out, unless pods still run in it. Idempotent.
pub fn remove() -> Result<(), Error> {
    let pods = netns::list("").into_iter().any(|name| name != NAME && name != EGRESS);
    match is_separate() && !pods {
        true => [EGRESS, NAME].into_iter().try_for_each(netns::delete),
        false => Ok(()),
    }
}

/// True if pods are on another network than the process.
pub fn is_separate() -> bool {
    NODE.get().is_some()
}

pub(crate) fn directory() -> Option<&'static Path> {
    NODE.get().map(|node| node.directory.as_path())
}

/// Notes the addresses that only the node's namespace reaches.
pub fn has_pods(range: Ipv4Net) {
    if let Some(node) = NODE.get() {
        node.pods.lock().unwrap_or_else(PoisonError::into_inner).insert(range);
    }
}

/// True for an address that only the node's namespace has or reaches.
pub fn has(address: Ipv4Addr) -> bool {
    NODE.get().is_some_and(|node| {
        let ranges = node.pods.lock().unwrap_or_else(PoisonError::into_inner);
        ranges.iter().any(|range| range.contains(&address))
    })
}

/// Runs `open` in the node's namespace. What it opens belongs there.
pub fn open<T: Send + 'static>(
    open: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match is_separate() {
        true => netns::within(NAME, open).map_err(io::Error::other)?,
        false => open(),
    }
}

/// Connects to a port of a pod or of any other host.
pub async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    match host.parse::<Ipv4Addr>() {
        Ok(pod) if has(pod) => open(TcpSocket::new_v4)?.connect((pod, port).into()).await,
        Ok(address) if let Some(own) = OwnPort::find(Protocol::Tcp, port) => {
            // As for pods, the host's address stands for a closed cluster's sockets. Only the host's own can be bound.
            let socket = TcpSocket::new_v4()?;
            if !address.is_loopback() && socket.bind((address, 0).into()).is_ok() {
                return socket.connect(own).await;
            }
            TcpStream::connect((address, port)).await
        }
        _ => TcpStream::connect((host, port)).await,
    }
}

/// Listens on a port for connections from pods. Needs a tokio runtime.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = open(move || match address {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    })?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

fn is_namespace(path: &Path) -> bool {
    statfs(path).is_ok_and(|found| u32::try_from(found.filesystem_type().0) == Ok(NSFS))
}
