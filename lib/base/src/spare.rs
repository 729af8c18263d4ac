//! Release of the spare capacity that collections keep after their items are gone.

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher, Hash};

/// Capacity that is kept, so that a collection with few items does not allocate again and again.
const KEPT: usize = 16;

pub trait Spare {
    /// Shrinks a collection that is less than a quarter full. Called after each removal, it costs
    /// constant time on average. One that was large keeps nothing once it is empty.
    fn release_spare(&mut self);
}

macro_rules! release_spare {
    () => {
        fn release_spare(&mut self) {
            if self.is_empty() && self.capacity() > KEPT {
                self.shrink_to_fit();
            } else if self.capacity() > 4 * self.len().max(KEPT) {
                self.shrink_to(2 * self.len().max(KEPT));
            }
        }
    };
}

impl<K: Eq + Hash, V, S: BuildHasher> Spare for HashMap<K, V, S> {
    release_spare!();
}

impl<T: Eq + Hash, S: BuildHasher> Spare for HashSet<T, S> {
    release_spare!();
}

impl<T> Spare for Vec<T> {
    release_spare!();
}

impl<T> Spare for VecDeque<T> {
    release_spare!();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capacity_follows_the_items() {
        let mut set: HashSet<usize> = (0..10_000).collect();
        for item in 0..10_000 {
            set.remove(&item);
            set.release_spare();
            assert!(set.capacity() <= 4 * set.len().max(KEPT));
        }
        assert_eq!(set.capacity(), 0);
    }
}
