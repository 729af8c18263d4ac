//! Namespaces of an earlier process of the cluster, which its pods' shims and its data plane keep alive.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

use nix::sched::{CloneFlags, setns};

/// A shim or a data plane that still runs.
pub struct Survivor {
    pub pid: i32,
    process: OwnedFd,
}

/// Enters the namespaces of a survivor, after `prepare`. False if there is none.
pub fn join(runtime_dir: &Path, prepare: impl Fn(&Survivor)) -> bool {
    let sandboxes = fs::read_dir(runtime_dir.join("sandboxes")).into_iter().flatten().flatten();
    let shims = sandboxes.map(|sandbox| sandbox.path().join("shim.sock"));
    let sockets = shims.chain(local::data_plane::sockets(runtime_dir));
    let mut survivors = sockets.filter_map(|socket| Survivor::of(&socket).ok());
    survivors.any(|survivor| {
        prepare(&survivor);
        survivor.enter().is_ok()
    })
}

impl Survivor {
    fn of(socket: &Path) -> io::Result<Self> {
        let stream = crate::host::socket::connect_blocking(socket)?;
        let (pid, process) = crate::host::socket::peer(&stream)?;
        Ok(Self { pid: pid.as_raw_nonzero().get(), process })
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
