//! Namespaces of an earlier process of the cluster, which its pods' shims keep alive.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;

use nix::sched::{CloneFlags, setns};
use nix::sys::socket::getsockopt;
use nix::sys::socket::sockopt::PeerCredentials;
use rustix::process::{Pid, PidfdFlags, pidfd_open};

/// A shim that still runs.
pub struct Survivor {
    pub pid: i32,
    process: OwnedFd,
}

/// Enters the namespaces of a shim, after `prepare`. False if there is none.
pub fn join(runtime_dir: &Path, prepare: impl Fn(&Survivor)) -> bool {
    let sandboxes = fs::read_dir(runtime_dir.join("sandboxes")).into_iter().flatten().flatten();
    let mut survivors = sandboxes.filter_map(|sandbox| Survivor::of(&sandbox.path()).ok());
    survivors.any(|survivor| {
        prepare(&survivor);
        survivor.enter().is_ok()
    })
}

impl Survivor {
    fn of(sandbox: &Path) -> io::Result<Self> {
        let directory = File::open(sandbox)?;
        // Relative to a descriptor, because the path may exceed the limit for Unix sockets.
        let socket = format!("/proc/self/fd/{}/shim.sock", directory.as_raw_fd());
        let shim = UnixStream::connect(socket)?;
        let pid = getsockopt(&shim, PeerCredentials)?.pid();
        let process = Pid::from_raw(pid).ok_or(io::ErrorKind::NotFound)?;
        Ok(Self { pid, process: pidfd_open(process, PidfdFlags::empty())? })
    }

    fn enter(&self) -> io::Result<()> {
        let current = std::env::current_dir();
        let kinds =
            CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWCGROUP;
        setns(&self.process, kinds)?;
        // The kernel has moved the process to the root directory.
        current.and_then(std::env::set_current_dir).or(Ok(()))
    }
}
