//! Delayed keys, and the delay of a failing key.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::time::Duration;

use base::spare::Spare;
use tokio::time::Instant;

use crate::backoff::{Bounds, exponential};

/// Number of consecutive failures, by key.
pub(super) struct Failures<K> {
    bounds: Bounds,
    counts: HashMap<K, u32>,
}

impl<K: Hash + Eq + Clone> Failures<K> {
    pub fn new(bounds: Bounds) -> Self {
        Self { bounds, counts: HashMap::new() }
    }

    pub fn next_delay(&mut self, key: &K) -> Duration {
        let count = self.counts.entry(key.clone()).or_insert(0);
        let delay = exponential(self.bounds, *count);
        *count = count.saturating_add(1);
        delay
    }

    pub fn count(&self, key: &K) -> u32 {
        self.counts.get(key).copied().unwrap_or(0)
    }

    pub fn forget(&mut self, key: &K) {
        self.counts.remove(key);
        self.counts.release_spare();
    }
}

/// Delayed keys, ordered by due time. A key is queued once, at the earliest of its due times.
pub(super) struct Waiting<K> {
    due: HashMap<K, Instant>,
    /// May contain outdated times of keys that `due` has moved to an earlier one; those are
    /// skipped.
    order: BTreeMap<(Instant, u64), K>,
    next: u64,
}

impl<K: Hash + Eq + Clone> Waiting<K> {
    pub fn new() -> Self {
        Self { due: HashMap::new(), order: BTreeMap::new(), next: 0 }
    }

    pub fn insert(&mut self, key: K, at: Instant) {
        if self.due.get(&key).is_some_and(|earlier| *earlier <= at) {
            return;
        }
        self.due.insert(key.clone(), at);
        self.order.insert((at, self.next), key);
        self.next += 1;
    }

    pub fn next_due(&self) -> Option<Instant> {
        self.order.keys().next().map(|(at, _)| *at)
    }

    /// Removes and returns one key that is due, with its due time.
    pub fn pop_due(&mut self, now: Instant) -> Option<(K, Instant)> {
        while self.next_due().is_some_and(|at| at <= now) {
            let ((at, _), key) = self.order.pop_first()?;
            if self.due.get(&key) == Some(&at) {
                self.due.remove(&key);
                self.due.release_spare();
                return Some((key, at));
            }
        }
        None
    }

    pub fn clear(&mut self) {
        self.due.clear();
        self.order.clear();
    }
}
