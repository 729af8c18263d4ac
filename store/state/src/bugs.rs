//! Deliberate bugs, each of which the simulation must find.

use std::cell::Cell;

/// The bugs that can be enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// The log reports records as durable before it has written them.
    AcknowledgeBeforeSync,
    /// A leader that restarts continues to lead in its old term.
    LeaderRestored,
    /// Unsynced data of an earlier process is taken for durable.
    CacheBelieved,
    /// Log segments are removed without syncing the directory after each.
    SegmentsRemovedTogether,
    /// A vote is granted without being persisted.
    VoteNotWritten,
    /// The log is purged up to a snapshot that is not synced.
    SnapshotNotSynced,
    /// A snapshot's name is not synced before the log is purged.
    SnapshotNameNotSynced,
    /// Checksums of log records are not verified.
    TornRecordBelieved,
    /// Two entries of one batch are applied in the wrong order.
    ApplyOutOfOrder,
    /// A watcher that catches up while the store is compacted misses events.
    EventsLostToCompaction,
    /// A resumed watcher starts one revision late.
    ResumeOneLate,
    /// A watch is told of progress before its start revision.
    ProgressBeforeStart,
    /// A leader answers reads without confirming its leadership.
    StaleLeaderRead,
    /// A follower answers a linearizable read from its applied state.
    StaleFollowerRead,
    /// A member does not wait until it has applied the read index.
    ReadIndexNotAwaited,
    /// Members that do not lead revoke leases by their own clock.
    FollowerExpiresLeases,
    /// A forwarded proposal of unknown outcome is proposed again.
    ProposedTwice,
    /// An installed snapshot lacks the leases.
    SnapshotWithoutLeases,
    /// A compaction frees live values.
    CompactionTooEager,
    /// Applying a put depends on the member's own random numbers.
    ApplyByChance,
    /// An entry leaves memory before the write-ahead log has it.
    EvictedBeforeWritten,
    /// Values that are stored with one write get each other's places in the file.
    ValuesExchanged,
    /// The checksum of a value is not verified when it is read.
    RotServed,
    /// A value that never reached the disk is served as zeros.
    FailedWriteBackServed,
    /// A snapshot that is finished after a newer one was installed becomes the current one.
    OlderSnapshotWins,
    /// An append has a fixed time from when it is queued, and probes carry all their entries.
    SlowLinkTimesOut,
    /// A member that has lost its disk takes its former id, and votes.
    BlankMemberVotes,
    /// Members do not compare their data directories, so one of another history is let in.
    OldDirectoryAccepted,
    /// A member follows a leader that contradicts its committed entries.
    ContradictionIgnored,
    /// A lone member does not heed a leader of its cluster.
    LoneMemberGoesOn,
    /// A member that was replaced stays out, like one that was removed.
    ReplacedMemberStaysOut,
}

impl Bug {
    pub const ALL: [Self; 31] = [
        Self::AcknowledgeBeforeSync,
        Self::LeaderRestored,
        Self::CacheBelieved,
        Self::SegmentsRemovedTogether,
        Self::VoteNotWritten,
        Self::SnapshotNotSynced,
        Self::SnapshotNameNotSynced,
        Self::TornRecordBelieved,
        Self::ApplyOutOfOrder,
        Self::EventsLostToCompaction,
        Self::ResumeOneLate,
        Self::ProgressBeforeStart,
        Self::StaleLeaderRead,
        Self::StaleFollowerRead,
        Self::ReadIndexNotAwaited,
        Self::FollowerExpiresLeases,
        Self::ProposedTwice,
        Self::SnapshotWithoutLeases,
        Self::CompactionTooEager,
        Self::ApplyByChance,
        Self::EvictedBeforeWritten,
        Self::ValuesExchanged,
        Self::RotServed,
        Self::FailedWriteBackServed,
        Self::OlderSnapshotWins,
        Self::SlowLinkTimesOut,
        Self::BlankMemberVotes,
        Self::OldDirectoryAccepted,
        Self::ContradictionIgnored,
        Self::LoneMemberGoesOn,
        Self::ReplacedMemberStaysOut,
    ];
}

thread_local! {
    static ENABLED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Enables the bug for every member of this thread.
pub fn enable(bug: Bug) {
    ENABLED.set(Some(bug));
}

pub fn is_enabled(bug: Bug) -> bool {
    ENABLED.get() == Some(bug)
}
