//! Growth of the store's history since the last round of compaction, as the reflector sees it.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use base::memory::Budget;
use store_contract::Event;
use tokio::sync::Notify;

/// A round is due when replaced values take this part of the quota. History covers up to two rounds.
const QUOTA_DIVISOR: u64 = 16;

/// Memory that a change takes in the store's history, about, for each of the two rounds.
const BYTES_PER_CHANGE: u64 = 2 * 512;

/// A sum with a limit.
#[derive(Debug)]
pub struct Level {
    sum: AtomicU64,
    limit: u64,
    passed: Notify,
}

impl Level {
    fn new(limit: u64) -> Self {
        Self { sum: AtomicU64::new(0), limit, passed: Notify::new() }
    }

    fn add(&self, amount: u64) {
        if self.sum.fetch_add(amount, Ordering::Relaxed) + amount > self.limit {
            self.passed.notify_one();
        }
    }

    /// Waits until the sum is above the limit. For one waiter.
    pub async fn passed(&self) {
        while self.sum.load(Ordering::Relaxed) <= self.limit {
            self.passed.notified().await;
        }
    }
}

#[derive(Debug)]
pub struct Growth {
    /// Bytes of the values that were replaced or deleted, against the quota.
    pub bytes: Level,
    /// Number of changes, against the memory budget.
    pub changes: Level,
    last_change: AtomicI64,
}

impl Growth {
    pub(super) fn new(quota: u64, budget: Budget) -> Self {
        Self {
            bytes: Level::new(quota / QUOTA_DIVISOR),
            changes: Level::new(budget.bytes() as u64 / BYTES_PER_CHANGE),
            last_change: AtomicI64::new(0),
        }
    }

    pub(super) fn note(&self, event: &Event) {
        self.bytes.add(event.prev_kv.as_ref().map_or(0, |kv| kv.value.len() as u64));
        self.changes.add(1);
        self.note_change_at(event.kv.mod_revision);
    }

    pub(super) fn note_change_at(&self, revision: i64) {
        self.last_change.store(revision, Ordering::Relaxed);
    }

    /// Revision of the newest change that is not one of compaction itself.
    pub fn last_change(&self) -> i64 {
        self.last_change.load(Ordering::Relaxed)
    }

    pub fn begin_round(&self) {
        self.bytes.sum.store(0, Ordering::Relaxed);
        self.changes.sum.store(0, Ordering::Relaxed);
    }
}
