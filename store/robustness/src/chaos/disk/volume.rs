//! A member's file system: a tmpfs of limited size, which can be filled and remounted read-only.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use base::file::optional;
use nix::mount::{MntFlags, MsFlags, mount, umount2};

use super::{DiskError, io_error};

/// Several times what a run needs for log, snapshots and sled.
const SIZE: &str = "size=256m";
/// Size of the pieces that fill a volume.
const PIECE: usize = 1 << 20;
/// Greatest number of pieces: more than fit.
const PIECES: usize = 1024;

/// Directory in which the fault library keeps links to removed files.
pub(super) const SAVED: &str = "saved";

/// The mounted file system. Unmounted when dropped, and in any case with the run's namespace.
///
/// ```text
///  data/    the member's data directory
///  saved/   links to what was removed since the last sync of its directory
///  filler   while it is full
/// ```
#[derive(Debug)]
pub struct Volume {
    root: PathBuf,
}

impl Volume {
    pub fn mount(root: &Path) -> Result<Self, DiskError> {
        fs::create_dir_all(root).map_err(io_error("create directory", root))?;
        mount(Some("tmpfs"), root, Some("tmpfs"), MsFlags::empty(), Some(SIZE)).map_err(
            |source| DiskError::Mount { action: "mount", path: root.to_owned(), source },
        )?;
        let volume = Self { root: root.to_owned() };
        let saved = volume.saved();
        fs::create_dir(&saved).map_err(io_error("create directory", &saved))?;
        Ok(volume)
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn data(&self) -> PathBuf {
        self.root.join("data")
    }

    /// The store's own directory in the data directory.
    pub fn store(&self) -> PathBuf {
        store::MemberFolder::new(&self.data()).store()
    }

    pub fn saved(&self) -> PathBuf {
        self.root.join(SAVED)
    }

    /// Fills the remaining space.
    pub fn fill(&self) -> Result<(), DiskError> {
        let path = self.filler();
        let mut file = File::create(&path).map_err(io_error("create", &path))?;
        let piece = vec![0xff; PIECE];
        for _ in 0..PIECES {
            match file.write_all(&piece) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => return Ok(()),
                Err(error) => return Err(io_error("fill", &path)(error)),
            }
        }
        let reason = "the volume has no end".to_owned();
        Err(DiskError::Journal { path, reason })
    }

    /// Frees the space again.
    pub fn free(&self) -> Result<(), DiskError> {
        let path = self.filler();
        optional(fs::remove_file(&path)).map(drop).map_err(io_error("remove", &path))
    }

    /// Nothing may have a file open for writing.
    pub fn set_read_only(&self, read_only: bool) -> Result<(), DiskError> {
        let mut flags = MsFlags::MS_REMOUNT;
        flags.set(MsFlags::MS_RDONLY, read_only);
        mount(None::<&str>, &self.root, None::<&str>, flags, Some(SIZE)).map_err(|source| {
            DiskError::Mount { action: "remount", path: self.root.clone(), source }
        })
    }

    /// Removes everything, like a new disk.
    pub fn wipe(&self) -> Result<(), DiskError> {
        for directory in [self.data(), self.saved()] {
            optional(fs::remove_dir_all(&directory)).map_err(io_error("remove", &directory))?;
        }
        let saved = self.saved();
        fs::create_dir(&saved).map_err(io_error("create directory", &saved))
    }

    fn filler(&self) -> PathBuf {
        self.root.join("filler")
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // Detached: unmounted when the last process has closed it.
        let _ = umount2(&self.root, MntFlags::MNT_DETACH);
    }
}
