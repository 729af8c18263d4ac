//! The published state: what the state machine shares with the rest of the member.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::{ArcSwap, ArcSwapOption};
use tokio::sync::{Notify, watch};

use crate::auth::Tokens;
use crate::lease::Lessor;
use crate::maintenance::{CompactionHash, Space};
use crate::meters::Meters;
use crate::mvcc::{Counts, Identity, State};
use crate::raft::types::{LogId, StoredMembership, term_of};
use crate::raft::waiters::Waiters;
use crate::types::*;
use crate::values::Values;
use crate::watch::Hub;
use crate::write_behind::{Mailbox, View};

/// The latest applied state and related data. Written only by the state machine, read without
/// locks.
#[derive(Debug)]
pub struct Published {
    pub identity: Identity,
    pub state: Arc<ArcSwap<State>>,
    /// The home of the values of `state`.
    pub values: Values,
    /// The counts of large ranges of `state`, which its readers keep.
    pub counts: Counts,
    pub membership: ArcSwap<StoredMembership>,
    pub hub: Arc<Hub>,
    pub lessor: Arc<Lessor>,
    pub meters: Meters,
    /// Simple authentication tokens of this member.
    pub tokens: Tokens,
    /// Mailbox of the write-behind thread, if there is one.
    pub mailbox: OnceLock<Arc<Mailbox>>,
    /// Notified when a snapshot is due.
    pub snapshot_due: Notify,
    /// Space accounting.
    pub space: Space,
    /// Of the last compaction that this process has applied.
    pub compaction_hash: ArcSwapOption<CompactionHash>,
    /// Proposals that this member forwarded and answers once it has applied them.
    pub waiters: Waiters,
    /// True if this member is the only one and leads: then the published state contains every
    /// acknowledged write. Cleared before a change that adds a member is proposed.
    pub alone: AtomicBool,
    /// True if this member leads, as far as it knows.
    pub leads: AtomicBool,
    /// True while the state machine waits for a damaged value.
    pub awaits_repair: AtomicBool,
    /// The greatest known term.
    term: AtomicU64,
    /// The term of the last applied entry. Updated after the waiters of earlier entries are
    /// answered.
    applied_term: watch::Sender<u64>,
    applied_index: AtomicU64,
    applied_moved: Notify,
    /// Number of waiters for `applied_moved`; 0 skips the notification.
    applied_waiters: AtomicUsize,
}

impl Published {
    pub fn new(identity: Identity, lessor: Arc<Lessor>, tokens: Tokens, values: Values) -> Self {
        let state = Arc::new(ArcSwap::from_pointee(State::default()));
        Self {
            identity,
            hub: Hub::new(Arc::clone(&state)),
            state,
            values,
            counts: Counts::default(),
            membership: ArcSwap::default(),
            lessor,
            meters: Meters::default(),
            tokens,
            mailbox: OnceLock::new(),
            snapshot_due: Notify::new(),
            space: Space::default(),
            compaction_hash: ArcSwapOption::empty(),
            waiters: Waiters::default(),
            alone: AtomicBool::new(false),
            leads: AtomicBool::new(false),
            awaits_repair: AtomicBool::new(false),
            term: AtomicU64::new(0),
            applied_term: watch::Sender::new(0),
            applied_index: AtomicU64::new(0),
            applied_moved: Notify::new(),
            applied_waiters: AtomicUsize::new(0),
        }
    }

    pub fn publish(&self, state: State, applied: &LogId, membership: &StoredMembership) {
        if self.membership.load().log_id() != membership.log_id() {
            self.membership.store(Arc::new(membership.clone()));
        }
        self.note_term(term_of(applied));
        if let Some(mailbox) = self.mailbox.get() {
            let membership = self.membership.load_full();
            mailbox.put(View { applied: *applied, membership, state: state.clone() });
        }
        let state = Arc::new(state);
        self.state.store(Arc::clone(&state));
        // Second, or a write that follows the news of space could still find the alarm.
        self.space.observe(&state);
        self.applied_index.store(applied.index, Ordering::SeqCst);
        if self.applied_waiters.load(Ordering::SeqCst) > 0 {
            self.applied_moved.notify_waiters();
        }
    }

    /// Records that entries of `term` have been applied, and that the waiters of all earlier
    /// entries are answered.
    pub fn applied_in(&self, term: u64) {
        if *self.applied_term.borrow() >= term {
            return;
        }
        self.applied_term.send_if_modified(|applied| {
            let later = *applied < term;
            *applied = term.max(*applied);
            later
        });
    }

    /// The term of the last applied entry.
    pub fn applied_term(&self) -> watch::Receiver<u64> {
        self.applied_term.subscribe()
    }

    /// Waits until the entry at `index` is applied and published.
    pub async fn applied(&self, index: u64) {
        if self.applied_index() >= index {
            return;
        }
        self.applied_waiters.fetch_add(1, Ordering::SeqCst);
        let _leaves = WaiterGuard(&self.applied_waiters);
        loop {
            let mut moved = std::pin::pin!(self.applied_moved.notified());
            moved.as_mut().enable();
            if self.applied_index() >= index {
                return;
            }
            moved.await;
        }
    }

    /// Raises the known term.
    pub fn note_term(&self, term: u64) {
        self.term.fetch_max(term, Ordering::Relaxed);
    }

    /// A response header for `revision`.
    pub fn header(&self, revision: i64) -> Header {
        self.identity.header(revision, self.term.load(Ordering::Relaxed))
    }

    pub fn applied_index(&self) -> u64 {
        self.applied_index.load(Ordering::SeqCst)
    }
}

/// Guard of a registered waiter.
struct WaiterGuard<'a>(&'a AtomicUsize);

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
