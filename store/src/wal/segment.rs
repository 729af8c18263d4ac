//! Segment files: names, lengths and headers.

use std::path::{Path, PathBuf};

use bytes::{Buf, BufMut};

/// Default size of the segments of a long log, which fills them quickly or is large beside them.
pub const SEGMENT_BYTES: usize = 16 << 20;

/// Size of the segments of a short log.
pub const SMALL_SEGMENT_BYTES: usize = 4 << 20;

/// Between those sizes, a segment is this fraction of the log.
const LOG_FRACTION: u64 = 8;

/// Bytes before the first record.
pub(super) const HEADER: usize = 64;

const MAGIC: &[u8; 7] = b"CORWAL\n";
const FORMAT: u8 = 1;
const CHECKED: usize = 24;

/// A segment header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) sequence: u64,
    /// Random, so that bytes of another segment never validate here.
    pub(super) salt: u64,
}

/// Errors of reading a segment header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BadHeader {
    /// Not written, or not by us.
    Absent,
    UnknownFormat(u8),
    Damaged,
}

impl Header {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut out = Vec::with_capacity(HEADER);
        out.put_slice(MAGIC);
        out.put_u8(FORMAT);
        out.put_u64_le(self.sequence);
        out.put_u64_le(self.salt);
        let checksum = crc32c::crc32c(&out);
        out.put_u32_le(checksum);
        out.resize(HEADER, 0);
        out
    }

    pub(super) fn decode(segment: &[u8]) -> Result<Self, BadHeader> {
        let header = segment.get(..HEADER).ok_or(BadHeader::Absent)?;
        if &header[..MAGIC.len()] != MAGIC {
            return Err(BadHeader::Absent);
        }
        let mut input = &header[MAGIC.len() + 1..];
        let found = Self { sequence: input.get_u64_le(), salt: input.get_u64_le() };
        // Checked first, to tell damage from another version: every format has this checksum.
        if input.get_u32_le() != crc32c::crc32c(&header[..CHECKED]) {
            return Err(BadHeader::Damaged);
        }
        match header[MAGIC.len()] {
            FORMAT => Ok(found),
            format => Err(BadHeader::UnknownFormat(format)),
        }
    }
}

/// The length of the next segment of a log that takes `log_bytes`, at most `largest`. Space is taken and
/// freed by the segment, so a small member needs small ones; and each costs syncs, so a busy one large ones.
pub(super) fn length(log_bytes: u64, largest: usize) -> usize {
    let fraction = usize::try_from(log_bytes / LOG_FRACTION).unwrap_or(usize::MAX);
    (fraction - fraction % (1 << 20)).max(SMALL_SEGMENT_BYTES).min(largest)
}

/// The file of segment `sequence`.
pub(super) fn path(dir: &Path, sequence: u64) -> PathBuf {
    dir.join(format!("{sequence:016x}.wal"))
}

/// The sequence in a file name, `None` for a file that is no segment.
pub(super) fn sequence_of(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?.strip_suffix(".wal")?;
    (name.len() == 16).then(|| u64::from_str_radix(name, 16).ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_grow_with_the_log_in_whole_mebibytes() {
        let cases = [(0, 4), (39, 4), (40, 5), (100, 12), (128, 16), (1 << 20, 16)];
        for (log, expected) in cases {
            assert_eq!(length(log << 20, SEGMENT_BYTES), expected << 20, "a log of {log} MiB");
        }
        assert_eq!(length(1 << 30, 4096), 4096);
    }
}
