//! A map with a bounded number of rows.

use std::collections::BTreeMap;

/// Above the rows that 5,000 nodes take in the table of counts. Further ones are counted under `(other)` or omitted,
/// and the report says so.
pub(super) const MAX_ROWS: usize = 100_000;

#[derive(Clone)]
pub(super) struct Table<K, V> {
    pub rows: BTreeMap<K, V>,
    /// Number of times that a new row was refused.
    pub refused: u64,
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self { rows: BTreeMap::new(), refused: 0 }
    }
}

impl<K: Ord, V: Default> Table<K, V> {
    /// The row of `key`, which is added if there is room.
    pub fn row(&mut self, key: K) -> Option<&mut V> {
        if self.rows.len() >= MAX_ROWS && !self.rows.contains_key(&key) {
            self.refused += 1;
            return None;
        }
        Some(self.rows.entry(key).or_default())
    }
}
