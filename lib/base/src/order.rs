//! Sorting that is compiled once.
//!
//! The standard library compiles about 7 kB for each comparison that it sorts by, and each `collect` into a B-tree
//! brings such a sort. [`Order`] sorts positions through a `dyn` comparison instead, and [`CollectOrdered`] inserts.
//! Both are slower by a constant factor, so a sort that each request runs stays with the standard library.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// Stable sorts, with the results of the slice's `sort` methods.
pub trait Order<T> {
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Calls `key` once for each item.
    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);

    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let sources =
            sorted_positions(self.len(), &mut |left, right| compare(&self[left], &self[right]));
        permute(sources, &mut |left, right| self.swap(left, right));
    }

    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        let keys: Vec<K> = self.iter().map(key).collect();
        let sources = sorted_positions(keys.len(), &mut |left, right| keys[left].cmp(&keys[right]));
        permute(sources, &mut |left, right| self.swap(left, right));
    }
}

fn sorted_positions(
    length: usize,
    compare: &mut dyn FnMut(usize, usize) -> Ordering,
) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..length).collect();
    positions.sort_by(|&left, &right| compare(left, right));
    positions
}

/// Brings the item from `sources[position]` to each position, by following the cycles of the permutation.
fn permute(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut position = start;
        loop {
            // A position that is its own source is done.
            let source = std::mem::replace(&mut sources[position], position);
            if source == start {
                break;
            }
            swap(position, source);
            position = source;
        }
    }
}

/// Collects into B-trees by insertion.
pub trait CollectOrdered: Iterator + Sized {
    /// The last value of a repeated key stays, as with `collect`.
    fn collect_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }

    fn collect_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        for item in self {
            set.insert(item);
        }
        set
    }
}

impl<I: Iterator> CollectOrdered for I {}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn sorts_are_stable_like_the_standard_library(pairs in vec((0..8_u8, any::<u8>()), 0..60)) {
            let mut expected = pairs.clone();
            expected.sort_by_key(|pair| pair.0);

            let mut by_key = pairs.clone();
            by_key.order_by_key(|pair| pair.0);
            prop_assert_eq!(&by_key, &expected);

            let mut compared = pairs;
            compared.order_by(|left, right| left.0.cmp(&right.0));
            prop_assert_eq!(compared, expected);
        }

        #[test]
        fn insertion_gives_the_result_of_collect(pairs in vec((0..8_u8, 0..3_u8), 0..20)) {
            let map: BTreeMap<_, _> = pairs.iter().copied().collect();
            prop_assert_eq!(pairs.iter().copied().collect_map(), map);

            let set: BTreeSet<_> = pairs.iter().collect();
            prop_assert_eq!(pairs.iter().collect_set(), set);
        }
    }
}
