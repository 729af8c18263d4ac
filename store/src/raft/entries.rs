//! The content of Raft's log, of which only the newest entries are in memory.
//!
//! ```text
//!   purged │ evicted: only in the WAL │ in memory, and in the WAL or on their way to it
//! ```
//!
//! An entry is evicted only once the WAL's index has it, so every entry can be read at any time. A
//! log without a WAL has an empty index and evicts nothing.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use openraft::EntryPayload;
use store_state::failpoint;

use super::types::*;
use crate::wal::{Index, Run};

/// Bytes that an entry takes in memory beside its command.
const ENTRY_OVERHEAD: usize = 128;

/// Entries that are not applied yet may take this many times the log's share. They are few unless
/// many large writes are under way, and each of them is about to be read.
const UNAPPLIED_SHARES: usize = 4;

/// Content of the log.
#[derive(Debug, Default)]
pub struct Log {
    /// The entries in memory: consecutive, up to the last one.
    pub entries: VecDeque<Entry>,
    /// Indexes of the entries before them.
    evicted: Range<u64>,
    /// Memory that `entries` take.
    bytes: usize,
    /// The log's share of the memory budget.
    share: usize,
    /// The memberships among all entries, with their indexes.
    memberships: Vec<(u64, Membership)>,
    pub index: Index,
    /// The state machine has taken the entries before this index.
    pub applied_before: u64,
    /// True if entries were sent to other members since the last vote. Otherwise nobody reads an
    /// applied entry again, and none is kept.
    pub replicates: bool,
    pub purged: Option<LogId>,
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
    /// True if `committed` has changed since it was last written to the WAL.
    pub committed_moved: bool,
}

/// The first entries of a range.
#[derive(Debug)]
pub enum Found {
    InMemory(Vec<Entry>),
    InWal(Vec<Run>),
}

impl Log {
    /// An empty log that may keep `share` bytes of entries in memory.
    pub fn within(share: usize) -> Self {
        Self { share, ..Self::default() }
    }

    /// A log whose entries are all `applied`, and only in the WAL. None of them is ever truncated, so
    /// only their last `membership` matters.
    pub fn in_wal(
        index: Index,
        applied: Range<u64>,
        membership: &StoredMembership,
        share: usize,
    ) -> Self {
        let at = membership.log_id().map(|id| id.index).filter(|at| applied.contains(at));
        let memberships = at.map(|at| (at, membership.membership().clone())).into_iter().collect();
        Self { index, evicted: applied, memberships, ..Self::within(share) }
    }

    /// Indexes of all entries. An empty log has the index of the next one as both ends.
    pub fn indexes(&self) -> Range<u64> {
        let in_memory = self.first_in_memory();
        let first = if self.evicted.is_empty() { in_memory } else { self.evicted.start };
        first..in_memory.saturating_add(self.entries.len() as u64)
    }

    fn first_in_memory(&self) -> u64 {
        match self.entries.front() {
            Some(first) => first.log_id.index,
            None if !self.evicted.is_empty() => self.evicted.end,
            None => self.purged.map_or(0, |purged| purged.index.saturating_add(1)),
        }
    }

    /// Number of entries in memory before `index`.
    fn position(&self, index: u64) -> usize {
        let before = index.saturating_sub(self.first_in_memory());
        usize::try_from(before).unwrap_or(usize::MAX).min(self.entries.len())
    }

    /// The id of the entry at `index`, if the log holds one.
    pub fn log_id(&self, index: u64) -> Option<LogId> {
        if self.evicted.contains(&index) {
            return self.index.log_id(index);
        }
        let entry = self.entries.get(self.position(index))?;
        Some(entry.log_id).filter(|found| found.index == index)
    }

    pub fn last(&self) -> Option<LogId> {
        self.indexes().next_back().and_then(|last| self.log_id(last)).or(self.purged)
    }

    /// True if a log with the entries `others` cannot have all committed entries of this one. The entry at the
    /// index `applied` is committed, even if a crash or a snapshot has left `committed` behind it.
    pub fn contradicts(&self, applied: u64, mut others: impl Iterator<Item = LogId>) -> bool {
        let known = [self.committed, self.purged, self.log_id(applied)];
        let Some(committed) = known.into_iter().flatten().max_by_key(|id| id.index) else {
            return false;
        };
        others.any(|other| {
            let at_its_index = self.log_id(other.index.min(committed.index));
            let own = [Some(committed), self.purged, at_its_index];
            own.iter().flatten().any(|own| !can_share_a_log(own, &other))
        })
    }

    /// The index of the first entry that is certainly not in a log with the entry `other`, if that is no later
    /// than `other`.
    pub fn first_conflict(&self, other: &LogId) -> Option<u64> {
        let held = self.indexes();
        let first = self.committed.map_or(0, |committed| committed.index + 1).max(held.start);
        (first..held.end.min(other.index.saturating_add(1)))
            .find(|index| self.log_id(*index).is_some_and(|own| !can_share_a_log(&own, other)))
    }

    pub fn last_membership(&self) -> Option<&Membership> {
        self.memberships.last().map(|(_, membership)| membership)
    }

    /// The membership in the unapplied entry at `index`, if it has one.
    pub fn membership_at(&self, index: u64) -> Option<&Membership> {
        let found = self.memberships.binary_search_by_key(&index, |(at, _)| *at).ok()?;
        Some(&self.memberships[found].1)
    }

