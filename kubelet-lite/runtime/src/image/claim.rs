//! Locks by which pulls and unpackings of one thing take turns, also across processes.
//!
//! They only save work. The holder may be an isolated node that is paused, so another such node waits for a limited
//! time, and then does the work itself.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use runtime_contract::Reference;

use super::error::Error;
use super::store::Store;

/// Pause between two looks at the work of somebody else.
const LOCK_POLL: Duration = Duration::from_millis(20);
/// An isolated node's wait for a file that does not grow, and for a layer that another unpacks. After it the node does
/// that work itself.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);
const UNPACK_TIMEOUT: Duration = Duration::from_secs(120);

/// Opens or creates a file, and waits for its lock. `None` if an isolated node has given up.
pub(super) async fn claim(store: &Store, path: &Path) -> Result<Option<File>, Error> {
    let (mut length, mut since) = (None, Instant::now());
    loop {
        if let Some(file) = try_claim(path)? {
            return Ok(Some(file));
        }
        let now = fs::metadata(path).ok().map(|found| found.len());
        if std::mem::replace(&mut length, now) != now {
            since = Instant::now();
        } else if store.node().is_some() && since.elapsed() > STALL_TIMEOUT {
            return Ok(None);
        }
        tokio::time::sleep(LOCK_POLL).await;
    }
}

/// Waits for the turn to unpack the layer of this open directory. Blocking.
pub(super) fn await_layer(store: &Store, directory: &File) -> std::io::Result<()> {
    if store.node().is_none() {
        return directory.lock();
    }
    let since = Instant::now();
    loop {
        match directory.try_lock() {
            Err(TryLockError::WouldBlock) if since.elapsed() < UNPACK_TIMEOUT => {
                std::thread::sleep(LOCK_POLL)
            }
            Ok(()) | Err(TryLockError::WouldBlock) => return Ok(()),
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
}

fn try_claim(path: &Path) -> Result<Option<File>, Error> {
    let directory = base::file::parent(path);
    fs::create_dir_all(directory).map_err(Error::io("create", directory))?;
    let mut options = OpenOptions::new();
    let opened = options.read(true).write(true).create(true).truncate(false).open(path);
    let file = opened.map_err(Error::io("open", path))?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Ok(None),
        Err(TryLockError::Error(error)) => return Err(Error::io("lock", path)(error)),
    }
    // Whoever had the lock may have moved or removed the file meanwhile.
    let ours = file.metadata().map_err(Error::io("read", path))?;
    Ok(fs::metadata(path).is_ok_and(|there| there.ino() == ours.ino()).then_some(file))
}

/// The turn of one pull among those of an image, so that the others find the image in the store.
pub(super) struct Turn {
    path: PathBuf,
    _file: File,
}

impl Turn {
    pub(super) async fn take(
        store: &Store,
        image: &Reference,
        digest: &str,
    ) -> Result<Option<Self>, Error> {
        let path = store.download_path(image, digest)?.with_extension("turn");
        Ok(claim(store, &path).await?.map(|file| Self { _file: file, path }))
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path); // Or else it goes with old downloads.
    }
}
