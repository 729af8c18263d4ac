//! The decision when a snapshot is due.
//!
//! A snapshot writes the whole state in order to free the last snapshot and the log since. It is taken
//! when those are twice its size. So snapshots never write more than the log does, however large the
//! state is, and a state that only grows gets none: its log is no larger than a snapshot would be.

/// No snapshot is due before this many entries, or [`MIN_BYTES`], were applied since the last one.
const MIN_ENTRIES: u64 = 20_000;
const MIN_BYTES: u64 = 32 << 20;

/// Bytes of an entry in the WAL beside its command.
const RECORD_OVERHEAD: u64 = 40;

/// The last snapshot and the log after it, which the next snapshot replaces.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backlog {
    snapshot_bytes: u64,
    entries: u64,
    log_bytes: u64,
}

impl Backlog {
    /// The backlog right after a snapshot of this size.
    pub(super) fn after(snapshot_bytes: u64) -> Self {
        Self { snapshot_bytes, ..Self::default() }
    }

    /// The backlog of a start from a checkpoint, which covers entries that no snapshot does.
    pub(super) fn found(snapshot_bytes: u64, entries: u64, log_bytes: u64) -> Self {
        Self { snapshot_bytes, entries, log_bytes }
    }

    /// Counts an applied entry.
    pub(super) fn add(&mut self, command_bytes: usize) {
        self.entries += 1;
        self.log_bytes += command_bytes as u64 + RECORD_OVERHEAD;
    }

    /// True if a snapshot that writes `cost` bytes is due. `count` is `--snapshot-count`, if set.
    pub(super) fn is_due(&self, cost: u64, count: Option<u64>) -> bool {
        let many = count.is_none() && self.entries >= MIN_ENTRIES;
        let halves = self.snapshot_bytes + self.log_bytes >= 2 * cost;
        count.is_some_and(|count| self.entries >= count)
            || (halves && (many || self.log_bytes >= MIN_BYTES))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_is_due_when_it_halves_the_files_or_the_count_is_reached() {
        const MIB: u64 = 1 << 20;
        let cases = [
            // last snapshot, entries, log, state, --snapshot-count
            ("a short log", 1, 19_999, 31, 1, None, false),
            ("many entries", 1, 20_000, 14, 1, None, true),
            ("many bytes", 1, 32, 32, 1, None, true),
            ("history that only grows", 0, 113, 113, 113, None, false),
            ("the same history, compacted", 0, 114, 113, 1, None, true),
            ("an idle cluster with much data", 1500, 1_000_000, 700, 1500, None, false),
            ("a log as large as the data", 1500, 2_200_000, 1500, 1500, None, true),
            ("the count", 1500, 100, 1, 1500, Some(100), true),
            ("below the count", 1, 30_000, 20, 1, Some(100_000), false),
            ("many bytes below the count", 1, 32, 32, 1, Some(100_000), true),
        ];
        for (name, snapshot, entries, log, state, count, expected) in cases {
            let backlog = Backlog { snapshot_bytes: snapshot * MIB, entries, log_bytes: log * MIB };
            assert_eq!(backlog.is_due(state * MIB, count), expected, "{name}");
        }
    }
}
