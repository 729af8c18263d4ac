//! Ring buffer of recent changes of one resource.
//!
//! Watchers have no queue: each keeps a [`Cursor`] and copies from the ring when woken. A watcher
//! whose next change was dropped is [`Lagged`] and turns to the store's history, so it can neither
//! delay a write nor grow memory: a client that does not read holds one batch, of [`BATCH_CHANGES`]
//! and [`BATCH_BYTES`]. The bytes of all rings are bounded together, in `retention`.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::Change;

/// Maximum number of changes, which bounds the time that it takes to revert them for a list.
const MAX_CHANGES: usize = 8192;

/// Changes after which one loses its encoded events, which are copies of the store's bytes. Watchers that are
/// further behind encode them again, once for all.
const FRAMED_CHANGES: usize = 256;

/// Maximum number of changes that a watcher copies from the ring at once.
pub const BATCH_CHANGES: usize = 64;

/// Bytes of objects after which a batch ends. A larger object is a batch of its own.
pub const BATCH_BYTES: usize = 256 << 10;

/// Position of a watcher: sequence number of the next change to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    epoch: u64,
    next: u64,
    /// Last change to read.
    last: u64,
}

impl Cursor {
    /// Passes over the changes before and after these, which do not concern the watcher.
    pub fn narrow_to(&mut self, sequences: &RangeInclusive<u64>) {
        self.next = self.next.max(*sequences.start());
        self.last = *sequences.end();
    }

    /// Reads on at least up to this change.
    pub fn extend_to(&mut self, sequence: u64) {
        self.last = self.last.max(sequence);
    }
}

/// The ring no longer has the watcher's next change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lagged {
    /// The ring has every change after this revision.
    pub oldest: i64,
}

#[derive(Debug)]
pub(super) struct Ring {
    changes: VecDeque<Arc<Change>>,
    /// Sum of their weights.
    weight: usize,
    /// Sequence number of `changes[0]`.
    first: u64,
    /// Every change with a greater revision is in the ring.
    oldest: i64,
    /// Revision at which the cache was loaded. No watch begins before it, as upstream.
    loaded: i64,
    /// Counts resets; a cursor of another epoch is lagged.
    epoch: u64,
}

impl Ring {
    pub fn starting_at(revision: i64) -> Self {
        let (oldest, loaded) = (revision, revision);
        Self { changes: VecDeque::new(), weight: 0, first: 0, oldest, loaded, epoch: 0 }
    }

    /// Drops all changes, after the reflector loaded the cache at `revision`.
    pub fn reset(&mut self, revision: i64) {
        // A sequence number is never used twice.
        self.drop_while(|_| true);
        (self.oldest, self.loaded) = (revision, revision);
        self.epoch += 1;
    }

    /// Adds a change and returns its sequence number.
    pub fn push(&mut self, change: Arc<Change>) -> u64 {
        let sequence = self.end().next;
        self.weight += change.weight();
        self.changes.push_back(change);
        if let Some(passed) = self.changes.iter().nth_back(FRAMED_CHANGES) {
            passed.drop_frames();
        }
        sequence
    }

    /// Keeps to the maximum number of changes. Called between revisions.
    pub fn limit_length(&mut self) {
        self.drop_while(|ring| ring.changes.len() > MAX_CHANGES);
    }

    pub fn weight(&self) -> usize {
        self.weight
    }

    /// Drops the oldest revisions, each whole: watches resume at whole revisions.
    pub fn drop_while(&mut self, goes_on: impl Fn(&Self) -> bool) {
        while let Some(front) = self.changes.front().filter(|_| goes_on(self)) {
            self.oldest = front.revision;
            while self.changes.front().is_some_and(|change| change.revision == self.oldest) {
                if let Some(change) = self.changes.pop_front() {
                    change.release();
                    self.weight -= change.weight();
                    self.first += 1;
                }
            }
        }
    }

