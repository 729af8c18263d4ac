//! Ring buffer of recent changes of one resource.
//!
//! Watchers have no queue: each keeps a [`Cursor`] and copies from the ring when woken. A watcher
//! whose next change was dropped is [`Lagged`] and ends, so it can neither delay a write nor grow
//! memory: a client that does not read holds one batch, of [`BATCH_CHANGES`] and [`BATCH_BYTES`].

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::Change;

/// Maximum number of changes: at some hundred a second by kubelets and controllers, this lasts well
/// over the time that a client needs to reconnect.
const MAX_CHANGES: usize = 8192;

/// Maximum bytes of objects that the ring keeps in memory.
const MAX_BYTES: usize = 16 << 20;

/// Minimum number of changes, even above `MAX_BYTES`, for resources with large objects.
const MIN_CHANGES: usize = 128;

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
    bytes: usize,
    /// Sequence number of `changes[0]`.
    first: u64,
    /// Every change with a greater revision is in the ring.
    oldest: i64,
    /// Counts resets; a cursor of another epoch is lagged.
    epoch: u64,
}

impl Ring {
    pub fn starting_at(revision: i64) -> Self {
        Self { changes: VecDeque::new(), bytes: 0, first: 0, oldest: revision, epoch: 0 }
    }

    /// Drops all changes, after the reflector loaded the cache at `revision`.
    pub fn reset(&mut self, revision: i64) {
        self.first = self.end().next; // A sequence number is never used twice.
        self.changes.clear();
        self.bytes = 0;
        self.oldest = revision;
        self.epoch += 1;
    }

    /// Adds a change and returns its sequence number.
    pub fn push(&mut self, change: Arc<Change>) -> u64 {
        let sequence = self.end().next;
        self.bytes += change.weight();
        self.changes.push_back(change);
        while self.changes.len() > MAX_CHANGES
            || (self.bytes > MAX_BYTES && self.changes.len() > MIN_CHANGES)
        {
            self.pop_revision();
        }
        sequence
    }

    /// Drops all changes of the oldest revision: watches resume at whole revisions.
    fn pop_revision(&mut self) {
        let Some(front) = self.changes.front() else { return };
        self.oldest = front.revision;
        while self.changes.front().is_some_and(|change| change.revision == self.oldest) {
            if let Some(change) = self.changes.pop_front() {
                self.bytes -= change.weight();
                self.first += 1;
            }
        }
    }

    /// The position after the newest change.
    pub fn end(&self) -> Cursor {
        Cursor { epoch: self.epoch, next: self.first + self.changes.len() as u64, last: u64::MAX }
    }

    /// The position before the first change newer than `revision`.
    pub fn after(&self, revision: i64) -> Result<Cursor, Lagged> {
        if revision < self.oldest {
            return Err(Lagged { oldest: self.oldest });
        }
        let at = self.changes.partition_point(|change| change.revision <= revision);
        Ok(Cursor { epoch: self.epoch, next: self.first + at as u64, last: u64::MAX })
    }

    /// One batch of changes from the cursor on, and the cursor after them. Empty at the end of either.
    pub fn read(&self, cursor: Cursor) -> Result<(Vec<Arc<Change>>, Cursor), Lagged> {
        if cursor.epoch != self.epoch || cursor.next < self.first {
            return Err(Lagged { oldest: self.oldest });
        }
        let skip = (cursor.next - self.first) as usize;
        let mut bytes = 0;
        let fits = |change: &&Arc<Change>| {
            let is_first = bytes == 0;
            bytes += change.weight();
            is_first || bytes <= BATCH_BYTES
        };
        let rest = self.changes.range(skip.min(self.changes.len())..);
        let wanted = cursor.last.saturating_add(1).saturating_sub(cursor.next);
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
        assert_eq!(ring.read(cursor).unwrap_err(), Lagged { oldest: 5 });
        assert_eq!(ring.changes.len(), MAX_CHANGES);
        let cursor = ring.end();
        ring.reset(99_999);
        assert_eq!(ring.read(cursor).unwrap_err(), Lagged { oldest: 99_999 });
    }

    #[test]
    fn a_revision_leaves_the_window_whole() {
        let mut ring = Ring::starting_at(0);
        ring.push(change(1));
        (0..3).for_each(|_| _ = ring.push(change(2)));
        (3..=MAX_CHANGES as i64 - 1).for_each(|revision| _ = ring.push(change(revision)));
        assert_eq!(ring.oldest, 1);
        ring.push(change(90_000));
        ring.push(change(90_001));
        assert_eq!(ring.oldest, 2);
        assert_eq!(ring.changes.front().unwrap().revision, 3);
    }
}
