//! The end of the open segment, and the pages that a write there costs.

use std::io;

use crate::disk::DiskFile;

/// The smallest page of the supported systems.
const PAGE_BYTES: usize = 4096;

/// Zeros are written ahead for this many groups like the present one. The first write to reserved
/// space changes the file system's metadata, and the sync must wait for its journal; so this is done
/// for many groups at once.
const AHEAD_GROUPS: usize = 32;

/// Limit on the zeros ahead.
const AHEAD_BYTES: usize = 128 << 10;

/// Groups of this size get no zeros ahead, which would double their bytes to spare at most two commits of the journal.
const LARGE_GROUP_BYTES: usize = AHEAD_BYTES / 2;

/// Write position of the next record.
#[derive(Debug)]
pub(super) struct Position {
    pub(super) file: Box<dyn DiskFile>,
    pub(super) salt: u64,
    pub(super) offset: usize,
    pub(super) length: usize,
    /// End of the written part of the file, records or zeros.
    pub(super) written: usize,
}

impl Position {
    /// Writes a group at the offset, and zeros ahead if it reaches unwritten space.
    ///
    /// Linux caches the range of one large write or read as one unit, a folio, and a later write of a
    /// few bytes makes the whole unit dirty. So the zeros are written a page at a time.
    pub(super) fn write(&mut self, group: &[u8]) -> io::Result<()> {
        self.file.write_at(group, self.offset as u64)?;
        self.offset += group.len();
        if self.offset <= self.written {
            return Ok(());
        }
        self.written = self.offset;
        if group.len() >= LARGE_GROUP_BYTES {
            return Ok(());
        }
        let ahead = (AHEAD_GROUPS * group.len()).min(AHEAD_BYTES);
        let end = (self.offset + ahead).next_multiple_of(PAGE_BYTES).min(self.length);
        while self.written < end {
            let size = (PAGE_BYTES - self.written % PAGE_BYTES).min(end - self.written);
            self.file.write_at(&[0; PAGE_BYTES][..size], self.written as u64)?;
            self.written += size;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::sync::{Arc, Mutex};

    use super::*;

    #[derive(Clone, Debug, Default)]
    struct Writes(Arc<Mutex<Vec<Range<usize>>>>);

    impl DiskFile for Writes {
        fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
            let start = offset as usize;
            self.0.lock().expect("nobody panics").push(start..start + bytes.len());
            Ok(())
        }

        fn sync(&self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn zeros_are_written_by_the_page_and_follow_the_size_of_the_group() {
        const LENGTH: usize = 150_000;
        // The size of a group, and the end of the zeros after it.
        let cases = [
            (100, 4096),
            (700, 24_576),
            (8192, 139_264),
            (60_000, LENGTH),
            (LARGE_GROUP_BYTES, LARGE_GROUP_BYTES),
        ];
        for (size, end) in cases {
            let writes = Writes::default();
            let file = Box::new(writes.clone());
            let mut position = Position { file, salt: 0, offset: 0, length: LENGTH, written: 0 };
            position.write(&vec![1; size]).expect("it is written");
            assert_eq!((position.offset, position.written), (size, end));
            let writes = writes.0.lock().expect("nobody panics");
            assert!(writes.windows(2).all(|pair| pair[0].end == pair[1].start), "{writes:?}");
            let in_one_page =
                |zeros: &Range<usize>| zeros.start / PAGE_BYTES == (zeros.end - 1) / PAGE_BYTES;
            assert!(writes[1..].iter().all(in_one_page), "{writes:?}");
        }
    }
}
