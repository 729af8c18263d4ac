//! Replay of log records into Raft's log.

use std::path::Path;

use super::index::Span;
use super::record::Record;
use super::recovery::WalError;
use super::segment;
use crate::raft::entries::Log;
use crate::raft::types::*;

/// State after the records read so far.
pub(super) struct Replay(Log);

impl Replay {
    /// Keeps the newest entries in memory, up to `memory_bytes`.
    pub(super) fn new(memory_bytes: usize) -> Self {
        Self(Log::within(memory_bytes))
    }

    pub(super) fn apply(&mut self, record: Record, at: Span) -> Result<(), String> {
        self.0.index.observe(&record, at);
        match record {
            Record::Entry(entry) => self.append(entry)?,
            Record::Vote(vote) => self.0.vote = Some(vote),
            Record::TruncateAfter(last) => self.0.truncate_after(last),
            Record::Purge(upto) => self.0.purge(upto),
            Record::Committed(log_id) => self.0.committed = Some(log_id),
            // Belong to the segments and are checked when those are read.
            Record::Follows(_) | Record::Seal => {}
        }
        Ok(())
    }

    /// Entries follow each other. The first may stand anywhere: what was before it may be purged
    /// by a record still to come.
    fn append(&mut self, entry: Entry) -> Result<(), String> {
        self.0.truncate_after(entry.log_id.index.checked_sub(1));
        self.0.append(entry).map_err(|error| error.to_string())?;
        self.0.evict_beyond_share();
        Ok(())
    }

    pub(super) fn finish(self, first_segment: &Path) -> Result<Log, WalError> {
        let Self(mut log) = self;
        if let Some(purged) = log.purged {
            log.purge(purged);
        }
        let next = log.purged.map_or(0, |purged| purged.index.saturating_add(1));
        let first = log.indexes().start;
        if first > next {
            return Err(WalError::Corrupt {
                path: first_segment.to_owned(),
                offset: segment::HEADER,
                reason: format!("entries {next} to {} are missing", first - 1),
            });
        }
        Ok(log)
    }
}
