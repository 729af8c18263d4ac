//! The lock under which the clusters of a host choose their address ranges, and remove what others have left.

use std::fs::{self, File, TryLockError};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use local::files::{self, cannot};

/// Only root can open it, so root waits for it as long as it takes.
const OF_ROOT: &str = "/run/coracle/host.lock";
/// Shared by exactly the processes that share routes: also by rootless clusters, those of earlier releases and
/// those with a `/run` of their own.
const NAMESPACE: &str = "/proc/self/ns/net";
/// Any user can lock the namespace. A cluster holds it for some milliseconds. After this time the start goes on with a
/// warning.
const NAMESPACE_TIMEOUT: Duration = Duration::from_secs(5);

/// Released when it is dropped.
pub struct HostLock {
    _files: (Option<File>, File),
}

impl HostLock {
    /// Waits for other clusters that are starting.
    pub fn take() -> anyhow::Result<Self> {
        // It cannot be opened without root, or on a read-only `/run`.
        let of_root = open(Path::new(OF_ROOT)).ok();
        if let Some(file) = &of_root {
            file.lock().with_context(cannot("lock", Path::new(OF_ROOT)))?;
        }
        let namespace = files::open(Path::new(NAMESPACE))?;
        let mut attempt = || match namespace.try_lock() {
            Ok(()) => Ok(true),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) => Err(error.into()),
        };
        if let Err(error) = local::wait::until("its holder", NAMESPACE_TIMEOUT, &mut attempt) {
            tracing::warn!("going on without the lock on {NAMESPACE}: {error:#}");
        }
        Ok(Self { _files: (of_root, namespace) })
    }
}

fn open(path: &Path) -> std::io::Result<File> {
    fs::create_dir_all(files::parent(path))?;
    File::options().append(true).create(true).mode(files::PRIVATE).open(path)
}