    /// Drops the changes up to `revision`. The newest `kept` of the ring lose only their events.
    pub fn age(&mut self, revision: i64, kept: usize) {
        let last = revision.min(self.revision_before(kept));
        self.drop_while(|ring| ring.changes.front().is_some_and(|front| front.revision <= last));
        let aged = self.changes.partition_point(|change| change.revision <= revision);
        self.changes.range(..aged).for_each(|change| change.drop_frames());
        self.changes.shrink_to_fit();
    }

    /// The position after the newest change.
    pub fn end(&self) -> Cursor {
        Cursor { epoch: self.epoch, next: self.first + self.changes.len() as u64, last: u64::MAX }
    }

    /// The position before the first change newer than `revision`. If that one is dropped, reading from
    /// the position tells so.
    pub fn after(&self, revision: i64) -> Result<Cursor, Lagged> {
        let overtaken = Cursor { epoch: self.epoch, next: 0, last: u64::MAX };
        Ok(self.rejoin(overtaken, revision)?.unwrap_or(overtaken))
    }

    /// The same for a watcher that had the cursor `overtaken`; `None` if that change is dropped.
    pub fn rejoin(&self, overtaken: Cursor, revision: i64) -> Result<Option<Cursor>, Lagged> {
        if overtaken.epoch != self.epoch || revision < self.loaded {
            return Err(Lagged { oldest: self.oldest });
        }
        let at = self.changes.partition_point(|change| change.revision <= revision);
        let cursor = Cursor { epoch: self.epoch, next: self.first + at as u64, last: u64::MAX };
        Ok((revision >= self.oldest).then_some(cursor))
    }

    /// One batch of changes from the cursor on, and the cursor after them. Empty at the end of either.
    pub fn read(&self, cursor: Cursor) -> Result<(Vec<Arc<Change>>, Cursor), Lagged> {
        let wanted = cursor.last.saturating_add(1).saturating_sub(cursor.next);
        if cursor.epoch != self.epoch || (cursor.next < self.first && wanted > 0) {
            return Err(Lagged { oldest: self.oldest });
        }
        let skip = cursor.next.saturating_sub(self.first) as usize;
        let mut bytes = 0;
        let fits = |change: &&Arc<Change>| {
            let is_first = bytes == 0;
            bytes += change.weight();
            is_first || bytes <= BATCH_BYTES
        };
        let rest = self.changes.range(skip.min(self.changes.len())..);
        let count = wanted.min(BATCH_CHANGES as u64) as usize;
        let batch: Vec<_> = rest.take(count).take_while(fits).cloned().collect();
        let next = Cursor { next: cursor.next + batch.len() as u64, ..cursor };
        Ok((batch, next))
    }

    /// The revision before the latest `count` changes, or the oldest one that can be restored.
    pub fn revision_before(&self, count: usize) -> i64 {
        let first = self.changes.len().checked_sub(count).and_then(|at| self.changes.get(at));
        first.map_or(self.oldest, |change| change.revision - 1)
    }

