//! Locks on files below `downloads/`, by which pulls of one thing take turns, also across processes.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use runtime_contract::Reference;

use super::error::Error;
use super::store::Store;

/// Pause between two looks at a download of somebody else. That one ends or stalls, and is bounded so.
const LOCK_POLL: Duration = Duration::from_millis(100);

/// Opens or creates a file, and waits for its lock.
pub(super) async fn claim(path: &Path) -> Result<File, Error> {
    loop {
        if let Some(file) = try_claim(path)? {
            return Ok(file);
        }
        tokio::time::sleep(LOCK_POLL).await;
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
    ) -> Result<Self, Error> {
        let path = store.download_path(image, digest)?.with_extension("turn");
        Ok(Self { _file: claim(&path).await?, path })
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path); // Or else it goes with old downloads.
    }
}
