//! Mailbox from the state machine to the write-behind thread. Holds only the latest state, and wakes
//! the thread when a checkpoint is due.

use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Duration;

use base::metrics::Histogram;
use tokio::sync::oneshot;

use crate::config::WriteBehind;
use crate::mvcc::State;
use crate::raft::types::{LogId, SnapshotMeta, StoredMembership};

/// A log entry counts as so many bytes of changes, since even one without any has to be replayed.
const ENTRY_BYTES: u64 = 128;

/// A checkpoint walks the whole state, so it waits for this many bytes of changes for each entry of it.
const BYTES_PER_WALKED_ENTRY: u64 = 128;

/// Weight of the bytes by which the state has shrunk: the last checkpoint keeps them from being freed.
const SHRUNK_WEIGHT: u64 = 4;

/// A state with its log position.
#[derive(Clone, Debug)]
pub struct View {
    pub applied: LogId,
    pub membership: Arc<StoredMembership>,
    pub state: State,
}

impl View {
    pub(super) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: Some(self.applied),
            last_membership: StoredMembership::clone(&self.membership),
        }
    }
}

/// The counters of a state, from which the volume of later changes follows.
#[derive(Clone, Copy, Debug, Default)]
struct Mark {
    index: u64,
    added_bytes: u64,
    size: u64,
}

impl Mark {
    fn new(index: u64, state: &State) -> Self {
        Self { index, added_bytes: state.added_bytes(), size: state.size() }
    }

    fn bytes_since(self, earlier: Self) -> u64 {
        // A state from a snapshot has grown without additions.
        let grown = self.size.saturating_sub(earlier.size);
        let shrunk = earlier.size.saturating_sub(self.size);
        self.index.saturating_sub(earlier.index) * ENTRY_BYTES
            + self.added_bytes.saturating_sub(earlier.added_bytes).max(grown)
            + shrunk * SHRUNK_WEIGHT
    }
}

/// Holds the latest view. Putting never blocks.
#[derive(Debug)]
pub struct Mailbox {
    pub(super) tuning: WriteBehind,
    slot: Mutex<Slot>,
    changed: Condvar,
    /// Durations of the thread's checkpoints.
    pub flushes: Histogram,
}

#[derive(Debug, Default)]
struct Slot {
    view: Option<View>,
    /// The state of the last checkpoint.
    written: Mark,
    /// The log index that the database must reach.
    required: u64,
    is_due: bool,
    /// Callers that wait for the database to be erased. Bounded by the defragmentations under way.
    erasures: Vec<oneshot::Sender<io::Result<()>>>,
    closed: bool,
}

impl Slot {
    /// True if the view differs from the last checkpoint by `bytes`, or is required.
    fn differs_by(&self, bytes: impl FnOnce(&State) -> u64) -> bool {
        self.view.as_ref().is_some_and(|view| {
            let now = Mark::new(view.applied.index, &view.state);
            now.bytes_since(self.written) >= bytes(&view.state).max(1)
                || (self.written.index < self.required && self.required <= now.index)
        })
    }
}

/// Result of waiting.
pub(super) enum Mail {
    /// A checkpoint is due.
    Due,
    /// A request to remove the database's files.
    Erase(oneshot::Sender<io::Result<()>>),
    /// The member has stopped. Has the last view, if that is worth a checkpoint.
    Closed(Option<Box<View>>),
}

impl Mailbox {
    /// A mailbox for a database that holds `written`, a state with its log index.
    pub fn new(tuning: WriteBehind, written: Option<(u64, &State)>) -> Self {
        let written = written.map(|(index, state)| Mark::new(index, state)).unwrap_or_default();
        let slot = Mutex::new(Slot { written, ..Slot::default() });
        Self { tuning, slot, changed: Condvar::new(), flushes: Histogram::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Slot> {
        self.slot.lock().expect("no code panics while it holds the mailbox")
    }

    /// Changes the slot, and wakes the thread if that makes a checkpoint due.
    fn update<T>(&self, change: impl FnOnce(&mut Slot) -> T) -> T {
        let mut slot = self.lock();
        let result = change(&mut slot);
        let enough = |state: &State| {
            self.tuning.checkpoint_bytes.max(state.entry_count() as u64 * BYTES_PER_WALKED_ENTRY)
        };
        if !slot.is_due && slot.differs_by(enough) {
            slot.is_due = true;
            self.changed.notify_one();
        }
        result
    }

    pub fn put(&self, view: View) {
        // The previous view is dropped outside the lock.
        self.update(|slot| slot.view.replace(view));
    }

    /// Makes a checkpoint due unless the last one has reached the entry at `index`.
    pub fn require(&self, index: u64) {
        self.update(|slot| slot.required = slot.required.max(index));
    }

    #[cfg(test)]
    pub(super) fn is_due(&self) -> bool {
        self.lock().is_due
    }

    /// Asks the thread to remove the database's files. A thread that has ended never answers.
    pub(super) fn erase(&self) -> oneshot::Receiver<io::Result<()>> {
        let (caller, erased) = oneshot::channel();
        self.lock().erasures.push(caller);
        self.changed.notify_one();
        erased
    }

    /// Records that the database is empty, so that all of the state counts as changed.
    pub(super) fn note_erased(&self) {
        self.update(|slot| slot.written = Mark::default());
    }

    /// Makes the thread end after a last checkpoint.
    pub(super) fn close(&self) {
        self.lock().closed = true;
        self.changed.notify_one();
    }

    pub(super) fn wait(&self) -> Mail {
        let mut slot = self.lock();
        loop {
            if let Some(caller) = slot.erasures.pop() {
                return Mail::Erase(caller);
            }
            if slot.closed {
                let is_worth_it = slot.differs_by(|_| self.tuning.least_bytes);
                return Mail::Closed(slot.view.take().filter(|_| is_worth_it).map(Box::new));
            }
            if slot.is_due {
                return Mail::Due;
            }
            slot = self.changed.wait(slot).expect("no code panics while it holds the mailbox");
        }
    }

    /// Waits for `time`, and returns the number of entries that were applied in it. `None` if the
    /// mailbox is closed or an erasure is asked for first.
    pub(super) fn count_entries(&self, time: Duration) -> Option<u64> {
        let index = |slot: &Slot| slot.view.as_ref().map_or(0, |view| view.applied.index);
        let slot = self.lock();
        let before = index(&slot);
        let waited = self
            .changed
            .wait_timeout_while(slot, time, |slot| !slot.closed && slot.erasures.is_empty());
        let (slot, expired) = waited.expect("no code panics while it holds the mailbox");
        expired.timed_out().then(|| index(&slot).saturating_sub(before))
    }

    /// The latest view, from which the next checkpoint is counted.
    pub(super) fn take(&self) -> Option<View> {
        let mut slot = self.lock();
        slot.is_due = false;
        let view = slot.view.clone()?;
        slot.written = Mark::new(view.applied.index, &view.state);
        Some(view)
    }
}
