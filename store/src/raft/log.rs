//! The Raft log as openraft uses it: the [entries](super::entries), and the WAL behind them where there
//! is one.
//!
//! Ordering: entries are readable when `append` returns and durable when its callback fires. Votes,
//! truncations and purges pass through the same queue to the WAL as entries do, so the disk sees
//! one ordered stream. The commit pointer is advisory and rides along with the next append.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds, RangeInclusive};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt, TryStreamExt};
use openraft::storage::{LogState, RaftLogReader, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};
use store_state::failpoint;
use tokio::sync::{Notify, watch};

use super::entries::{Found, Log};
use super::types::*;
use crate::disk::lacks_resources;
use crate::wal::{Done, FlushedCallback, Record, Run, Wal, WalError};
use crate::work;

/// Bytes of commands that are read at once to be sent or applied, as in etcd's largest message; at
/// least one entry is always read.
pub const READ_BYTES: usize = 1 << 20;

/// The beginning of the error when entries that have left memory cannot be read.
pub const UNREADABLE: &str = "cannot read entries back";

/// Pause before replication looks again for an entry that the log lacks.
const ABSENT_PAUSE: Duration = Duration::from_millis(10);

/// Pause before replication tries again to read an entry that it could not.
const UNREADABLE_PAUSE: Duration = Duration::from_secs(1);

/// No command is empty.
const PLACEHOLDER: Payload = EntryPayload::Normal(Proposal(Bytes::new()));

/// True if `entry` has only the id of an entry, whose content is in the log.
pub fn is_placeholder(entry: &Entry) -> bool {
    entry.payload == PLACEHOLDER
}

/// An applied entry that replication cannot read.
#[derive(Clone, Debug, Default)]
pub struct DamagedEntry {
    pub index: u64,
    pub reason: String,
}

/// One step of a scan through the log.
pub struct Scanned {
    pub entries: io::Result<Vec<Entry>>,
    /// The index after the entries, even if they are damaged.
    pub after: u64,
}

/// Signals between replication and the task that replaces damaged entries by a snapshot.
#[derive(Debug, Default)]
pub struct Replacement {
    /// The entry at which replication waits.
    pub wanted: watch::Sender<DamagedEntry>,
    /// Ends all streams of appends, since openraft purges no entry that one may send.
    pub interruption: Notify,
    /// Notified when a read has got past a damaged record, which a start would still refuse.
    pub bypassed: Notify,
}

/// The log of one member. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct LogStore {
    shared: Arc<Mutex<Log>>,
    /// `None` keeps the log in memory only.
    wal: Option<Wal>,
    pub replacement: Arc<Replacement>,
}

impl LogStore {
    /// A log recovered from a WAL, which stores the next records.
    pub fn recovered(log: Log, wal: Wal) -> Self {
        Self { shared: Arc::new(Mutex::new(log)), wal: Some(wal), replacement: Arc::default() }
    }

    /// Index of the last entry that the log no longer holds.
    pub fn purged_index(&self) -> Option<u64> {
        self.lock().purged.as_ref().map(|purged| purged.index)
    }

    /// Index up to which entries can be purged so that at most `count` entries and `bytes` remain.
    pub fn surplus(&self, count: u64, bytes: usize) -> Option<u64> {
        self.lock().surplus(count, bytes)
    }

    /// About the bytes that the entries of `range` take in the WAL.
    pub fn bytes_on_disk(&self, range: &Range<u64>) -> u64 {
        self.lock().index.ends(range).iter().map(|(_, bytes)| *bytes as u64).sum()
    }

    /// The entries from `index` on, as far as they can be read.
    #[cfg(feature = "simulation")]
    pub fn entries_since(&self, mut index: u64) -> Vec<Entry> {
        let mut entries = Vec::new();
        loop {
            let found = self.lock().find(index..u64::MAX, usize::MAX);
            let some = match found {
                Found::InMemory(some) => some,
                Found::InWal(runs) => self.read_wal(&runs).unwrap_or_default(),
            };
            let Some(last) = some.last() else { return entries };
            index = last.log_id.index + 1;
            entries.extend(some);
        }
    }

