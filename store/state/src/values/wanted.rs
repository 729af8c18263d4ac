//! Damaged values, and the recognition of their copies.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::fingerprints::Key;
use super::slot::{Content, Damage, Slot};
use super::sums::Digest;
use crate::types::{KeyValue, Value};

/// The origin of a good copy.
#[derive(Clone, Copy, Debug)]
pub enum Source {
    Memory,
    Log,
    Snapshot,
    Peer,
}

impl Source {
    /// In the order of the variants.
    pub(super) const NAMES: [&str; 4] = ["memory", "log", "snapshot", "peer"];
}

/// The damaged values that one repair looks for. It logs its successes when it is dropped.
#[derive(Default)]
pub struct Wanted {
    /// No list is empty.
    slots: BTreeMap<Digest, Vec<Arc<Slot>>>,
    repaired: [u64; Source::NAMES.len()],
    /// Repaired values that the disk has refused.
    unwritten: u64,
}

impl Wanted {
    pub(super) fn add(&mut self, slot: Arc<Slot>) {
        self.slots.entry(Digest::at(slot.place)).or_default().push(slot);
    }

    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    pub fn digests(&self) -> Vec<Digest> {
        self.slots.keys().copied().collect()
    }

    /// Repairs the values of which `bytes` are a copy. Any bytes may be offered. Blocks.
    pub fn offer(&mut self, bytes: &[u8], source: Source) {
        let digest = Digest::of(bytes);
        let Some(slots) = self.slots.get_mut(&digest) else { return };
        let offered = slots[0].file.key().fingerprint(bytes);
        for slot in slots.extract_if(.., |slot| slot.fingerprint() == offered) {
            slot.file.repairs.repaired[source as usize].fetch_add(1, Ordering::Relaxed);
            self.repaired[source as usize] += 1;
            self.unwritten += u64::from(!slot.restore(bytes));
        }
        if slots.is_empty() {
            self.slots.remove(&digest);
        }
    }

    /// Ends the search. Returns those of `records`, the whole readable state, that are lost since now.
    pub fn give_up<'s>(self, records: impl Iterator<Item = &'s KeyValue>) -> Vec<&'s KeyValue> {
        let mark = |slot: &Slot, verdict| {
            slot.update(|content| {
                matches!(content, Content::Damaged(damage) if *damage != Damage::Lost)
                    .then_some(Content::Damaged(verdict))
            })
        };
        let wanted: HashSet<_> = self.slots.values().flatten().map(Arc::as_ptr).collect();
        let mut lost = Vec::new();
        for kv in records {
            if let Some(slot) = kv.value.handle::<Slot>()
                && wanted.contains(&std::ptr::from_ref(slot))
                && mark(slot, Damage::Lost)
            {
                slot.file.repairs.lost.fetch_add(1, Ordering::Relaxed);
                lost.push(kv);
            }
        }
        for slot in self.slots.values().flatten() {
            mark(slot, Damage::Obsolete);
        }
        lost
    }
}

impl Drop for Wanted {
    fn drop(&mut self) {
        for (from, count) in Source::NAMES.into_iter().zip(self.repaired) {
            if count > 0 {
                tracing::warn!(count, from, "damaged values repaired");
            }
        }
        if self.unwritten > 0 {
            let count = self.unwritten;
            tracing::error!(count, "the disk refuses repaired values; they stay in memory");
        }
    }
}

/// The different contents among `values` that have one of `digests`, for another member. Blocks, but
/// never waits for a member: that one may be waiting for this.
pub fn copies_of<'v>(
    values: impl Iterator<Item = &'v Value>,
    digests: BTreeSet<Digest>,
) -> impl Iterator<Item = Bytes> {
    let heap_key = Key::random();
    let mut given = HashSet::new();
    values.filter_map(move |value| {
        let Some(slot) = value.handle::<Slot>() else {
            let bytes = value.in_memory().filter(|bytes| digests.contains(&Digest::of(bytes)))?;
            return given.insert(heap_key.fingerprint(bytes)).then(|| bytes.clone());
        };
        if !digests.contains(&Digest::at(slot.place)) || given.contains(&slot.fingerprint()) {
            return None;
        }
        let bytes = slot.file.read_repaired(slot).ok()?;
        given.insert(slot.fingerprint());
        Some(bytes)
    })
}
