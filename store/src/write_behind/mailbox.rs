//! Mailbox from the state machine to the write-behind thread. Holds only the latest state, and wakes
//! the thread when a checkpoint is due.

use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use base::metrics::Histogram;
use tokio::sync::oneshot;

use crate::config::WriteBehind;
use crate::mvcc::State;
use crate::raft::types::{LogId, SnapshotMeta, StoredMembership};

/// A log entry counts as so many bytes of changes, since even one without any has to be replayed.
const ENTRY_BYTES: u64 = 128;

/// Each opening of sled writes a list of all leaves, so a checkpoint waits for this many bytes of
/// changes for each entry of the state.
const BYTES_PER_STATE_ENTRY: u64 = 16;

/// Time for which a due checkpoint waits. That keeps it out of a start, and lets it cover a burst.
const DELAY: Duration = Duration::from_secs(1);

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
    tuning: WriteBehind,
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
    fn needs_checkpoint(&self, tuning: WriteBehind) -> bool {
        let Some(view) = &self.view else { return false };
        let (now, written) = (Mark::new(view.applied.index, &view.state), self.written);
        let least = view.state.entry_count() as u64 * BYTES_PER_STATE_ENTRY;
        now.bytes_since(written) > tuning.checkpoint_bytes.max(least)
            // The tail is most of the log, as with a young member or an empty database.
            || now.index > 2 * written.index
            || (written.index < self.required && self.required <= now.index)
    }
}

/// Result of waiting.
pub(super) enum Mail {
    /// A checkpoint of this view is due. The next one is counted from it.
    Due(Box<View>),
    /// A request to remove the database's files.
    Erase(oneshot::Sender<io::Result<()>>),
    /// The member has stopped. Has the last view, unless the database has reached it.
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
        if !slot.is_due && slot.needs_checkpoint(self.tuning) {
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

    /// Records that the database is empty, which makes a checkpoint due.
    pub(super) fn note_erased(&self) {
        self.update(|slot| slot.written = Mark::default());
    }

    /// Makes the thread end after a last checkpoint.
    pub(super) fn close(&self) {
        self.lock().closed = true;
        self.changed.notify_one();
    }

    /// Makes the thread end without one.
    pub(crate) fn abandon(&self) {
        let _last = self.update(|slot| {
            slot.closed = true;
            slot.view.take()
        });
        self.changed.notify_one();
    }

    /// Waits for mail. [`Mail::Due`] does not come before `rest` has passed.
    pub(super) fn wait(&self, rest: Duration) -> Mail {
        let begun = Instant::now();
        let is_calm = |slot: &mut Slot| !slot.closed && slot.erasures.is_empty();
        let slot = self.changed.wait_while(self.lock(), |slot| is_calm(slot) && !slot.is_due);
        let slot = slot.expect("no code panics while it holds the mailbox");
        let delay = rest.saturating_sub(begun.elapsed()).max(DELAY);
        let waited = self.changed.wait_timeout_while(slot, delay, is_calm);
        let (mut slot, _) = waited.expect("no code panics while it holds the mailbox");
        if let Some(caller) = slot.erasures.pop() {
            return Mail::Erase(caller);
        }
        if slot.closed {
            let last = slot.view.take().filter(|view| view.applied.index > slot.written.index);
            return Mail::Closed(last.map(Box::new));
        }
        let view = slot.view.clone().expect("only a view makes a checkpoint due");
        slot.written = Mark::new(view.applied.index, &view.state);
        slot.is_due = false;
        Mail::Due(Box::new(view))
    }
}
