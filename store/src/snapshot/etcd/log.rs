//! The end of a stopped etcd's write-ahead log.
//!
//! etcd saves its database only every 100 ms. After a kill the last writes are in the log alone, so a reader of the
//! database would lose them.

use std::path::Path;

use prost::Message;

use super::DatabaseFile;
use super::messages::Member;
use crate::snapshot::SnapshotError;

const METADATA: i64 = 1;
const ENTRY: i64 = 2;
const STATE: i64 = 3;
/// The type of an entry that changes the members.
const CONFIGURATION_CHANGE: i32 = 1;
/// The bits of a frame's header that have its length. The others count its padding.
const LENGTH: u64 = (1 << 56) - 1;

#[derive(Message)]
struct Record {
    #[prost(int64, tag = "1")]
    kind: i64,
    #[prost(bytes = "vec", tag = "3")]
    data: Vec<u8>,
}

#[derive(Message)]
pub(super) struct Metadata {
    #[prost(uint64, tag = "1")]
    pub member_id: u64,
    #[prost(uint64, tag = "2")]
    pub cluster_id: u64,
}

#[derive(Message)]
struct Entry {
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(bytes = "vec", tag = "4")]
    data: Vec<u8>,
}

#[derive(Message)]
struct HardState {
    #[prost(uint64, tag = "1")]
    term: u64,
}

#[derive(Message)]
struct ConfigurationChange {
    /// The member, in JSON.
    #[prost(bytes = "vec", tag = "4")]
    context: Vec<u8>,
}

/// The content of the last segment, which begins with the metadata and the hard state.
#[derive(Default)]
pub(super) struct Tail {
    pub metadata: Option<Metadata>,
    /// True once a leader was elected. A new or restored log has term 1, and only additions of members.
    pub has_run: bool,
    /// The members that the segment adds.
    pub added: Vec<Member>,
    pub last_index: u64,
}

impl Tail {
    /// Empty if `directory` has no log.
    pub fn read(directory: &Path) -> Result<Self, SnapshotError> {
        let failed =
            |source| SnapshotError::Io { action: "read", path: directory.to_owned(), source };
        let names = base::file::list(directory)
            .map_err(failed)?
            .into_iter()
            .map(|name| directory.join(name));
        match names.filter(|path| path.extension().is_some_and(|ending| ending == "wal")).max() {
            Some(last) => Ok(Self::parse(&std::fs::read(last).map_err(failed)?)),
            None => Ok(Self::default()),
        }
    }

    /// Stops at zeros or at a torn frame, as etcd does.
    fn parse(mut log: &[u8]) -> Self {
        let mut tail = Self::default();
        while let Some((header, rest)) = log.split_first_chunk::<8>() {
            let length =
                usize::try_from(u64::from_le_bytes(*header) & LENGTH).unwrap_or(usize::MAX);
            let Some(Ok(record)) = rest.get(..length).filter(|_| length > 0).map(Record::decode)
            else {
                break;
            };
            tail.observe(&record);
            log = rest.get(length.next_multiple_of(8)..).unwrap_or_default();
        }
        tail
    }

    fn observe(&mut self, record: &Record) {
        let data = &record.data[..];
        if record.kind == METADATA {
            self.metadata = Metadata::decode(data).ok();
        } else if record.kind == STATE
            && let Ok(state) = HardState::decode(data)
        {
            self.has_run |= state.term > 1;
        } else if record.kind == ENTRY
            && let Ok(entry) = Entry::decode(data)
        {
            self.last_index = entry.index;
            if entry.kind != CONFIGURATION_CHANGE {
                self.has_run = true;
            } else if let Ok(change) = ConfigurationChange::decode(&entry.data[..]) {
                self.added.extend(serde_json::from_slice::<Member>(&change.context).ok());
            }
        }
    }
}

/// The number of entries that may have been acknowledged, and that the database of a member's directory lacks.
///
/// The log's commit index is no bound, since etcd acknowledges a write before it saves that index.
pub fn unsaved_entries(member: &Path) -> Result<u64, SnapshotError> {
    let Some(database) = DatabaseFile::open(&member.join("snap/db"))? else { return Ok(0) };
    Ok(Tail::read(&member.join("wal"))?.last_index.saturating_sub(database.saved_index()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_whole_entry_counts_also_beyond_the_commit_index() {
        let frame = |kind, index| {
            let mut record =
                Record { kind, data: Entry { index, ..Entry::default() }.encode_to_vec() }
                    .encode_to_vec();
            let header = (record.len() as u64 | (0x82 << 56)).to_le_bytes();
            record.resize(record.len().next_multiple_of(8), 0);
            [&header[..], &record].concat()
        };
        let log =
            [frame(ENTRY, 7), frame(STATE, 7), frame(ENTRY, 8), frame(ENTRY, 9)[..10].to_vec()]
                .concat();
        let tail = Tail::parse(&log);
        assert_eq!(tail.last_index, 8);
    }
}
