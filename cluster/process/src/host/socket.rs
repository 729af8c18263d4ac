//! Private Unix sockets at paths of any length.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use kubelet_lite::runtime::host::untrusted::path_of;
use tokio::net::{UnixListener, UnixSocket};

const BACKLOG: u32 = 1024;

/// The file of a listener, which is removed with the value.
pub struct Bound(PathBuf);

impl Drop for Bound {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0); // Whoever finds it later sees that nobody listens.
    }
}

pub fn listen(path: &Path) -> io::Result<(UnixListener, Bound)> {
    let (_directory, short) = shorten(path)?;
    base::file::optional(fs::remove_file(&short))?;
    let socket = UnixSocket::new_stream()?;
    socket.bind(&short)?;
    // The mode is the only guard, so it comes before anybody can connect.
    fs::set_permissions(&short, Permissions::from_mode(base::file::PRIVATE))?;
    Ok((socket.listen(BACKLOG)?, Bound(path.to_owned())))
}

/// For a process without an async runtime, in a private directory. The file stays when the process ends.
pub fn listen_blocking(path: &Path) -> io::Result<std::os::unix::net::UnixListener> {
    let (_directory, short) = shorten(path)?;
    base::file::optional(fs::remove_file(&short))?;
    std::os::unix::net::UnixListener::bind(short)
}

pub async fn connect(path: &Path) -> io::Result<tokio::net::UnixStream> {
    let (_directory, short) = shorten(path)?;
    tokio::net::UnixStream::connect(short).await
}

pub fn connect_blocking(path: &Path) -> io::Result<UnixStream> {
    let (_directory, short) = shorten(path)?;
    UnixStream::connect(short)
}

/// The process at the other end, and a descriptor of it that no reuse of its id can mislead.
#[cfg(feature = "node")]
pub fn peer(stream: &UnixStream) -> io::Result<(rustix::process::Pid, std::os::fd::OwnedFd)> {
    use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};
    use rustix::process::{Pid, PidfdFlags, pidfd_open};

    let pid = getsockopt(stream, PeerCredentials)?.pid();
    let pid = Pid::from_raw(pid).ok_or(io::ErrorKind::NotFound)?;
    Ok((pid, pidfd_open(pid, PidfdFlags::empty())?))
}

/// True for the error of a connection to a process that is gone.
pub fn is_gone(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
}

/// By the directory's descriptor, because the path of a socket has at most 107 bytes.
fn shorten(path: &Path) -> io::Result<(File, PathBuf)> {
    let directory = File::open(base::file::parent(path))?;
    let short = path_of(&directory).join(path.file_name().unwrap_or_default());
    Ok((directory, short))
}
