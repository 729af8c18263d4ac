//! Indexes of one resource's keys by the labels and fields that its lists select by.
//!
//! An index is made when a list has passed over many objects for want of it, and dropped when no list uses it.
//! It is filled in short steps under the cache's lock. Writes update it from its first moment, so it is exact
//! when the last step ends. It holds no entry, so a write that keeps the attribute leaves it alone.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use bytes::Bytes;
use imbl::OrdSet;

use super::{Attribute, Entry, Objects};

/// Indexes of one resource. Each takes about 100 bytes for an object that has its attribute. Lists by further
/// attributes read the labels of every object.
pub(super) const MAX_INDEXES: usize = 32;

/// Rounds of aging that an unused index survives: ten minutes.
pub(super) const MAX_IDLE_ROUNDS: u8 = 8;

/// Objects that are indexed at a time, while the resource's readers and writer wait.
const FILL_STEP: usize = 256;

/// The digest of an attribute's value with an object's key. The key is a copy, because the store's may be a
/// slice of a whole response.
pub(super) type Postings = OrdSet<(u64, Arc<[u8]>)>;

struct SelectorIndex {
    attribute: Attribute<'static>,
    postings: Postings,
    /// The key at which filling continues; `None` once the index is complete.
    unfilled: Option<Bytes>,
    idle_rounds: AtomicU8,
}

impl SelectorIndex {
    fn update(&mut self, key: &[u8], previous: Option<&Entry>, current: Option<&Entry>) {
        let before = previous.and_then(|entry| self.attribute.value(entry));
        let after = current.and_then(|entry| self.attribute.value(entry));
        if before == after {
            return;
        }
        let key: Arc<[u8]> = Arc::from(key);
        if let Some(value) = before {
            self.postings.remove(&(self.attribute.digest(value), key.clone()));
        }
        if let Some(value) = after {
            self.postings.insert((self.attribute.digest(value), key));
        }
    }
}

#[derive(Default)]
pub(super) struct SelectorIndexes(Vec<SelectorIndex>);

impl SelectorIndexes {
    fn find(&self, attribute: &Attribute<'static>) -> Option<&SelectorIndex> {
        self.0.iter().find(|index| index.attribute == *attribute)
    }

    /// The attribute's index, if it is complete. This counts as a use.
    pub fn postings(&self, attribute: &Attribute<'static>) -> Option<Postings> {
        let index = self.find(attribute)?;
        index.idle_rounds.store(0, Ordering::Relaxed);
        index.unfilled.is_none().then(|| index.postings.clone())
    }

    /// Adds an index that has yet to be filled. False if it exists, or if there is no room.
    pub fn add(&mut self, attribute: &Attribute<'static>) -> bool {
        if self.0.len() >= MAX_INDEXES || self.find(attribute).is_some() {
            return false;
        }
        self.0.push(SelectorIndex {
            attribute: attribute.clone(),
            postings: Postings::new(),
            unfilled: Some(Bytes::new()),
            idle_rounds: AtomicU8::new(0),
        });
        true
    }

    /// Takes one step of filling. False if all indexes were complete.
    pub fn fill(&mut self, objects: &Objects) -> bool {
        for index in &mut self.0 {
            let Some(start) = index.unfilled.clone() else { continue };
            let mut rest =
                objects.range::<_, [u8]>((Bound::Included(&start[..]), Bound::Unbounded));
            for (key, entry) in rest.by_ref().take(FILL_STEP) {
                index.update(key, None, Some(entry));
            }
            index.unfilled = rest.next().map(|(key, _)| key.clone());
            return true;
        }
        false
    }

    pub fn update(&mut self, key: &[u8], previous: Option<&Entry>, current: Option<&Entry>) {
        for index in &mut self.0 {
            index.update(key, previous, current);
        }
    }

    pub fn age(&mut self) {
        self.0.retain(|index| index.idle_rounds.fetch_add(1, Ordering::Relaxed) < MAX_IDLE_ROUNDS);
    }
}
