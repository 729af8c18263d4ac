//! Checked reads that bypass the cache, for work that reads every value once.

use std::io;

use super::extents::BLOCK;
use super::file::PIECE_BYTES;
use super::slot::Slot;
use crate::types::Value;

/// A reader that reads ahead while values follow each other.
#[derive(Default)]
pub struct Reader {
    buffer: Vec<u8>,
    /// The part of the file that is in the buffer.
    start: u64,
    length: usize,
}

impl Reader {
    /// Appends `value` to `out`. Fails if it is damaged and cannot be repaired.
    pub fn append(&mut self, out: &mut Vec<u8>, value: &Value) -> io::Result<()> {
        let slot = value.handle::<Slot>().filter(|slot| slot.content().is_in_file());
        let in_memory = value.in_memory().map(|bytes| &bytes[..]);
        match in_memory.or_else(|| self.read(slot?)) {
            Some(bytes) => out.extend_from_slice(bytes),
            None => out.extend_from_slice(&value.read()?),
        }
        Ok(())
    }

    /// The bytes in the value's place, if they are whole.
    pub(super) fn read(&mut self, slot: &Slot) -> Option<&[u8]> {
        let place = slot.place;
        let (least, end) = (place.length as usize, self.start + self.length as u64);
        if self.start <= place.offset && place.end() <= end {
            let at = (place.offset - self.start) as usize;
            // Otherwise the value may be newer than the buffer.
            if place.matches(&self.buffer[at..at + least]) {
                return Some(&self.buffer[at..at + least]);
            }
        }
        let follows = (self.start..end + BLOCK).contains(&place.offset);
        let most = if follows { (2 * self.length).min(PIECE_BYTES).max(least) } else { least };
        if self.buffer.len() < most {
            self.buffer.resize(most, 0);
        }
        (self.start, self.length) = (place.offset, 0);
        self.length = slot.file.read_at_least(least, &mut self.buffer[..most], place.offset)?;
        Some(&self.buffer[..least]).filter(|bytes| place.matches(bytes))
    }
}