    /// The first entries of `range` that the log holds, until they have `bytes`; at least one if there
    /// is any.
    pub fn find(&self, range: Range<u64>, bytes: usize) -> Found {
        let evicted = range.start.max(self.evicted.start)..range.end.min(self.evicted.end);
        if !evicted.is_empty() {
            return Found::InWal(self.index.runs(evicted, bytes));
        }
        let end = self.position(range.end);
        let start = self.position(range.start).min(end);
        let mut read = 0;
        let fits = |entry: &&Entry| {
            let room = read < bytes;
            read += command_bytes(entry);
            room
        };
        Found::InMemory(self.entries.range(start..end).take_while(fits).cloned().collect())
    }

    /// The log in pieces, oldest first: the last entry of each, and about its bytes. No piece has
    /// entries of two terms.
    fn pieces(&self) -> impl DoubleEndedIterator<Item = (LogId, usize)> {
        let in_memory = self.entries.iter().map(|entry| (entry.log_id, command_bytes(entry)));
        self.index.ends(&self.evicted).into_iter().chain(in_memory)
    }

    /// The last entry of each term, from the index `first` up to the entry `last`.
    pub fn ends_of_terms(&self, first: u64, last: LogId) -> Vec<LogId> {
        let before = self.pieces().map(|(end, _)| end);
        let mut ends: Vec<LogId> = Vec::new();
        for end in before.filter(|end| (first..last.index).contains(&end.index)).chain([last]) {
            ends.pop_if(|earlier| term_of(earlier) == term_of(&end));
            ends.push(end);
        }
        ends
    }

    /// Index up to which entries can be purged so that at most `count` entries and about `bytes`
    /// remain.
    pub fn surplus(&self, count: u64, bytes: usize) -> Option<u64> {
        let indexes = self.indexes();
        let by_count = indexes.end.checked_sub(count.saturating_add(1));
        let mut size = 0;
        let by_bytes = self.pieces().rev().find(|(_, piece)| {
            size += *piece;
            size > bytes
        });
        by_count.max(by_bytes.map(|(end, _)| end.index)).filter(|index| indexes.contains(index))
    }

    /// Appends one entry, replacing those at or after its index. An empty log may begin at any
    /// index, since a snapshot may have been installed before it.
    pub fn append(&mut self, entry: Entry) -> io::Result<()> {
        let (index, held) = (entry.log_id.index, self.indexes());
        let follows = held.is_empty() || (held.start..=held.end).contains(&index);
        if !follows {
            return Err(io::Error::other(format!("entry {index} follows entry {}", held.end - 1)));
        }
        self.truncate_after(index.checked_sub(1));
        if let EntryPayload::Membership(membership) = &entry.payload {
            self.memberships.push((index, membership.clone()));
        }
        self.bytes += weight(&entry);
        self.entries.push_back(entry);
        Ok(())
    }

    /// Drops entries after `last`.
    pub fn truncate_after(&mut self, last: Option<u64>) {
        let end = last.map_or(0, |last| last.saturating_add(1));
        let kept = self.position(end);
        self.bytes -= self.entries.drain(kept..).map(|entry| weight(&entry)).sum::<usize>();
        self.evicted.end = self.evicted.end.min(end);
        let kept = self.memberships.partition_point(|(index, _)| *index < end);
        self.memberships.truncate(kept);
    }

    /// Drops entries up to and including `upto`.
    pub fn purge(&mut self, upto: LogId) {
        let first = upto.index.saturating_add(1);
        let gone = self.position(first);
        self.bytes -= self.entries.drain(..gone).map(|entry| weight(&entry)).sum::<usize>();
        self.evicted.start = self.evicted.start.max(first);
        self.memberships.retain(|(index, _)| *index >= first);
        if self.purged.is_none_or(|purged| purged.index < upto.index) {
            self.purged = Some(upto);
        }
    }

    /// Evicts the entries that a running member need not keep.
    pub fn evict(&mut self) {
        self.evict_oldest(self.applied_before, if self.replicates { self.share } else { 0 });
        self.evict_oldest(u64::MAX, self.share.saturating_mul(UNAPPLIED_SHARES));
    }

    /// Evicts entries until the rest fits into the share, applied or not.
    pub fn evict_beyond_share(&mut self) {
        self.evict_oldest(u64::MAX, self.share);
    }

    /// Evicts entries before the index `before` until at most `bytes` remain in memory.
    fn evict_oldest(&mut self, before: u64, bytes: usize) {
        while self.bytes > bytes
            && let Some(oldest) = self.entries.front()
            && oldest.log_id.index < before
            // The term is compared too: the WAL may still have an entry that this one replaces.
            && (self.index.log_id(oldest.log_id.index) == Some(oldest.log_id)
                || failpoint!(EvictedBeforeWritten))
        {
            let index = oldest.log_id.index;
            self.bytes -= weight(oldest);
            self.entries.pop_front();
            let first = if self.evicted.is_empty() { index } else { self.evicted.start };
            self.evicted = first..index.saturating_add(1);
        }
    }
}

/// A log has one entry at each index, and its terms never fall.
fn can_share_a_log(first: &LogId, second: &LogId) -> bool {
    match first.index.cmp(&second.index) {
        Ordering::Less => term_of(first) <= term_of(second),
        Ordering::Equal => first == second,
        Ordering::Greater => term_of(first) >= term_of(second),
    }
}

/// Size of an entry's command in bytes.
pub(super) fn command_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(Proposal(command)) => command.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

fn weight(entry: &Entry) -> usize {
    command_bytes(entry) + ENTRY_OVERHEAD
}
