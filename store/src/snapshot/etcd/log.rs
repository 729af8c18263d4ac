//! The end of a stopped etcd's write-ahead log.
//!
//! etcd saves its database only every 100 ms. After a kill the last writes are in the log alone, so a reader of the
//! database would lose them.

use std::path::Path;

use prost::Message;

use super::DatabaseFile;
use crate::snapshot::SnapshotError;

const ENTRY: i64 = 2;
const STATE: i64 = 3;
/// The bits of a frame's header that have its length. The others count its padding.
const LENGTH: u64 = (1 << 56) - 1;

#[derive(Message)]
struct Record {
    #[prost(int64, tag = "1")]
    kind: i64,
    #[prost(bytes = "vec", tag = "3")]
    data: Vec<u8>,
}

/// An entry, or a hard state, whose third field is its commit index.
#[derive(Message)]
struct Indexed {
    #[prost(uint64, tag = "3")]
    index: u64,
}

/// The number of entries that may have been acknowledged, and that the database of a member's directory lacks.
pub fn unsaved_entries(member: &Path) -> Result<u64, SnapshotError> {
    let Some(database) = DatabaseFile::open(&member.join("snap/db"))? else { return Ok(0) };
    let (saved, members) = database.position()?;
    let directory = member.join("wal");
    let failed = |source| SnapshotError::Io { action: "read", path: directory.clone(), source };
    let names =
        base::file::list(&directory).map_err(failed)?.into_iter().map(|name| directory.join(name));
    let Some(last) =
        names.filter(|path| path.extension().is_some_and(|ending| ending == "wal")).max()
    else {
        return Ok(0);
    };
    // A member that is alone commits whatever it writes. One of several may have entries that no quorum has seen.
    let kind = if members > 1 { STATE } else { ENTRY };
    Ok(last_index(&std::fs::read(last).map_err(failed)?, kind).saturating_sub(saved))
}

/// Stops at zeros or at a torn frame, as etcd does.
fn last_index(mut log: &[u8], kind: i64) -> u64 {
    let mut last = 0;
    while let Some((header, rest)) = log.split_first_chunk::<8>() {
        let length = usize::try_from(u64::from_le_bytes(*header) & LENGTH).unwrap_or(usize::MAX);
        let Some(Ok(record)) = rest.get(..length).filter(|_| length > 0).map(Record::decode) else {
            break;
        };
        if record.kind == kind {
            last = Indexed::decode(&record.data[..]).map_or(last, |found| found.index);
        }
        log = rest.get(length.next_multiple_of(8)..).unwrap_or_default();
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_whole_frame_of_its_kind_counts() {
        let frame = |kind, index| {
            let mut record =
                Record { kind, data: Indexed { index }.encode_to_vec() }.encode_to_vec();
            let header = (record.len() as u64 | (0x82 << 56)).to_le_bytes();
            record.resize(record.len().next_multiple_of(8), 0);
            [&header[..], &record].concat()
        };
        let log =
            [frame(ENTRY, 7), frame(STATE, 7), frame(ENTRY, 8), frame(ENTRY, 9)[..10].to_vec()]
                .concat();
        assert_eq!((last_index(&log, ENTRY), last_index(&log, STATE)), (8, 7));
    }
}
