//! The handle through which values enter the store.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::memory::{Budget, Share};
use bytes::Bytes;

use super::extents::{Place, WINDOW};
use super::file::ValueFile;
use super::reader::Reader;
use crate::command::Command;
use crate::maintenance::Reserve;
use crate::types::*;

/// Values of fewer bytes stay on the heap: they are smaller than their key's part of the index.
pub const SMALL_BYTES: usize = 256;

/// A member's values. Clones are handles to the same ones. The default keeps them on the heap.
#[derive(Clone, Debug, Default)]
pub struct Values {
    pub(super) file: Option<Arc<ValueFile>>,
    reserve: Option<Arc<Reserve>>,
    /// True if the last write failed, so that a full disk is logged once.
    is_failing: Arc<AtomicBool>,
}

/// Bytes of the value file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub disk_bytes: u64,
    /// An estimate that may be too high.
    pub resident_bytes: u64,
}

impl Values {
    /// Values in the file `path`, or on the heap if that cannot be opened. The values of an earlier
    /// process can be adopted until [`Values::free_the_rest`]; nothing may be kept before that.
    pub(crate) fn open(path: &Path, budget: Budget, reserve: Option<Arc<Reserve>>) -> Self {
        let share = budget.share(Share::Values) as u64;
        let opened = std::fs::create_dir_all(base::file::parent(path))
            .and_then(|()| ValueFile::open(path, share))
            .inspect_err(|error| {
                tracing::warn!(%error, "cannot open {}; all values stay in memory", path.display());
            });
        Self { file: opened.ok(), reserve, is_failing: Arc::default() }
    }

    /// Values in a file without a name in `dir`, for the tools that work on snapshots.
    pub fn temporary(dir: &Path) -> Self {
        let path = dir.join(format!(".values-{:016x}", rand::random::<u64>()));
        let share = Budget::default().share(Share::Values) as u64;
        let opened = ValueFile::open(&path, share)
            .and_then(|file| std::fs::remove_file(&path).map(|()| file))
            .inspect_err(|error| tracing::debug!(%error, "values stay in memory"));
        Self { file: opened.ok(), ..Self::default() }
    }

    /// Replaces each value by equal bytes that the store can keep. Blocks for one write to the page
    /// cache, so pass many at once. Cannot fail: a value that the disk refuses stays on the heap.
    pub fn keep<'v>(&self, values: impl IntoIterator<Item = &'v mut Bytes>) {
        let mut large = Vec::new();
        for value in values {
            if value.len() < SMALL_BYTES {
                *value = Bytes::copy_from_slice(value);
            } else if self.file.is_some() && value.len() as u64 <= WINDOW {
                large.push(value);
            }
        }
        let Some(file) = self.file.as_ref().filter(|_| !large.is_empty()) else { return };
        if file.upkeep.is_in_line() {
            file.give_back();
        }
        let bytes = large.iter().map(|value| value.len() as u64).sum();
        let written = match self.reserve.as_ref().is_none_or(|reserve| reserve.spares(bytes)) {
            true => file.write(&mut large),
            false => Err(io::ErrorKind::StorageFull.into()),
        };
        let was_failing = self.is_failing.swap(written.is_err(), Ordering::Relaxed);
        if let Err(error) = written {
            if !was_failing {
                let path = file.path.display();
                tracing::warn!(%error, "cannot write to {path}; new values stay in memory");
            }
            large.into_iter().for_each(|value| *value = Bytes::copy_from_slice(value));
        }
        file.upkeep.note_use();
    }

    /// Like [`Values::keep`], for the values that `commands` may put. Call it before they are applied.
    pub fn keep_puts<'c>(&self, commands: impl IntoIterator<Item = &'c mut Command>) {
        let mut values = Vec::new();
        for command in commands {
            if let Command::Put(request) = command {
                values.push(&mut request.value);
            } else if let Command::Txn(txn) = command {
                collect_puts(txn, &mut values);
            }
        }
        self.keep(values);
    }

    /// Tells that values are being read, so that their resident part is watched. Costs two loads.
    pub fn note_use(&self) {
        if let Some(file) = &self.file {
            file.upkeep.note_use();
        }
    }

    /// The place of a value that was kept; `None` if it is on the heap. Does not read the value.
    pub fn place_of(&self, value: &Bytes) -> Option<Place> {
        self.file.as_ref().filter(|_| value.len() >= SMALL_BYTES)?.place_of(value)
    }

    /// The places of those of `values` that are in the file, in order and once each.
    pub fn places_of<'v>(&self, values: impl Iterator<Item = &'v Bytes>) -> Vec<Place> {
        let Some(file) = &self.file else { return Vec::new() };
        let large = values.filter(|value| value.len() >= SMALL_BYTES);
        file.places_of(large.map(Bytes::as_ref).collect())
    }

    /// The places of all values that anybody holds, in order.
    pub fn held(&self) -> Vec<Place> {
        self.file.as_ref().map(|file| file.places()).unwrap_or_default()
    }

    /// A value of an earlier process. It must not be read before [`Values::verify`] has accepted it.
    pub fn adopt(&self, place: Place) -> io::Result<Bytes> {
        self.file.as_ref().ok_or_else(|| io::Error::other("there is no value file"))?.adopt(place)
    }

    /// Checks `values` in the file against their checksums. Blocks, and makes nothing resident.
    pub fn verify<'v>(&self, values: impl Iterator<Item = &'v Bytes>) -> io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        self.reader().verify(&self.places_of(values))?;
        file.upkeep.note_use();
        Ok(())
    }

    /// A reader for values that are kept already. It blocks, and makes nothing resident.
    pub fn reader(&self) -> Reader<'_> {
        Reader::new(self.file.as_deref())
    }

    /// Ends the adoption: the rest of the file is free.
    pub fn free_the_rest(&self) {
        if let Some(file) = &self.file
            && let Err(error) = file.free_the_rest()
        {
            tracing::warn!(%error, "free space stays in {}", file.path.display());
        }
    }

    /// Makes all values durable. After an error the disk may lack some that are still served.
    pub fn sync(&self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), |file| file.sync())
    }

    /// Leaves nothing in the file but the values that are held. Blocks.
    pub fn erase_freed(&self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), |file| file.erase_gaps())
    }

    /// Removes the file from the directory. It serves this process on, and no later one. Blocks.
    pub fn unlink(&self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), |file| file.unlink())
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
        let Some(file) = &self.file else { return Usage::default() };
        let disk_bytes = file.disk_bytes();
        Usage { disk_bytes, resident_bytes: file.upkeep.resident_bytes().min(disk_bytes) }
    }
}

fn collect_puts<'t>(txn: &'t mut Txn, values: &mut Vec<&'t mut Bytes>) {
    for op in txn.success.iter_mut().chain(&mut txn.failure) {
        match op {
            RequestOp::Put(request) => values.push(&mut request.value),
            RequestOp::Txn(nested) => collect_puts(nested, values),
            RequestOp::Range(_) | RequestOp::DeleteRange(_) => {}
        }
    }
}