    /// Changes newer than `revision`, newest first; `None` if some were dropped.
    pub fn newer_than(&self, revision: i64) -> Option<impl Iterator<Item = &Arc<Change>>> {
        if revision < self.oldest {
            return None;
        }
        Some(self.changes.iter().rev().take_while(move |change| change.revision > revision))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::cache::Entry;

    fn change(revision: i64) -> Arc<Change> {
        Arc::new(Change::new(revision, Bytes::from_static(b"k"), None, None))
    }

    fn revisions(changes: &[Arc<Change>]) -> Vec<i64> {
        changes.iter().map(|change| change.revision).collect()
    }

    #[test]
    fn a_cursor_sees_each_change_once_and_in_order() {
        let mut ring = Ring::starting_at(10);
        let pushed: Vec<_> = [11, 11, 13, 15].into_iter().map(|at| ring.push(change(at))).collect();
        assert_eq!(pushed, [0, 1, 2, 3]);
        let (read, cursor) = ring.read(ring.after(11).unwrap()).unwrap();
        assert_eq!((revisions(&read), cursor), (vec![13, 15], ring.end()));
        assert_eq!(ring.read(cursor).unwrap().0.len(), 0);
        assert_eq!(ring.after(9), Err(Lagged { oldest: 10 }));
        assert_eq!(ring.after(10).unwrap(), Cursor { epoch: 0, next: 0, last: u64::MAX });
    }

    #[test]
    fn a_cursor_passes_over_what_does_not_concern_its_watcher() {
        let mut ring = Ring::starting_at(0);
        let mut cursor = ring.end();
        let last = (1..=2 * MAX_CHANGES as i64).map(|at| ring.push(change(at))).last().unwrap();
        let newest = 2 * MAX_CHANGES as i64;
        cursor.narrow_to(&(last - 2..=last - 2));
        let (batch, mut cursor) = ring.read(cursor).unwrap();
        assert_eq!(revisions(&batch), [newest - 2]);
        cursor.narrow_to(&(0..=0));
        assert!(ring.read(cursor).unwrap().0.is_empty());
        cursor.extend_to(last - 1);
        cursor.extend_to(0);
        assert_eq!(revisions(&ring.read(cursor).unwrap().0), [newest - 1]);
    }

    #[test]
    fn a_batch_is_bounded_in_number_and_bytes() {
        let mut ring = Ring::starting_at(0);
        let begin = ring.end();
        (1..=100).for_each(|revision| _ = ring.push(change(revision)));
        let (batch, cursor) = ring.read(begin).unwrap();
        assert_eq!(batch.len(), BATCH_CHANGES);
        assert_eq!(ring.read(cursor).unwrap().0.len(), 100 - BATCH_CHANGES);

        let row = resources::resource::builtin().remove(0);
        let padding = "x".repeat(BATCH_BYTES / 2);
        let head = format!(r#""apiVersion":"{}","kind":"{}""#, row.api_version(), row.kind);
        let value = format!(r#"{{{head},"metadata":{{"name":"a"}},"data":"{padding}"}}"#);
        let entry = Arc::new(Entry::read(&row, &value.into(), 0).unwrap());
        let begin = ring.end();
        for revision in [101, 102] {
            let both = (Some(entry.clone()), Some(entry.clone()));
            ring.push(Arc::new(Change::new(revision, Bytes::new(), both.0, both.1)));
        }
        let (batch, cursor) = ring.read(begin).unwrap();
        assert_eq!(revisions(&batch), [101]);
        assert_eq!(revisions(&ring.read(cursor).unwrap().0), [102]);
    }

    #[test]
    fn overtaken_and_reset_cursors_are_lagged() {
        let mut ring = Ring::starting_at(0);
        let cursor = ring.end();
        (1..=MAX_CHANGES as i64 + 5).for_each(|revision| _ = ring.push(change(revision)));
        ring.limit_length();
        assert_eq!(ring.read(cursor).unwrap_err(), Lagged { oldest: 5 });
        assert_eq!(ring.read(ring.after(4).unwrap()).unwrap_err(), Lagged { oldest: 5 });
        assert_eq!(ring.changes.len(), MAX_CHANGES);
        assert_eq!(ring.rejoin(cursor, 4), Ok(None));
        assert_eq!(ring.read(ring.rejoin(cursor, 5).unwrap().unwrap()).unwrap().0[0].revision, 6);
        let cursor = ring.end();
        ring.reset(99_999);
        assert_eq!(ring.rejoin(cursor, 99_999), Err(Lagged { oldest: 99_999 }));
        assert_eq!(ring.read(cursor).unwrap_err(), Lagged { oldest: 99_999 });
    }

    #[test]
    fn a_revision_leaves_the_window_whole() {
        let mut ring = Ring::starting_at(0);
        ring.push(change(1));
        (0..3).for_each(|_| _ = ring.push(change(2)));
        (3..=MAX_CHANGES as i64 - 1).for_each(|revision| _ = ring.push(change(revision)));
        ring.limit_length();
        assert_eq!(ring.oldest, 1);
        ring.push(change(90_000));
        ring.push(change(90_001));
        ring.limit_length();
        assert_eq!(ring.oldest, 2);
        assert_eq!(ring.changes.front().unwrap().revision, 3);
    }
}
