//! The lock by which a removal knows that no node is at work in a data directory any more.
//!
//! A node's init notices the end of the machine's process only once it has built its root, and would meanwhile create
//! again what is being removed. So each init holds a shared lock for its whole life, and a removal waits for it.

use std::fs::File;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use local::files::cannot;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// Time for the nodes to notice that the machine's process has let them go.
const END_TIMEOUT: Duration = Duration::from_secs(10);

/// The marker of the directory's format, which is not replaced while the cluster runs. A directory's descriptor would lead
/// out of the node.
pub fn lock_path(data_dir: &Path) -> PathBuf {
    data_dir.join(local::data_dir::FORMAT)
}

/// Takes an init's share of the lock. Fails if the machine's process has closed `orders`, since a removal may then have begun.
pub fn hold(path: &Path, orders: impl AsFd) -> anyhow::Result<File> {
    let file = File::open(path).with_context(cannot("open", path))?;
    file.lock_shared().with_context(cannot("lock", path))?;
    // A hangup is reported without being asked for.
    let hangups = poll(&mut [PollFd::new(orders.as_fd(), PollFlags::empty())], PollTimeout::ZERO)?;
    ensure!(hangups == 0, "the start was given up");
    Ok(file)
}

/// Waits until no init holds the lock. Blocks.
pub fn await_absence(data_dir: &Path) {
    let Ok(file) = File::open(lock_path(data_dir)) else { return };
    let mut is_free = || Ok(!matches!(file.try_lock(), Err(std::fs::TryLockError::WouldBlock)));
    if let Err(error) = local::wait::until("the end of the nodes", END_TIMEOUT, &mut is_free) {
        tracing::warn!("{error:#}");
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn an_init_holds_the_lock_only_if_its_start_is_still_wanted() {
        let marker = tempfile::NamedTempFile::new().expect("temporary file");
        let (machine, init) = UnixStream::pair().expect("sockets");
        let _held = hold(marker.path(), &init).expect("wanted");
        assert!(marker.as_file().try_lock().is_err());
        // Another test's child may have a copy of the descriptor for a moment.
        machine.shutdown(std::net::Shutdown::Both).expect("closed");
        assert!(hold(marker.path(), &init).is_err());
    }
}
