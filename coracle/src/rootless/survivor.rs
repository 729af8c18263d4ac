//! Namespaces of an earlier process of the cluster, which its pods' shims keep alive.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::Path;

use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};
use rustix::process::{Pid, PidfdFlags, pidfd_open};

/// Enters the namespaces of a shim that still runs. False if there is none.
pub fn join(runtime_dir: &Path) -> bool {
    let Ok(sandboxes) = fs::read_dir(runtime_dir.join("sandboxes")) else {
        return false;
    };
    sandboxes.flatten().any(|sandbox| enter(&sandbox.path()).is_ok())
}

fn enter(sandbox: &Path) -> io::Result<()> {
    let directory = File::open(sandbox)?;
    // Relative to a descriptor, because the path may exceed the limit for Unix sockets.
    let socket = format!("/proc/self/fd/{}/shim.sock", directory.as_raw_fd());
    let shim = UnixStream::connect(socket)?;
    let pid = getsockopt(&shim, PeerCredentials)?.pid();
    let pid = Pid::from_raw(pid).ok_or(io::ErrorKind::NotFound)?;
    let process = pidfd_open(pid, PidfdFlags::empty())?;
    let current = std::env::current_dir();
    let kinds = CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWCGROUP;
    setns(process, kinds)?;
    // The kernel has moved the process to the root directory.
    current.and_then(std::env::set_current_dir).or(Ok(()))
}
