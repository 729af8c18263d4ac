//! State and rules of the work queue. Synchronous.

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::Hash;
use std::sync::Arc;

use base::clock::Deadline;
use base::spare::Spare;
use tokio::time::Instant;

use super::delay::{Failures, Waiting};
use super::meter::Meter;
use crate::backoff::Bounds;

pub(super) enum Next<K> {
    Ready(K),
    /// No key is ready; the next delayed key, if there is one, is due at this time.
    Wait(Option<Instant>),
    /// The queue is shut down and drained.
    End,
}

pub(super) struct State<K> {
    ready: VecDeque<K>,
    /// Keys to handle, and since when: those in `ready`, and those added while in `processing`.
    dirty: HashMap<K, Instant>,
    processing: HashSet<K>,
    pub failures: Failures<K>,
    waiting: Waiting<K>,
    shut_down: bool,
    meter: Option<Arc<Meter>>,
    /// Due from the first key that is ready until the last one is done, so that a clock which is stepped from
    /// timer to timer cannot pass a delay that a reconcile is about to ask for.
    deadline: Deadline,
    busy_since: Option<Instant>,
}

impl<K> Drop for State<K> {
    fn drop(&mut self) {
        if let Some(meter) = &self.meter {
            meter.removed(self.dirty.len());
        }
    }
}

impl<K: Hash + Eq + Clone> State<K> {
    pub fn new(limit: Bounds, deadline: Deadline) -> Self {
        Self {
            ready: VecDeque::new(),
            dirty: HashMap::new(),
            processing: HashSet::new(),
            failures: Failures::new(limit),
            waiting: Waiting::new(),
            shut_down: false,
            meter: None,
            deadline,
            busy_since: None,
        }
    }

    pub fn report_to(&mut self, meter: Arc<Meter>) {
        if self.meter.is_none() {
            meter.added(self.dirty.len());
            self.meter = Some(meter);
        }
    }

    pub fn add(&mut self, key: K, due: Instant) {
        if self.shut_down || self.dirty.contains_key(&key) {
            return;
        }
        self.dirty.insert(key.clone(), due);
        if let Some(meter) = &self.meter {
            meter.added(1);
        }
        if !self.processing.contains(&key) {
            self.ready.push_back(key);
        }
        self.busy_since.get_or_insert(due);
        self.update_deadline();
    }

    pub fn add_at(&mut self, key: K, at: Instant) {
        if !self.shut_down {
            self.waiting.insert(key, at);
            self.update_deadline();
        }
    }

    pub fn next(&mut self, now: Instant) -> Next<K> {
        self.promote(now);
        match self.ready.pop_front() {
            Some(key) => {
                if let (Some(due), Some(meter)) = (self.dirty.remove(&key), &self.meter) {
                    meter.taken(now.saturating_duration_since(due));
                }
                self.ready.release_spare();
                self.dirty.release_spare();
                self.processing.insert(key.clone());
                Next::Ready(key)
            }
            None if self.shut_down => Next::End,
            None => Next::Wait(self.waiting.next_due()),
        }
    }

    pub fn done(&mut self, key: &K) {
        if self.processing.remove(key) && self.dirty.contains_key(key) {
            self.ready.push_back(key.clone());
        }
        if self.ready.is_empty() && self.processing.is_empty() {
            self.busy_since = None;
        }
        self.update_deadline();
    }

    /// Drops new keys from now on; those that are ready can still be taken.
    pub fn shut_down(&mut self) {
        self.shut_down = true;
        self.waiting.clear();
        self.update_deadline();
    }

    pub fn is_shut_down(&self) -> bool {
        self.shut_down
    }

    pub fn ready(&mut self, now: Instant) -> usize {
        self.promote(now);
        self.ready.len()
    }

    fn promote(&mut self, now: Instant) {
        while let Some((key, due)) = self.waiting.pop_due(now) {
            self.add(key, due);
        }
        self.update_deadline();
    }

    fn update_deadline(&mut self) {
        let due = self.busy_since.or_else(|| self.waiting.next_due());
        self.deadline.set(due.filter(|_| !self.shut_down));
    }
}
