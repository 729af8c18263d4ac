//! Readiness notification for systemd units with `Type=notify`.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::OnceLock;

const VARIABLE: &str = "NOTIFY_SOCKET";

static SOCKET: OnceLock<OsString> = OnceLock::new();

/// Takes the socket out of the environment. With it, runc and crun would wait for their containers to notify.
///
/// # Safety
///
/// No other thread may exist.
pub unsafe fn take_socket() {
    let Some(path) = std::env::var_os(VARIABLE) else { return };
    SOCKET.get_or_init(|| path);
    // SAFETY: no other thread can read the environment.
    unsafe { std::env::remove_var(VARIABLE) };
}

/// The variable for a program that replaces this process.
pub fn variable() -> Option<(&'static str, &'static OsStr)> {
    SOCKET.get().map(|path| (VARIABLE, path.as_os_str()))
}

/// Does nothing if no service manager waits.
pub fn ready() {
    let Some(path) = SOCKET.get() else { return };
    let address = match path.as_bytes().strip_prefix(b"@") {
        Some(name) => base::system::abstract_socket(name),
        None => SocketAddr::from_pathname(path),
    };
    let send = || -> std::io::Result<usize> {
        UnixDatagram::unbound()?.send_to_addr(b"READY=1", &address?)
    };
    if let Err(error) = send() {
        tracing::warn!(%error, "cannot notify the service manager");
    }
}
