//! The value file: writing, mapping, checking and clearing.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::file::{PRIVATE, optional};
use base::system::punch_hole;
use bytes::Bytes;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use super::extents::{BLOCK, Extents, Place, WINDOW};
use super::upkeep::Upkeep;
use super::window::Window;

/// Neighbours are written, and read, in pieces of up to this size.
pub(super) const PIECE_BYTES: usize = 128 << 10;

/// Places that are looked up while writes wait: some microseconds.
const LOOKUPS_PER_LOCK: usize = 128;

/// The open file. It lives as long as any of its values.
#[derive(Debug)]
pub(super) struct ValueFile {
    pub(super) path: PathBuf,
    file: File,
    /// No value may be dropped while this is held.
    layout: Mutex<Layout>,
    /// Held while gaps are cleared, so that an erasure skips none that is claimed.
    clearing: Mutex<()>,
    pub(super) upkeep: Upkeep,
}

#[derive(Debug)]
struct Layout {
    extents: Extents,
    windows: Vec<Window>,
}

impl Layout {
    fn place_of(&self, value: &[u8]) -> Option<Place> {
        let offset = self.windows.iter().zip(0..).find_map(|(window, number): (_, u64)| {
            Some(number * WINDOW + window.position(value.as_ptr())?)
        })?;
        self.extents.get(offset).filter(|place| place.length as usize == value.len())
    }
}

/// The owner of a value's `Bytes`.
struct Extent {
    file: Arc<ValueFile>,
    start: *const u8,
    offset: u64,
    length: u32,
}

// SAFETY: the pointer is only read, and `file` keeps its mapping.
unsafe impl Send for Extent {}

impl AsRef<[u8]> for Extent {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: the range is mapped and written. Until this owner is dropped, nothing changes it or
        // cuts it off: the allocator keeps this `ValueFile` away, and the file's lock any other.
        unsafe { std::slice::from_raw_parts(self.start, self.length as usize) }
    }
}

impl Drop for Extent {
    fn drop(&mut self) {
        self.file.free(|extents| extents.free(self.offset));
    }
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
    /// Opens or creates the file, of which `share` bytes may be resident.
    pub(super) fn open(path: &Path, share: u64) -> io::Result<Arc<Self>> {
        let file = Arc::new(Self {
            path: path.to_owned(),
            file: open_locked(path)?,
            layout: Mutex::new(Layout { extents: Extents::new(share / 4), windows: Vec::new() }),
            clearing: Mutex::default(),
            upkeep: Upkeep::new(share),
        });
        file.upkeep.start(Arc::downgrade(&file))?;
        Ok(file)
    }

    fn layout(&self) -> MutexGuard<'_, Layout> {
        self.layout.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes an owner for the place that `choose` takes.
    fn own(
        self: &Arc<Self>,
        choose: impl FnOnce(&mut Extents) -> io::Result<Place>,
    ) -> io::Result<Extent> {
        let mut layout = self.layout();
        let place = choose(&mut layout.extents)?;
        let number = (place.offset / WINDOW) as usize;
        while layout.windows.len() <= number {
            let mapped = Window::map(&self.file, layout.windows.len());
            let window = mapped.inspect_err(|_| layout.extents.free(place.offset))?;
            layout.windows.push(window);
        }
        self.upkeep.note_end(place.end());
        let start = layout.windows[number].address(place.offset);
        Ok(Extent { file: Arc::clone(self), start, offset: place.offset, length: place.length })
    }

    fn free(&self, change: impl FnOnce(&mut Extents)) {
        let mut layout = self.layout();
        let was_due = layout.extents.has_dead();
        change(&mut layout.extents);
        if !was_due && layout.extents.has_dead() {
            self.upkeep.note_dead();
        }
    }

    /// Writes values that are no longer than a window, and replaces them by their mapped bytes: all
    /// of them, or none.
    pub(super) fn write(self: &Arc<Self>, values: &mut [&mut Bytes]) -> io::Result<()> {
        let mut extents = Vec::with_capacity(values.len());
        for value in values.iter() {
            let (length, checksum) = (value.len() as u32, crc32c::crc32c(value));
            let full = || io::Error::from(io::ErrorKind::FileTooLarge);
            extents.push(self.own(|extents| extents.allocate(length, checksum).ok_or_else(full))?);
        }
        let total: usize = values.iter().map(|value| value.len()).sum();
        let (mut start, mut piece) = (0, Vec::with_capacity(total.min(PIECE_BYTES)));
        for (value, extent) in values.iter().zip(&extents) {
            if value.len() > PIECE_BYTES {
                self.file.write_all_at(value, extent.offset)?;
                continue;
            }
            let follows = extent.offset == start + piece.len() as u64;
            if !follows || piece.len() + value.len() > PIECE_BYTES {
                self.file.write_all_at(&piece, start)?;
                piece.clear();
                start = extent.offset;
            }
            piece.extend_from_slice(value);
        }
        self.file.write_all_at(&piece, start)?;
        if failpoint!(ValuesExchanged) {
            extents.reverse();
        }
        for (value, extent) in values.iter_mut().zip(extents) {
            **value = Bytes::from_owner(extent);
        }
        Ok(())
    }

