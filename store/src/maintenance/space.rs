//! Space accounting, for the quota and for reclamation.
//!
//! As in etcd, the data counts and the log does not. The size is the larger of the state (live
//! keys, and values superseded since the last compaction) and its snapshot on disk. The first grows
//! with each write, so the quota is exact; the second stays large after deletions and compactions
//! until [`super::reclaim`] writes a new snapshot. The value file and the write-behind database do
//! not count: they can be rebuilt, and follow the size of the state.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::{Mutex, Notify, watch};

use super::reserve::Reserve;
use super::settings::Settings;
use crate::alarm::AlarmKind;
use crate::clock::Instant;
use crate::mvcc::State;

/// Written by the state machine, read by the quota check.
#[derive(Debug, Default)]
pub struct Space {
    /// Set once, before the member serves requests.
    settings: OnceLock<Settings>,
    /// Unset for a member in memory, and on a disk that does not tell its space.
    reserve: OnceLock<Arc<Reserve>>,
    /// True while any member's NOSPACE alarm is raised.
    pub(super) alarmed: watch::Sender<bool>,
    /// Cost of the cleanups that this member has proposed since the alarm was raised.
    pub(super) cleanup_bytes: AtomicU64,
    in_use: AtomicU64,
    snapshot_bytes: AtomicU64,
    /// The last compact revision.
    compacted: AtomicI64,
    /// Notified when there may be space to reclaim.
    pub(super) changed: Notify,
    /// Notified to start a pass of the scrub, which replaces a damaged log or snapshot.
    pub(crate) scrub_due: Notify,
    /// Each snapshot that is being received or installed holds a clone.
    pub(crate) installations: Arc<()>,
    /// True once the quota or the disk was full, as far as this process knows.
    was_full: AtomicBool,
    /// Number of stalls of the log's disk.
    stalls: AtomicU64,
    /// Number of entries that took longer to apply than `warning_apply_duration`.
    slow_applies: AtomicU64,
    /// When this process last raised the alarm. Locked meanwhile, so that a
    /// thousand refused writes propose it once.
    pub(super) raised_at: Mutex<Option<Instant>>,
    /// Each caller that waits for a snapshot holds a clone.
    pub(super) snapshot_waiters: Arc<()>,
}

impl Space {
    pub(super) fn configure(&self, settings: &Settings) {
        // Settings are set once: a member starts once.
        let _ = self.settings.set(settings.clone());
    }

    /// Sets the reserve, before anything is applied. `is_restart` is false at a member's first start.
    pub(crate) fn keep_reserve(&self, reserve: Arc<Reserve>, is_restart: bool) {
        // The disk was full before, and the alarm may be in a part of the log that is applied later.
        if is_restart && !reserve.is_whole() {
            self.note_full();
        }
        self.reserve.get_or_init(|| reserve);
    }

    pub(crate) fn reserve(&self) -> Option<&Arc<Reserve>> {
        self.reserve.get()
    }

    pub(super) fn is_disk_full(&self) -> bool {
        self.reserve().is_some_and(|reserve| reserve.is_full())
    }

    /// True if a caller waits for a snapshot, or writes wait for the space that it frees.
    pub(crate) fn is_snapshot_urgent(&self) -> bool {
        Arc::strong_count(&self.snapshot_waiters) > 1 || *self.alarmed.borrow()
    }

    /// `--snapshot-count`, if set.
    pub fn snapshot_count(&self) -> Option<u64> {
        let settings = self.settings.get()?;
        (settings.snapshot_count > 0).then_some(settings.snapshot_count)
    }

    /// Logs slow applies, as etcd does.
    pub fn note_apply(&self, took: Duration, index: u64, what: &'static str) {
        let Some(settings) = self.settings.get() else { return };
        if took > settings.warning_apply_duration {
            self.slow_applies.fetch_add(1, Ordering::Relaxed);
            let expected = settings.warning_apply_duration;
            tracing::warn!(?took, ?expected, index, what, "apply request took too long");
        }
    }

    /// Updates the size from a state that is being published.
    pub fn observe(&self, state: &State) {
        let before = self.in_use.swap(state.size(), Ordering::Relaxed);
        let compacted = self.compacted.swap(state.compacted, Ordering::Relaxed) != state.compacted;
        let alarmed = state.side.alarms.any(AlarmKind::NoSpace);
        if *self.alarmed.borrow() != alarmed {
            self.cleanup_bytes.store(0, Ordering::Relaxed);
            self.alarmed.send_replace(alarmed);
        }
        if let Some(reserve) = self.reserve() {
            reserve.written.notify_one();
        }
        let full = self.settings.get().and_then(Settings::quota).is_some_and(|quota| {
            // Once: when the quota is passed.
            before < quota && state.size() >= quota
        });
        if compacted || full || alarmed || self.is_disk_full() {
            self.changed.notify_one();
        }
    }

    pub(super) fn note_full(&self) {
        self.was_full.store(true, Ordering::Relaxed);
    }

    pub(super) fn was_full(&self) -> bool {
        self.was_full.load(Ordering::Relaxed)
    }

    pub(super) fn note_snapshot(&self, bytes: u64) {
        self.snapshot_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(super) fn snapshot_bytes(&self) -> u64 {
        self.snapshot_bytes.load(Ordering::Relaxed)
    }

    /// Number of stalls of the log's disk.
    pub fn stalls(&self) -> u64 {
        self.stalls.load(Ordering::Relaxed)
    }

    pub(super) fn slow_applies(&self) -> u64 {
        self.slow_applies.load(Ordering::Relaxed)
    }

    pub(super) fn note_stall(&self) {
        self.stalls.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn in_use(&self) -> u64 {
        self.in_use.load(Ordering::Relaxed)
    }
}
