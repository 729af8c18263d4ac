//! Disk space that is set aside for the log, and the decision that a disk is full.
//!
//! A failed write of the log is final, so the log must not be the one that finds the disk full. It writes
//! into preallocated segments, and needs space only to create the next one. The reserve is two files of the
//! largest segment's size, without content:
//!
//! ```text
//!  room = available + reserve
//!  room < 3 segments   ──► full: NOSPACE is raised; the spare file is given up, for a start and a snapshot
//!  no space for a segment ► full: a file is given up, and the segment is created again
//!  room ≥ 4 segments   ──► the files are made again, and the alarm clears
//! ```
//!
//! A disk that does not tell its space, as the simulated one, has no reserve.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::file::optional;
use tokio::sync::Notify;

use crate::data_dir::DataDir;
use crate::disk::{Disk, DiskFile, is_out_of_space};
use crate::values::DiskRoom;
use crate::work;

/// Room in segments below which a disk is full: the reserve, and the next segment.
const FULL_BELOW_SEGMENTS: u64 = 3;

/// Room in segments that a full disk must have again. The gap keeps the alarm from flapping.
const FREE_FROM_SEGMENTS: u64 = 4;

/// The reserve of a member, and the disk that its log is written through.
#[derive(Debug)]
pub(crate) struct Reserve {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    wal: PathBuf,
    segment_bytes: u64,
    /// The log's own file, then the spare. None if the log is on another file system.
    files: Vec<PathBuf>,
    /// Held while files change, so that space given up for the log is not reserved again before it has it.
    changing: Mutex<()>,
    full: AtomicBool,
    /// Notified when the member has written.
    pub(super) written: Notify,
}

fn is_short(was_full: bool, room: u64, segment_bytes: u64) -> bool {
    let segments = if was_full { FREE_FROM_SEGMENTS } else { FULL_BELOW_SEGMENTS };
    room < segment_bytes.saturating_mul(segments)
}

impl DiskRoom for Reserve {
    fn is_full(&self) -> bool {
        Reserve::is_full(self)
    }

    fn spares(&self, bytes: u64) -> bool {
        Reserve::spares(self, bytes)
    }
}

impl Reserve {
    /// Measures the disk. Missing files are left to [`Reserve::review`], which keeps the start fast.
    pub(crate) fn open(disk: &Arc<dyn Disk>, dir: &DataDir, segment_bytes: usize) -> Option<Self> {
        // The disk is asked first: the second question draws from the simulation's random numbers.
        if disk.available(dir.path()).is_none() || work::is_in_line() {
            return None;
        }
        let device = |path: &Path| std::fs::metadata(path).ok().map(|about| about.dev());
        let shares_disk = device(dir.path()) == device(&dir.wal());
        let reserve = Self {
            disk: Arc::clone(disk),
            dir: dir.path().to_owned(),
            wal: dir.wal(),
            segment_bytes: segment_bytes as u64,
            files: if shares_disk { dir.reserve().into() } else { Vec::new() },
            changing: Mutex::default(),
            full: AtomicBool::new(false),
            written: Notify::new(),
        };
        reserve.full.store(reserve.measure(), Ordering::Relaxed);
        Some(reserve)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    pub(super) fn is_whole(&self) -> bool {
        self.files.iter().all(|file| self.holds(file))
    }

    /// True if a snapshot of a state of this size is likely to fit.
    pub(crate) fn fits_snapshot(&self, bytes: u64) -> bool {
        let needed = bytes.saturating_add(bytes / 8);
        self.disk.available(&self.dir).is_none_or(|available| available >= needed)
    }

    /// True if `bytes` can be written without taking the room that a full disk has left for the log.
    pub(crate) fn spares(&self, bytes: u64) -> bool {
        let needed = bytes.saturating_add(self.segment_bytes);
        !self.is_full() || self.disk.available(&self.dir).is_none_or(|room| room >= needed)
    }

    /// Decides anew whether the disk is full, and makes the reserve whole if it is not. Returns true if it
    /// was or is full. Blocks.
    pub(super) fn review(&self) -> bool {
        let _changing = self.lock();
        let full = self.measure()
            || self.refill().is_err_and(|error| {
                tracing::debug!(%error, "cannot reserve space for the log");
                // A user's disk quota, or a lack of inodes, does not show in the available bytes.
                is_out_of_space(&error)
            });
        self.full.swap(full, Ordering::Relaxed) || full
    }

    /// Returns true if the disk is full, and gives up the spare file then.
    fn measure(&self) -> bool {
        let available =
            [&self.dir, &self.wal].into_iter().filter_map(|dir| self.disk.available(dir)).min();
        let held = self.files.iter().filter(|file| self.holds(file)).count() as u64;
        let room = available.unwrap_or(u64::MAX).saturating_add(held * self.segment_bytes);
        let full = is_short(self.is_full(), room, self.segment_bytes);
        if full
            && let Some(spare) = self.files.get(1)
            && let Err(error) = self.give_up(spare)
        {
            tracing::warn!(%error, "cannot remove {}", spare.display());
        }
        full
    }

    fn refill(&self) -> io::Result<()> {
        for file in self.files.iter().filter(|file| !self.holds(file)) {
            self.give_up(file)?;
            if let Err(error) = self.disk.create(file, self.segment_bytes) {
                self.give_up(file)?;
                return Err(error);
            }
        }
        Ok(())
    }

    fn holds(&self, file: &Path) -> bool {
        std::fs::metadata(file).is_ok_and(|about| about.len() == self.segment_bytes)
    }

    /// Removes a file if it is there. Some file systems hand its blocks out again only after a sync.
    fn give_up(&self, file: &Path) -> io::Result<()> {
        match optional(self.disk.remove(file))? {
            Some(()) => self.disk.sync_dir(base::file::parent(file)),
            None => Ok(()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, ()> {
        self.changing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Disk for Reserve {
    /// Draws on the reserve if there is no space. Only the creation of an empty file is repeated, never a
    /// write or a sync of records.
    fn create(&self, path: &Path, length: u64) -> io::Result<Box<dyn DiskFile>> {
        let _changing = self.lock();
        let mut created = self.disk.create(path, length);
        for file in self.files.iter().rev().filter(|file| file.exists()) {
            if !created.as_ref().is_err_and(is_out_of_space) {
                break;
            }
            self.full.store(true, Ordering::Relaxed);
            self.written.notify_one();
            self.give_up(path)?;
            self.give_up(file)?;
            created = self.disk.create(path, length);
        }
        created
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.disk.open(path)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }

    fn settle(&self, path: &Path) -> io::Result<()> {
        self.disk.settle(path)
    }

    fn create_growing(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.disk.create_growing(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir)
    }

    fn available(&self, dir: &Path) -> Option<u64> {
        self.disk.available(dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_needs_more_room_than_it_lacked() {
        let cases = [(false, 29, true), (false, 30, false), (true, 39, true), (true, 40, false)];
        for (was_full, room, expected) in cases {
            assert_eq!(is_short(was_full, room, 10), expected, "{was_full} {room}");
        }
    }
}
