//! The value file: writing, reading and clearing.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use base::file::PRIVATE;
use base::system::punch_hole;
use bytes::Bytes;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use super::cache::Cache;
use super::damage::Repairs;
use super::extents::{BLOCK, Extents};
use super::fingerprints::Key;
use super::slot::{Content, Place, Slot};
use super::upkeep::Upkeep;

/// Neighbours are written, and read, in pieces of up to this size.
pub(super) const PIECE_BYTES: usize = 128 << 10;

/// Places that are looked up while writes wait: some microseconds.
const LOOKUPS_PER_LOCK: usize = 128;

/// The scrub drops cached pages in windows of this size. They are large beside the kernel's readahead, which
/// would otherwise be dropped and read again, and a multiple of its folios, of which it drops only whole ones.
const WINDOW_BYTES: u64 = 32 << 20;

/// The windows that begin within `range`.
fn windows_entered(range: Range<u64>) -> Option<Range<u64>> {
    let start = range.start.next_multiple_of(WINDOW_BYTES);
    (start < range.end).then(|| start..range.end.next_multiple_of(WINDOW_BYTES))
}

/// The open file. It lives as long as any of its values.
#[derive(Debug)]
pub(super) struct ValueFile {
    pub(super) path: PathBuf,
    file: File,
    /// No value may be dropped while this is held.
    extents: Mutex<Extents<Weak<Slot>>>,
    /// Held while gaps are cleared, so that an erasure skips none that is claimed.
    clearing: Mutex<()>,
    pub(super) upkeep: Upkeep,
    pub(super) cache: Cache,
    pub(super) repairs: Repairs,
    /// The key of the fingerprints: that of the last process if they were taken over, or else a new one.
    pub(super) key: OnceLock<Key>,
}

/// Opens and locks `path`. Values of a member that ran earlier in this process may still point into
/// the file and keep its lock; it is then left to them, and replaced.
fn open_locked(path: &Path) -> io::Result<File> {
    let open = || {
        OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(PRIVATE)
            .open(path)
    };
    let mut file = open()?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Err(Errno::WOULDBLOCK) => {
            std::fs::remove_file(path)?;
            file = open()?;
            flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        }
        locked => locked?,
    }
    Ok(file)
}

impl ValueFile {
    /// Opens or creates the file, of which `share` bytes may be cached.
    pub(super) fn open(path: &Path, share: u64) -> io::Result<Arc<Self>> {
        let file = Self::over(open_locked(path)?, path, share)?;
        file.upkeep.start(Arc::downgrade(&file))?;
        Ok(file)
    }

    /// Without upkeep, so the values that are dropped stay in the file.
    pub(super) fn over(file: File, path: &Path, share: u64) -> io::Result<Arc<Self>> {
        Ok(Arc::new(Self {
            path: path.to_owned(),
            extents: Mutex::new(Extents::new(share / 4, file.metadata()?.blksize())),
            file,
            clearing: Mutex::default(),
            upkeep: Upkeep::default(),
            cache: Cache::new(share),
            repairs: Repairs::default(),
            key: OnceLock::new(),
        }))
    }

    pub(super) fn key(&self) -> &Key {
        self.key.get_or_init(Key::random)
    }

    fn extents(&self) -> MutexGuard<'_, Extents<Weak<Slot>>> {
        self.extents.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A place for `bytes`, which are still to be written. `None` if the file has its greatest length.
    pub(super) fn allocate(self: &Arc<Self>, bytes: &Bytes) -> Option<Arc<Slot>> {
        let (length, checksum) = (u32::try_from(bytes.len()).ok()?, crc32c::crc32c(bytes));
        let mut extents = self.extents();
        let (offset, owner) = extents.allocate(length.into())?;
        let slot =
            Slot::new(self, Place { offset, length, checksum }, Content::Unwritten(bytes.clone()));
        *owner = Arc::downgrade(&slot);
        drop(extents);
        slot.identify(bytes);
        Some(slot)
    }

    /// The value of an earlier process at `place`, if there can be one.
    pub(super) fn adopt(self: &Arc<Self>, place: Place) -> Option<Arc<Slot>> {
        let mut extents = self.extents();
        let owner = extents.adopt(place.offset..place.end())?;
        let slot = owner.upgrade().unwrap_or_else(|| Slot::new(self, place, Content::COLD));
        *owner = Arc::downgrade(&slot);
        drop(extents);
        (slot.place == place).then_some(slot)
    }

    pub(super) fn free(&self, place: Place) {
        let mut extents = self.extents();
        let was_due = extents.has_dead();
        extents.free(place.offset);
        if !was_due && extents.has_dead() {
            self.upkeep.wake();
        }
    }

    /// The values that anybody holds, in order from the offset `from`.
    pub(super) fn slots(&self, mut from: u64) -> impl Iterator<Item = Arc<Slot>> {
        let next = move || {
            let mut some = Vec::new();
            for (offset, owner) in self.extents().owners(from).take(LOOKUPS_PER_LOCK) {
                some.push(Weak::clone(owner));
                from = offset + 1;
            }
            (!some.is_empty()).then_some(some)
        };
        std::iter::from_fn(next).flatten().filter_map(|owner| owner.upgrade())
    }

    /// Writes values of `total` bytes to their places, neighbours together.
    pub(super) fn write(&self, values: &[(Arc<Slot>, Bytes)], total: usize) -> io::Result<()> {
        let (mut start, mut piece) = (0, Vec::with_capacity(total.min(PIECE_BYTES)));
        for (slot, value) in values {
            let offset = slot.place.offset;
            if value.len() > PIECE_BYTES {
                self.file.write_all_at(value, offset)?;
                continue;
            }
            if offset != start + piece.len() as u64 || piece.len() + value.len() > PIECE_BYTES {
                self.file.write_all_at(&piece, start)?;
                piece.clear();
                start = offset;
            }
            piece.extend_from_slice(value);
        }
        self.file.write_all_at(&piece, start)
    }

