//! The init of a node that has outlived the machine's process.

use std::io::{self, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;

use local::data_dir::Entry;
use nix::poll::{PollFd, PollFlags, poll};
use rustix::process::{Pid, Signal, pidfd_send_signal};

use super::init::{Order, SOCKET};

/// Time for a node to stop in order, and then for its processes to go once they are killed.
const STOP_TIMEOUT_MS: u16 = 10_000;

pub struct Survivor {
    pub pid: Pid,
    pub orders: UnixStream,
    /// Readable once all processes of the node are gone.
    pub process: OwnedFd,
}

impl Survivor {
    /// `directory` is the node's.
    pub fn find(directory: &Path) -> io::Result<Self> {
        let orders = run_process::host::socket::connect_blocking(&directory.join(SOCKET))?;
        let (pid, process) = run_process::host::socket::peer(&orders)?;
        Ok(Self { pid, orders, process })
    }

    fn has_ended(&self) -> bool {
        poll(&mut [PollFd::new(self.process.as_fd(), PollFlags::POLLIN)], STOP_TIMEOUT_MS) == Ok(1)
    }
}

/// True if the node of this directory runs, with or without the machine's process.
pub fn is_running(directory: &Path) -> bool {
    Survivor::find(directory).is_ok()
}

/// Ends the nodes of these directories with their pods, if they run. Blocks.
pub fn end(directories: impl IntoIterator<Item = impl AsRef<Path>>) {
    let found = directories.into_iter().map(|directory| Survivor::find(directory.as_ref()));
    let survivors = Vec::from_iter(found.flatten());
    for survivor in &survivors {
        // One that does not get it is killed.
        let _ = writeln!(&survivor.orders, "{}", serde_json::json!(Order::Stop));
    }
    for survivor in survivors.iter().filter(|survivor| !survivor.has_ended()) {
        if pidfd_send_signal(&survivor.process, Signal::KILL).is_ok() && !survivor.has_ended() {
            tracing::warn!(pid = %survivor.pid.as_raw_nonzero(), "the processes of a node do not end");
        }
    }
}

/// Removes all that the nodes of a cluster have left. The caller holds the directory. Blocks.
pub fn sweep(data_dir: &Path) {
    let parent = Entry::Nodes.at(data_dir);
    end(base::file::list(&parent).iter().flatten().map(|name| parent.join(name)));
    super::presence::await_absence(data_dir);
    super::cgroups::sweep(data_dir);
}
