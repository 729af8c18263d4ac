//! Connections from the processes of an isolated node to the machine's loopback, for pulls of images.
//!
//! A node sends an address to a Unix socket of the machine's process, and gets a connected socket back, or the
//! number of an error. An address in the nodes' network would be simpler, but every pod would reach it.

use std::io::{self, ErrorKind, IoSlice, IoSliceMut};
use std::net::SocketAddr;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::path::Path;
use std::time::Duration;

use nix::libc;
use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::{TcpStream, UnixListener, UnixStream, lookup_host};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The socket's name, and the place at which nodes have its directory.
pub const SOCKET: &str = "loopback.sock";
pub const DIRECTORY: &str = "/run/coracle-machine";

/// Requests that are served at a time. Further ones wait in the kernel's queue.
const MAX_REQUESTS: usize = 32;
const MAX_REQUEST_BYTES: u64 = 64;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for an address of a name that has further ones.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(3);
/// Pause after a failed `accept`, which is for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Connects from a node to any host. For loopback, the node's own comes first and the machine's second.
pub async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    let addresses: Vec<SocketAddr> = lookup_host((host, port)).await?.collect();
    let mut error = io::Error::from(ErrorKind::HostUnreachable);
    for (tried, address) in (1..).zip(&addresses) {
        let time = if tried < addresses.len() { ADDRESS_TIMEOUT } else { base::time::FOREVER };
        match timeout(time, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(failure)) => error = failure,
            Err(elapsed) => error = elapsed.into(),
        }
    }
    for address in addresses.into_iter().filter(|address| address.ip().is_loopback()) {
        match ask(&Path::new(DIRECTORY).join(SOCKET), address).await {
            Ok(stream) => return Ok(stream),
            Err(failure) => tracing::debug!(%address, %failure, "no connection on the machine"),
        }
    }
    Err(error)
}

async fn ask(socket: &Path, address: SocketAddr) -> io::Result<TcpStream> {
    let mut machine = UnixStream::connect(socket).await?;
    machine.write_all(address.to_string().as_bytes()).await?;
    machine.shutdown().await?;
    let connected = machine.async_io(Interest::READABLE, || receive(&machine)).await??;
    TcpStream::from_std(connected.into())
}

/// The outer error is that of the socket, the inner one is the answer.
fn receive(machine: &UnixStream) -> io::Result<io::Result<OwnedFd>> {
    let (mut errno, mut control) = ([0; 4], nix::cmsg_space!(RawFd));
    let (mut bytes, flags) = ([IoSliceMut::new(&mut errno)], MsgFlags::MSG_CMSG_CLOEXEC);
    let message = recvmsg::<()>(machine.as_raw_fd(), &mut bytes, Some(&mut control), flags)?;
    if message.bytes == 0 {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    let mut connected = None;
    for control in message.cmsgs()? {
        let ControlMessageOwned::ScmRights(descriptors) = control else { continue };
        for descriptor in descriptors {
            // SAFETY: the kernel has just made this descriptor, and nothing else knows it.
            connected = Some(unsafe { OwnedFd::from_raw_fd(descriptor) });
        }
    }
    Ok(connected.ok_or_else(|| io::Error::from_raw_os_error(i32::from_ne_bytes(errno))))
}

/// Serves the nodes, in the machine's network. Never returns.
pub async fn serve(listener: &UnixListener) {
    let mut requests = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = requests.join_next() => {}
            accepted = listener.accept(), if requests.len() < MAX_REQUESTS => match accepted {
                // The node reports a failure.
                Ok((node, _)) => drop(requests.spawn(timeout(REQUEST_TIMEOUT, answer(node)))),
                Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
            },
        }
    }
}

async fn answer(mut node: UnixStream) -> io::Result<()> {
    let mut request = String::new();
    (&mut node).take(MAX_REQUEST_BYTES).read_to_string(&mut request).await?;
    let connected = match request.parse::<SocketAddr>() {
        Ok(address) if address.ip().is_loopback() => TcpStream::connect(address).await,
        Ok(_) | Err(_) => Err(io::Error::from_raw_os_error(libc::EACCES)),
    };
    let (errno, descriptor) = match &connected {
        Ok(stream) => (0, Some([stream.as_raw_fd()])),
        Err(error) => (error.raw_os_error().unwrap_or(libc::EIO), None),
    };
    let errno = errno.to_ne_bytes();
    let send = || {
        let rights = descriptor.as_ref().map(|one| ControlMessage::ScmRights(one));
        let (bytes, flags) = ([IoSlice::new(&errno)], MsgFlags::MSG_NOSIGNAL);
        Ok(sendmsg::<()>(node.as_raw_fd(), &bytes, rights.as_slice(), flags, None)?)
    };
    node.async_io(Interest::WRITABLE, send).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_machine_hands_out_connections_to_its_loopback_alone() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join(SOCKET);
        let listener = UnixListener::bind(&socket).unwrap();
        tokio::spawn(async move { serve(&listener).await });
        let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = server.local_addr().unwrap();

        let mut stream = ask(&socket, address).await.unwrap();
        server.accept().await.unwrap().0.write_u8(7).await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), 7);
        let unspecified = SocketAddr::from(([0, 0, 0, 0], address.port()));
        let refusal = async |address| ask(&socket, address).await.unwrap_err().kind();
        assert_eq!(refusal(unspecified).await, ErrorKind::PermissionDenied);
        let closed = SocketAddr::from(([127, 0, 0, 2], address.port()));
        assert_eq!(refusal(closed).await, ErrorKind::ConnectionRefused);
    }
}