    /// Writes a value once more. Returns true if it can be read then.
    pub(super) fn rewrite(&self, place: Place, value: &[u8]) -> bool {
        self.file.write_all_at(value, place.offset).is_ok() && self.read(place).is_some()
    }

    /// The value at `place`, if it is whole. The copy is checked, since the file may change between two reads.
    pub(super) fn read(&self, place: Place) -> Option<Bytes> {
        let mut bytes = vec![0; place.length as usize];
        self.read_at_least(bytes.len(), &mut bytes, place.offset)?;
        place.matches(&bytes).then(|| bytes.into())
    }

    /// Reads `least` bytes into `buffer`, and the rest of it if the file has that. Returns their number.
    pub(super) fn read_at_least(
        &self,
        least: usize,
        buffer: &mut [u8],
        offset: u64,
    ) -> Option<usize> {
        match self.file.read_at(buffer, offset) {
            Ok(read) if read >= least || failpoint!(FailedWriteBackServed) => Some(read.max(least)),
            _ => self
                .file
                .read_exact_at(&mut buffer[..least], offset)
                .inspect_err(|error| tracing::debug!(%error, offset, "cannot read a value"))
                .ok()
                .map(|()| least),
        }
    }

    /// Makes a pass through the file reach the disk, before the step that reads `range`.
    pub(super) fn drop_cached(&self, range: Range<u64>) {
        if let Some(windows) = windows_entered(range) {
            base::system::drop_cached_range(&self.file, windows);
        }
    }

    pub(super) fn damaged(&self, place: Place) -> io::Error {
        let told = format!("{} is damaged at offset {}", self.path.display(), place.offset);
        io::Error::new(io::ErrorKind::InvalidData, told)
    }

    fn failed(&self, action: &'static str) -> impl FnOnce(io::Error) -> io::Error {
        move |error| {
            io::Error::new(
                error.kind(),
                format!("cannot {action} {}: {error}", self.path.display()),
            )
        }
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        self.file.sync_data().map_err(self.failed("sync"))
    }

    /// Frees everything in the file that was not adopted.
    pub(super) fn free_the_rest(&self) -> io::Result<()> {
        let length = self.truncate()?;
        self.extents().note_dead(0..length);
        self.upkeep.wake();
        Ok(())
    }

    /// Cuts off the blocks after the last value. Returns the file's length.
    fn truncate(&self) -> io::Result<u64> {
        let extents = self.extents();
        let end = extents.end().next_multiple_of(BLOCK);
        let length = self.file.metadata()?.len();
        if length > end {
            self.file.set_len(end)?;
        }

        Ok(length.min(end))
    }

    /// Gives free blocks back to the file system, if enough were freed. Where that has no holes, they
    /// wait for reuse.
    pub(super) fn give_back(&self) {
        if !self.extents().has_dead() {
            return;
        }
        let _clearing = self.clearing.lock().unwrap_or_else(PoisonError::into_inner);
        let dead = self.extents().take_dead();
        let punch = |gap| punch_hole(&self.file, gap);
        let punched = dead.into_iter().try_for_each(|range| self.clear(range, BLOCK, punch));
        if let Err(error) = self.truncate().and(punched) {
            tracing::debug!(%error, "free space stays in {}", self.path.display());
        }
        self.extents().repack();
    }

    /// Leaves nothing in the file but the values that are held, durably.
    pub(super) fn erase_gaps(&self) -> io::Result<()> {
        let _clearing = self.clearing.lock().unwrap_or_else(PoisonError::into_inner);
        let zero = |gap: Range<u64>| {
            let zeros =
                |_| self.file.write_all_at(&vec![0; (gap.end - gap.start) as usize], gap.start);
            punch_hole(&self.file, gap.clone()).or_else(zeros)
        };
        let cleared = self.truncate().and_then(|length| self.clear(0..length, 1, zero));
        cleared.map_err(self.failed("erase former values in"))?;
        self.sync()
    }

    /// Passes each gap in `range` to `clear`, in whole `unit`s, while values are written and freed.
    fn clear(
        &self,
        mut range: Range<u64>,
        unit: u64,
        clear: impl Fn(Range<u64>) -> io::Result<()>,
    ) -> io::Result<()> {
        loop {
            let Some(gap) = self.extents().claim(range.clone(), unit) else { return Ok(()) };
            let cleared = clear(gap.clone());
            self.extents().unclaim(&gap);
            cleared?;
            range.start = gap.end;
        }
    }

    pub(super) fn is_linked(&self) -> bool {
        self.file.metadata().is_ok_and(|about| about.nlink() > 0)
    }

    /// Bytes of the file's blocks.
    pub(super) fn disk_bytes(&self) -> u64 {
        self.file.metadata().map_or(0, |about| about.blocks() * 512)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_drops_each_window_once() {
        const WINDOW: u64 = WINDOW_BYTES;
        let steps = [0, 100, WINDOW, WINDOW + 1, WINDOW + 100, 3 * WINDOW + 1];
        let dropped: Vec<_> =
            steps.windows(2).filter_map(|step| windows_entered(step[0]..step[1])).collect();
        assert_eq!(dropped, [0..WINDOW, WINDOW..2 * WINDOW, 2 * WINDOW..4 * WINDOW]);
    }
}
