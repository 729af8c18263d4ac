//! Checked reads of the value file that bypass its mapping, for work that reads every value once.
//!
//! Through the mapping such work would fault in the neighbours of each value, and push the hot ones out.

use std::io;

use super::extents::{BLOCK, Place};
use super::file::{PIECE_BYTES, ValueFile};

/// A reader that reads ahead while values follow each other. The default has no file.
///
/// It may be asked only for values that were kept before it was made.
#[derive(Debug, Default)]
pub struct Reader<'f> {
    file: Option<&'f ValueFile>,
    buffer: Vec<u8>,
    /// The part of the file that is in the buffer.
    start: u64,
    length: usize,
}

impl<'f> Reader<'f> {
    pub(super) fn new(file: Option<&'f ValueFile>) -> Self {
        Self { file, ..Self::default() }
    }

    /// Appends `value` to `out`. Fails if it is in the file and does not match its checksum.
    pub fn append(&mut self, out: &mut Vec<u8>, value: &[u8]) -> io::Result<()> {
        let file = self.file.filter(|_| value.len() >= super::keep::SMALL_BYTES);
        match file.and_then(|file| Some((file, file.place_of(value)?))) {
            Some((file, place)) => out.extend_from_slice(self.read(file, place)?),
            None => out.extend_from_slice(value),
        }
        Ok(())
    }

    /// Checks the values at `places`, which is quickest in their order.
    pub(super) fn verify(&mut self, places: &[Place]) -> io::Result<()> {
        let Some(file) = self.file else { return Ok(()) };
        places.iter().try_for_each(|place| self.read(file, *place).map(drop))
    }

    fn read(&mut self, file: &ValueFile, place: Place) -> io::Result<&[u8]> {
        let (least, end) = (place.length as usize, self.start + self.length as u64);
        if place.offset < self.start || place.end() > end {
            let follows = (self.start..end + BLOCK).contains(&place.offset);
            let most = if follows { (2 * self.length).min(PIECE_BYTES).max(least) } else { least };
            if self.buffer.len() < most {
                self.buffer.resize(most, 0);
            }
            (self.start, self.length) = (place.offset, 0);
            self.length = file.read_at_least(least, &mut self.buffer[..most], place.offset)?;
        }
        let value = &self.buffer[(place.offset - self.start) as usize..][..least];
        if crc32c::crc32c(value) == place.checksum { Ok(value) } else { Err(file.damaged(place)) }
    }
}
