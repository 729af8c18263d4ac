//! Counts of objects by ranges of keys, for the `remainingItemCount` of a page.
//!
//! The keys are cut into blocks of known length. A key's position is the sum of the blocks before it, and a
//! walk through a part of its own.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::Objects;

/// Keys of a new block. A block is split when it has twice as many.
const BLOCK_KEYS: usize = 64;

#[derive(Clone, Debug)]
struct Block {
    /// The block has the keys below this one, from the end of the block before.
    end: Arc<[u8]>,
    len: usize,
}

/// The keys after the last block form an open one, so the default is right for any objects.
#[derive(Clone, Debug, Default)]
pub(super) struct Ranks {
    blocks: Arc<Vec<Block>>,
    /// Sum of the blocks' lengths.
    closed: usize,
}

impl Ranks {
    fn block_of(&self, key: &[u8]) -> usize {
        self.blocks.partition_point(|block| *block.end <= *key)
    }

    fn keys_from<'o>(
        &self,
        objects: &'o Objects,
        block: usize,
    ) -> impl Iterator<Item = &'o Bytes> + use<'o> {
        let before = self.blocks[..block].last();
        let start = before.map_or(Bound::Unbounded, |before| Bound::Included(&*before.end));
        objects.range::<_, [u8]>((start, Bound::Unbounded)).map(|(key, _)| key)
    }

    /// Number of objects with a smaller key.
    pub fn rank(&self, objects: &Objects, key: &[u8]) -> usize {
        let at = self.block_of(key);
        let before: usize = self.blocks[..at].iter().map(|block| block.len).sum();
        before + self.keys_from(objects, at).take_while(|other| other[..] < *key).count()
    }

    /// Counts a key that was just added to `objects`.
    pub fn added(&mut self, objects: &Objects, key: &[u8]) {
        let at = self.block_of(key);
        let len = match Arc::make_mut(&mut self.blocks).get_mut(at) {
            Some(block) => {
                block.len += 1;
                self.closed += 1;
                block.len
            }
            None => objects.len() - self.closed,
        };
        if len >= 2 * BLOCK_KEYS {
            self.split(objects, at);
        }
    }

    fn split(&mut self, objects: &Objects, at: usize) {
        let Some(end) = self.keys_from(objects, at).nth(BLOCK_KEYS) else { return };
        let blocks = Arc::make_mut(&mut self.blocks);
        match blocks.get_mut(at) {
            Some(rest) => rest.len -= BLOCK_KEYS,
            None => self.closed += BLOCK_KEYS,
        }
        blocks.insert(at, Block { end: Arc::from(&end[..]), len: BLOCK_KEYS });
    }

    /// Stops counting a key that was just removed.
    pub fn removed(&mut self, key: &[u8]) {
        let at = self.block_of(key);
        let blocks = Arc::make_mut(&mut self.blocks);
        let Some(block) = blocks.get_mut(at) else { return };
        block.len -= 1;
        self.closed -= 1;
        let len = block.len;
        if let Some(next) = blocks.get_mut(at + 1).filter(|next| next.len + len <= BLOCK_KEYS) {
            next.len += len;
            blocks.remove(at);
        } else if len == 0 {
            blocks.remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::cache::Entry;

    #[test]
    fn a_rank_is_exact_and_walks_less_than_two_blocks() {
        let entry = Arc::new(Entry::lost(b"a", Bytes::new().into(), 1));
        let mut random = StdRng::seed_from_u64(1);
        let mut objects = Objects::new();
        let mut ranks = Ranks::default();
        for share_of_additions in [0.9, 0.5, 0.02, 0.9] {
            for _ in 0..3000 {
                let key = Bytes::from(random.random_range(0..1000_u32).to_string());
                if random.random_bool(share_of_additions) {
                    if objects.insert(key.clone(), entry.clone()).is_none() {
                        ranks.added(&objects, &key);
                    }
                } else if objects.remove(&key).is_some() {
                    ranks.removed(&key);
                }
                let smaller = objects.keys().take_while(|other| **other < key).count();
                assert_eq!(ranks.rank(&objects, &key), smaller);
                assert!(ranks.blocks.iter().all(|block| (1..2 * BLOCK_KEYS).contains(&block.len)));
                assert!(objects.len() - ranks.closed < 2 * BLOCK_KEYS);
            }
        }
    }
}