    /// The bytes at `place`, which must not be read before they are verified.
    pub(super) fn adopt(self: &Arc<Self>, place: Place) -> io::Result<Bytes> {
        let choose = |extents: &mut Extents| match extents.adopt(place) {
            true => Ok(place),
            false => Err(self.damaged(place)),
        };
        self.own(choose).map(Bytes::from_owner)
    }

    /// The place of a whole value in this file. Does not read it.
    pub(super) fn place_of(&self, value: &[u8]) -> Option<Place> {
        self.layout().place_of(value)
    }

    /// The places of those of `values` that are whole values in this file, in order and once each.
    pub(super) fn places_of(&self, mut values: Vec<&[u8]>) -> Vec<Place> {
        // Neighbours share the nodes of the map, and a state names most values twice.
        values.sort_unstable_by_key(|value| (value.as_ptr(), value.len()));
        values.dedup_by_key(|value| (value.as_ptr(), value.len()));
        let mut places = Vec::with_capacity(values.len());
        for some in values.chunks(LOOKUPS_PER_LOCK) {
            let layout = self.layout();
            places.extend(some.iter().filter_map(|value| layout.place_of(value)));
        }
        // The windows are mapped in any order.
        places.sort_unstable();
        places
    }

    /// The places of all values that anybody holds, and of a gap that is being cleared, in order.
    pub(super) fn places(&self) -> Vec<Place> {
        self.layout().extents.places().collect()
    }

    /// Reads `least` bytes into `buffer`, and the rest of it if the file has that. Returns their number.
    pub(super) fn read_at_least(
        &self,
        least: usize,
        buffer: &mut [u8],
        offset: u64,
    ) -> io::Result<usize> {
        match self.file.read_at(buffer, offset) {
            Ok(read) if read >= least => Ok(read),
            _ => {
                let read = self.file.read_exact_at(&mut buffer[..least], offset);
                read.map(|()| least).map_err(self.failed("read"))
            }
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
        self.free(|extents| extents.note_dead(0..length));
        Ok(())
    }

    /// Cuts off the blocks after the last value. Returns the file's length.
    fn truncate(&self) -> io::Result<u64> {
        let layout = self.layout();
        let end = layout.extents.end().next_multiple_of(BLOCK);
        let length = self.file.metadata()?.len();
        if length > end {
            self.file.set_len(end)?;
        }
        self.upkeep.set_end(end);
        Ok(length.min(end))
    }

    /// Stalls all clearing until the guard is dropped, as a slow disk does.
    #[cfg(all(test, target_os = "linux"))]
    pub(super) fn stall_clearing(&self) -> std::sync::MutexGuard<'_, ()> {
        self.clearing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives free blocks back to the file system, if enough were freed. Where that has no holes, they
    /// wait for reuse.
    pub(super) fn give_back(&self) {
        if !self.layout().extents.has_dead() {
            return;
        }
        let _clearing = self.clearing.lock().unwrap_or_else(PoisonError::into_inner);
        let dead = self.layout().extents.take_dead();
        let punch = |gap| punch_hole(&self.file, gap);
        let punched = dead.into_iter().try_for_each(|range| self.clear(range, BLOCK, punch));
        if let Err(error) = self.truncate().and(punched) {
            tracing::debug!(%error, "free space stays in {}", self.path.display());
        }
        self.layout().extents.repack();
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
            let Some(gap) = self.layout().extents.claim(range.clone(), unit) else { return Ok(()) };
            let cleared = clear(gap.clone());
            self.layout().extents.unclaim(&gap);
            cleared?;
            range.start = gap.end;
        }
    }

    /// Removes the file's name, durably. The file serves on until its last value is dropped.
    pub(super) fn unlink(&self) -> io::Result<()> {
        if self.is_linked() {
            optional(std::fs::remove_file(&self.path))?;
            base::file::sync_directory(base::file::parent(&self.path))?;
        }
        Ok(())
    }

    pub(super) fn is_linked(&self) -> bool {
        self.file.metadata().is_ok_and(|about| about.nlink() > 0)
    }

    /// Bytes of the file's blocks.
    pub(super) fn disk_bytes(&self) -> u64 {
        self.file.metadata().map_or(0, |about| about.blocks() * 512)
    }

    /// Takes all pages out of the resident set, a window at a time so that writes go on.
    pub(super) fn release_pages(&self) -> io::Result<()> {
        let count = self.layout().windows.len();
        (0..count).try_for_each(|number| self.layout().windows[number].release())
    }
}
