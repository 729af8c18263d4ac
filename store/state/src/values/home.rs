//! A member's handle to its value file.

use std::collections::HashSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::memory::{Budget, Share};
use bytes::Bytes;

use super::file::ValueFile;
use super::slot::{Place, Slot};
use super::wanted::Source;
use crate::types::*;

/// The room on a member's disk, in which the log comes before the values.
pub trait DiskRoom: std::fmt::Debug + Send + Sync {
    fn is_full(&self) -> bool;

    /// True if `bytes` can be written without taking the room that a full disk has left for the log.
    fn spares(&self, bytes: u64) -> bool;
}

/// A member's values. Clones are handles to the same ones. The default keeps them on the heap.
#[derive(Clone, Debug, Default)]
pub struct Values {
    pub(super) file: Option<Arc<ValueFile>>,
    reserve: Option<Arc<dyn DiskRoom>>,
    /// True if the last write failed, so that a full disk is logged once.
    is_failing: Arc<AtomicBool>,
}

/// Sizes of the value file, and counts of values since the start.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub disk_bytes: u64,
    /// Values that are cached, or that the disk has refused.
    pub resident_bytes: u64,
    pub damaged: u64,
    /// By the source of the copy.
    pub repaired: [(&'static str, u64); Source::NAMES.len()],
    pub lost: u64,
}

impl Values {
    /// Values in the file `path`, or on the heap if that cannot be opened. The values of an earlier
    /// process can be adopted until [`Values::free_the_rest`]; nothing may be kept before that.
    pub fn open(path: &Path, budget: Budget, reserve: Option<Arc<dyn DiskRoom>>) -> Self {
        let share = budget.share(Share::Values) as u64;
        let opened = std::fs::create_dir_all(base::file::parent(path))
            .and_then(|()| ValueFile::open(path, share))
            .inspect_err(|error| {
                tracing::warn!(%error, "cannot open {}; all values stay in memory", path.display());
            });
        Self { file: opened.ok(), reserve, is_failing: Arc::default() }
    }

    /// The values of an earlier process in the file `path`, to adopt and read. The file never changes.
    pub fn read_only(path: &Path) -> io::Result<Self> {
        let share = Budget::default().share(Share::Values) as u64;
        let file = ValueFile::over(std::fs::File::open(path)?, path, share)?;
        Ok(Self { file: Some(file), ..Self::default() })
    }

    /// The start of the name that the file of [`Self::temporary`] has for a moment. A kill may leave it, empty.
    pub const TEMPORARY_PREFIX: &str = ".values-";

    /// Values in a file without a name in `dir`, for the tools that work on snapshots.
    pub fn temporary(dir: &Path) -> Self {
        let path = dir.join(format!("{}{:016x}", Self::TEMPORARY_PREFIX, rand::random::<u64>()));
        let share = Budget::default().share(Share::Values) as u64;
        let opened = ValueFile::open(&path, share)
            .and_then(|file| std::fs::remove_file(&path).map(|()| file))
            .inspect_err(|error| tracing::debug!(%error, "values stay in memory"));
        Self { file: opened.ok(), ..Self::default() }
    }

    /// Writes values of `total` bytes. Returns false if the disk refuses them.
    pub(super) fn write(&self, values: &[(Arc<Slot>, Bytes)], total: usize) -> bool {
        let Some(file) = &self.file else { return false };
        if file.upkeep.is_in_line() {
            file.give_back();
        }
        let written = match self.reserve.as_ref().is_none_or(|reserve| reserve.spares(total as u64))
        {
            true => file.write(values, total),
            false => Err(io::ErrorKind::StorageFull.into()),
        };
        let was_failing = self.is_failing.swap(written.is_err(), Ordering::Relaxed);
        if let Err(error) = &written
            && !was_failing
        {
            let path = file.path.display();
            tracing::warn!(%error, "cannot write to {path}; new values stay in memory");
        }
        written.is_ok()
    }

    /// A value of an earlier process.
    pub fn adopt(&self, place: Place) -> io::Result<Value> {
        let file = self.file.as_ref().ok_or_else(|| io::Error::other("there is no value file"))?;
        file.adopt(place).map(Slot::into_value).ok_or_else(|| file.damaged(place))
    }

    /// The places of the values in the file that somebody holds, and that equal none of `kept`, in order. Blocks.
    pub fn strays<'v>(&self, kept: impl Iterator<Item = &'v Value>) -> Vec<Place> {
        let Some(file) = &self.file else { return Vec::new() };
        // By content: after a snapshot was installed, caches hold live values in their former places.
        let kept: HashSet<_> = kept.filter_map(Value::handle).map(Slot::fingerprint).collect();
        file.slots(0)
            .filter(|slot| !kept.contains(&slot.fingerprint()))
            .map(|slot| slot.place)
            .collect()
    }

    /// Moves the values at the ordered `places` to the heap. Blocks.
    pub fn detach(&self, places: &[Place]) {
        let slots = self.file.iter().flat_map(|file| file.slots(0));
        slots
            .filter(|slot| places.binary_search(&slot.place).is_ok())
            .for_each(|slot| slot.detach());
    }

    /// Ends the adoption: the rest of the file is free.
    pub fn free_the_rest(&self) {
        if let Some(file) = &self.file
            && let Err(error) = file.free_the_rest()
        {
            tracing::warn!(%error, "free space stays in {}", file.path.display());
        }
    }

    /// Makes all values durable. After an error the disk may lack some, which a read then repairs.
    pub fn sync(&self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), |file| file.sync())
    }

    /// Leaves nothing in the file but the values that are held. Blocks.
    pub fn erase_freed(&self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), |file| file.erase_gaps())
    }

    /// True if the next start can adopt the values, and the disk has room to record their places.
    pub fn can_be_recorded(&self) -> bool {
        self.file.as_ref().is_some_and(|file| file.is_linked())
            && !self.reserve.as_ref().is_some_and(|reserve| reserve.is_full())
    }

    /// Leaves the file as it is from now on, for the next start. Values stay readable.
    pub fn close(&self) {
        if let Some(file) = &self.file {
            file.upkeep.stop();
        }
    }

    pub fn usage(&self) -> Usage {
        let mut repaired = Source::NAMES.map(|name| (name, 0));
        let Some(file) = &self.file else { return Usage { repaired, ..Usage::default() } };
        for ((_, count), counter) in repaired.iter_mut().zip(&file.repairs.repaired) {
            *count = counter.load(Ordering::Relaxed);
        }
        Usage {
            disk_bytes: file.disk_bytes(),
            resident_bytes: file.cache.resident_bytes(),
            damaged: file.repairs.damaged.load(Ordering::Relaxed),
            repaired,
            lost: file.repairs.lost.load(Ordering::Relaxed),
        }
    }
}