    /// The next entries at or after index `from`. Those that the WAL has are read from it.
    /// `None` at the end. Blocks.
    pub fn scan(&self, from: u64) -> Option<Scanned> {
        let log = self.lock();
        let range = from.max(log.indexes().start)..log.indexes().end;
        let runs = log.index.runs(range.clone(), 1);
        let Some(run) = runs.last() else {
            let Found::InMemory(entries) = log.find(range, READ_BYTES) else { return None };
            return after(&entries).map(|after| Scanned { entries: Ok(entries), after });
        };
        drop(log);
        let read = self.wal.as_ref()?.read(&runs).map_err(|error| match error {
            WalError::Io { source, .. } if lacks_resources(&source) => source,
            error => io::Error::new(io::ErrorKind::InvalidData, error),
        });
        Some(Scanned { entries: read, after: run.after() })
    }

    /// The entries of a damaged `range` that are whole in memory or in the WAL, in any order. Blocks.
    pub fn salvage(&self, range: Range<u64>) -> Vec<Entry> {
        let log = self.lock();
        let runs = log.index.runs(range.start.max(log.indexes().start)..range.end, usize::MAX);
        let mut entries: Vec<_> = log
            .entries
            .iter()
            .filter(|entry| range.contains(&entry.log_id.index))
            .cloned()
            .collect();
        drop(log);
        if let Some(wal) = &self.wal {
            entries.extend(runs.iter().flat_map(|run| wal.salvage(run)));
        }
        entries
    }

    /// False if the log certainly never contained an entry with this id.
    pub fn may_have_held(&self, log_id: &LogId) -> bool {
        let log = self.lock();
        match log.log_id(log_id.index) {
            Some(held) => held == *log_id,
            None => log.purged.as_ref().is_some_and(|purged| log_id <= purged),
        }
    }

    /// The entry with this id, if the log holds it and can read it. Blocks for one read of the WAL.
    pub fn entry(&self, log_id: &LogId) -> Option<Entry> {
        let log = self.lock();
        log.log_id(log_id.index).filter(|held| held == log_id)?;
        let found = log.find(log_id.index..log_id.index + 1, 1);
        drop(log);
        let entries = match found {
            Found::InMemory(entries) => entries,
            Found::InWal(runs) => self.wal.as_ref()?.read(&runs).ok()?,
        };
        entries.into_iter().find(|entry| entry.log_id == *log_id)
    }

    /// True if the leader of `vote` has another history than this log, whose entries are `applied` up to that index.
    /// The leader's log has the entries `others`, of which those up to `committed` are committed.
    pub fn contradicts(
        &self,
        applied: u64,
        vote: &Vote,
        committed: Option<LogId>,
        others: impl Iterator<Item = LogId>,
    ) -> bool {
        let log = self.lock();
        let term = vote.leader_id.term;
        let has_other_leader = log.vote.is_some_and(|own| {
            own.leader_id.term == term
                && own.leader_id.voted_for != vote.leader_id.voted_for
                // A leader's vote is no longer committed after its restart.
                && (own.committed || log.last().is_some_and(|last| term_of(&last) == term))
        });
        // Later leaders may have replaced what a former one has not committed.
        let is_former = log.vote.is_some_and(|own| own.leader_id.term > term);
        let binding = others.filter(|other| !is_former || Some(*other) <= committed);
        has_other_leader || log.contradicts(applied, binding.chain(committed))
    }

    /// See [`Log::first_conflict`].
    pub fn first_conflict(&self, other: &LogId) -> Option<u64> {
        self.lock().first_conflict(other)
    }

    pub fn last(&self) -> Option<LogId> {
        self.lock().last()
    }

