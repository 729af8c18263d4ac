//! Map of limited size that drops its oldest entries. Keys are hashes, so that an entry is a few words.

use std::collections::{HashMap, VecDeque};

const CAPACITY: usize = 4096;

/// Holds at most `CAPACITY` entries; a new one beyond that replaces the oldest.
pub(super) struct Bounded<V> {
    entries: HashMap<u64, V>,
    /// Keys of `entries`, oldest first.
    order: VecDeque<u64>,
}

impl<V> Default for Bounded<V> {
    fn default() -> Self {
        Self { entries: HashMap::new(), order: VecDeque::new() }
    }
}

impl<V> Bounded<V> {
    pub fn get_or_insert_with(&mut self, key: u64, make: impl FnOnce() -> V) -> &mut V {
        if !self.entries.contains_key(&key) {
            while self.entries.len() >= CAPACITY
                && let Some(oldest) = self.order.pop_front()
            {
                self.entries.remove(&oldest);
            }
            self.order.push_back(key);
        }
        self.entries.entry(key).or_insert_with(make)
    }

    pub fn remove(&mut self, key: u64) {
        if self.entries.remove(&key).is_some() {
            self.order.retain(|known| *known != key);
        }
    }

    /// Drops the other entries, and gives their memory back.
    pub fn retain(&mut self, keeps: impl Fn(&V) -> bool) {
        self.entries.retain(|_, value| keeps(value));
        self.order.retain(|key| self.entries.contains_key(key));
        self.entries.shrink_to_fit();
        self.order.shrink_to_fit();
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    #[cfg(test)]
    pub fn count(&self) -> usize {
        self.entries.len().max(self.order.len())
    }
}
