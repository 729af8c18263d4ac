//! The disk interface for writing. It is injected, so that tests can make writes fail and the
//! simulation can lose unsynced data.
//!
//! The log, the snapshots and the member's identity are written through it. Reads go to the file
//! system directly.

use std::fmt;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use base::file::sync_directory;
use rustix::io::Errno;

/// Changes files and directories. Unless a method says that its effect is durable, a crash of the
/// machine may undo it wholly or in part.
pub trait Disk: fmt::Debug + Send + Sync + 'static {
    /// Creates a file of `length` zero bytes whose space is reserved, durable with its directory
    /// entry when this returns. Fails if it exists.
    fn create(&self, path: &Path, length: u64) -> io::Result<Box<dyn DiskFile>>;

    /// Opens an existing file for writing.
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Removes a file. Durable once the directory is synced.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Syncs a file, so that what is read from it afterwards is on stable storage. What an earlier
    /// process wrote may be in the page cache only; and after a failed sync the cache may hold data
    /// that will never reach the disk.
    fn settle(&self, path: &Path) -> io::Result<()> {
        let file = OpenOptions::new().read(true).write(true).open(path)?;
        file.sync_data()?;
        // Drops clean pages, so that they are read from disk again. This is advice to the kernel:
        // where it is ignored, a failed sync of an earlier process goes unnoticed.
        let _ = base::system::drop_cached_pages(&file);
        Ok(())
    }

    /// Creates a file that grows as it is written, or empties the one that is there. Only its owner
    /// may read it. Neither its content nor its directory entry is durable yet.
    fn create_growing(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file =
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
        Ok(Box::new(file))
    }

    /// Renames a file, replacing an existing one. Durable once the directory is synced.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    /// Makes creations, renames and removals in `dir` durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        sync_directory(dir)
    }

    /// Bytes that can still be written in `dir`; `None` if that is unknown.
    fn available(&self, _dir: &Path) -> Option<u64> {
        None
    }
}

/// True if the file system, or the user's share of it, is full.
pub(crate) fn is_out_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// A file open for writing.
pub trait DiskFile: fmt::Debug + Send {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Returns when everything written so far is on stable storage.
    fn sync(&self) -> io::Result<()>;
}

/// The machine's own disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsDisk;

impl OsDisk {
    pub fn shared() -> Arc<dyn Disk> {
        Arc::new(Self)
    }
}

impl Disk for OsDisk {
    fn create(&self, path: &Path, length: u64) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new().write(true).create_new(true).open(path)?;
        reserve(&file, length)?;
        file.sync_all()?;
        if let Some(dir) = path.parent() {
            sync_directory(dir)?;
        }
        Ok(Box::new(file))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(OpenOptions::new().write(true).open(path)?))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn available(&self, dir: &Path) -> Option<u64> {
        // A file system without a size tells zeros.
        let about = rustix::fs::statvfs(dir).ok().filter(|about| about.f_blocks > 0)?;
        Some(about.f_bavail.saturating_mul(about.f_frsize))
    }
}

impl DiskFile for File {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_data()
    }
}

/// Reserves space, so that later writes neither grow the file nor run out of room. Where the file
/// system cannot, the file only gets its length.
fn reserve(file: &File, length: u64) -> io::Result<()> {
    // The first two differ on macOS.
    const UNSUPPORTED: [Errno; 3] = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOSYS];
    match rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, length) {
        Ok(()) => Ok(()),
        Err(error) if UNSUPPORTED.contains(&error) => file.set_len(length),
        Err(error) => Err(error.into()),
    }
}

/// Syncs the directories above `dir`, any of which may just have been created, so that `dir` itself
/// is durable. Unreadable ones are skipped: they were not created here.
pub fn sync_above(dir: &Path) -> io::Result<()> {
    for above in dir.canonicalize()?.ancestors().skip(1) {
        match sync_directory(above) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => break,
            // A file system that does not sync directories.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// True for a lack of threads, memory or file descriptors.
pub(crate) fn lacks_resources(error: &io::Error) -> bool {
    use rustix::io::Errno;
    error.kind() == io::ErrorKind::WouldBlock
        || matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM))
}