    /// Returns once all that was appended before is durable.
    pub async fn sync(&self) -> io::Result<()> {
        let committed = self.lock().committed;
        match committed {
            Some(committed) => self.write(Record::Committed(committed)).await,
            None => Ok(()),
        }
    }

    pub fn vote(&self) -> Option<Vote> {
        self.lock().vote
    }

    /// The last entry's id, and the last membership among the entries.
    pub fn last_membership(&self) -> (Option<LogId>, Option<Membership>) {
        let log = self.lock();
        (log.last(), log.last_membership().cloned())
    }

    /// The committed entries from `index` on, for the state machine; none if the log begins later.
    pub fn committed_from(&self, index: u64) -> BoxStream<'static, io::Result<Entry>> {
        let mut log = self.lock();
        let committed = log.committed.filter(|_| log.indexes().start <= index);
        log.applied_before = index;
        self.to_apply(index..committed.map_or(0, |last| last.index.saturating_add(1)))
    }

    /// The entries of `range`, read as they are taken. Those that were taken may leave memory.
    pub fn to_apply(&self, range: Range<u64>) -> BoxStream<'static, io::Result<Entry>> {
        let chunks =
            futures::stream::try_unfold((self.clone(), range), |(log, range)| async move {
                if range.is_empty() {
                    return io::Result::Ok(None);
                }
                let entries = log.read_some(range.clone()).await?;
                let Some(next) = after(&entries) else { return Ok(None) };
                log.note_applied(next);
                let entries = futures::stream::iter(entries.into_iter().map(io::Result::Ok));
                Ok(Some((entries, (log, next..range.end))))
            });
        chunks.try_flatten().boxed()
    }

    pub fn note_applied(&self, before: u64) {
        let mut log = self.lock();
        log.applied_before = before;
        log.evict();
    }

    /// The first entries of `range` that the log holds, up to about [`READ_BYTES`].
    async fn read_some(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        let first = range.start;
        let found = self.lock().find(range, READ_BYTES);
        let runs = match found {
            Found::InMemory(entries) => return Ok(entries),
            Found::InWal(runs) => runs,
        };
        let log = self.clone();
        match work::blocking_io(move || log.read_wal(&runs)).await {
            // The segment was removed meanwhile, under a former leader that was still sending.
            Err(_) if self.purged_index() >= Some(first) => Ok(Vec::new()),
            read => read,
        }
    }

    fn read_wal(&self, runs: &[Run]) -> io::Result<Vec<Entry>> {
        let reason = match self.wal.as_ref().filter(|_| !runs.is_empty()).map(|wal| wal.read(runs))
        {
            Some(Ok(entries)) => return Ok(entries),
            Some(Err(WalError::Io { source, .. })) if lacks_resources(&source) => {
                return Err(source);
            }
            Some(Err(error)) => {
                let whole = self.before_damage(&runs[0]);
                if !whole.is_empty() {
                    self.replacement.bypassed.notify_one();
                    return Ok(whole);
                }
                error.to_string()
            }
            None => "they are not in the write-ahead log".to_owned(),
        };
        Err(io::Error::other(format!("{UNREADABLE}: {reason}")))
    }

    /// The first entries of `run`, as far as they are whole.
    fn before_damage(&self, run: &Run) -> Vec<Entry> {
        let mut wanted = run.log_ids().peekable();
        let found = self.wal.iter().flat_map(|wal| wal.salvage(run));
        found.filter(|entry| wanted.next_if_eq(&entry.log_id).is_some()).collect()
    }

    /// Appends an entry before Raft starts; durable when this returns.
    pub async fn append_durably(&self, entry: Entry) -> io::Result<()> {
        self.lock().append(entry.clone())?;
        self.write(Record::Entry(entry)).await
    }

    async fn write(&self, record: Record) -> io::Result<()> {
        match &self.wal {
            Some(wal) => wal.write(vec![record]).await,
            None => Ok(()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Log> {
        self.shared.lock().expect("no code panics while it holds the log")
    }
}

/// The index after the last of `entries`.
fn after(entries: &[Entry]) -> Option<u64> {
    entries.last().map(|last| last.log_id.index + 1)
}

fn half_open(range: &impl RangeBounds<u64>) -> Range<u64> {
    let from = match range.start_bound() {
        Bound::Included(index) => *index,
        Bound::Excluded(index) => index + 1,
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(index) => index + 1,
        Bound::Excluded(index) => *index,
        Bound::Unbounded => u64::MAX,
    };
    from..to
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let mut range = half_open(&range);
        let mut entries = Vec::new();
        loop {
            let some = self.read_some(range.clone()).await?;
            let Some(next) = after(&some) else { return Ok(entries) };
            range.start = next;
            entries.extend(some);
        }
    }

    /// Only the state machine's worker reads this way. It collects the whole range, however large, so it gets
    /// [placeholders](is_placeholder), and the state machine reads each entry when it applies it.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let log = self.lock();
        let (wanted, held) = (half_open(&range), log.indexes());
        let indexes = wanted.start.max(held.start)..wanted.end.min(held.end);
        let placeholder = |log_id: LogId| {
            // openraft answers a change of members with the entry's membership.
            let membership = log.membership_at(log_id.index).cloned();
            Ok(Entry { log_id, payload: membership.map_or(PLACEHOLDER, EntryPayload::Membership) })
        };
        let entries: Vec<_> = indexes.filter_map(|at| log.log_id(at)).map(placeholder).collect();
        futures::stream::iter(entries)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.vote())
    }

    /// Only replication reads this way. A former leader's may ask for entries that were truncated or
    /// purged. openraft forbids an empty result and stops after an error, so such a read waits until
    /// openraft cancels it. So does one of a damaged entry that a snapshot can replace.
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        self.lock().replicates = true;
        loop {
            let entries = match self.read_some(start..end).await {
                Err(error) if lacks_resources(&error) || start < self.lock().applied_before => {
                    if !lacks_resources(&error) {
                        let damaged = DamagedEntry { index: start, reason: error.to_string() };
                        self.replacement.wanted.send_replace(damaged);
                    }
                    tokio::time::sleep(UNREADABLE_PAUSE).await;
                    continue;
                }
                read => read?,
            };
            if start >= end || entries.first().is_some_and(|first| first.log_id.index == start) {
                return Ok(entries);
            }
            tokio::time::sleep(ABSENT_PAUSE).await;
        }
    }

    async fn get_key_log_ids(
        &mut self,
        range: RangeInclusive<LogId>,
    ) -> Result<Vec<LogId>, io::Error> {
        Ok(self.lock().ends_of_terms(range.start().index, *range.end()))
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let log = self.lock();
        Ok(LogState { last_purged_log_id: log.purged, last_log_id: log.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        {
            let mut log = self.lock();
            log.vote = Some(*vote);
            log.replicates = false;
        }
        if failpoint!(VoteNotWritten) {
            return Ok(());
        }
        self.write(Record::Vote(*vote)).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let mut log = self.lock();
        log.committed = committed;
        log.committed_moved = true;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: Flushed) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut records = Vec::new();
        {
            let mut log = self.lock();
            if self.wal.is_some() && std::mem::take(&mut log.committed_moved) {
                records.extend(log.committed.map(Record::Committed));
            }
            for entry in entries {
                if self.wal.is_some() {
                    records.push(Record::Entry(entry.clone()));
                }
                log.append(entry)?;
            }
            log.evict();
        }
        match &self.wal {
            Some(wal) => wal.submit(records, Done::Flushed(FlushedCallback(callback))).await,
            None => callback.io_completed(Ok(())),
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let last = last_log_id.map(|last| last.index);
        self.lock().truncate_after(last);
        self.write(Record::TruncateAfter(last)).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        self.lock().purge(log_id);
        self.write(Record::Purge(log_id)).await
    }
}
