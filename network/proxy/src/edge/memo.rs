//! Results that are costly to make, kept for as long as each pass asks for them.

use std::collections::HashMap;
use std::hash::Hash;

pub struct Memo<K, V> {
    current: HashMap<K, V>,
    former: HashMap<K, V>,
}

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Self { current: HashMap::new(), former: HashMap::new() }
    }
}

impl<K: Eq + Hash, V: Clone> Memo<K, V> {
    pub fn get(&mut self, key: K, make: impl FnOnce() -> V) -> V {
        let kept = self.former.remove(&key);
        self.current.entry(key).or_insert_with(|| kept.unwrap_or_else(make)).clone()
    }

    /// Forgets what this pass has not asked for.
    pub fn end_pass(&mut self) {
        self.former = std::mem::take(&mut self.current);
    }
}
