//! Conversion of a state into a compact form for storage, and back.
//!
//! Snapshots and the write-behind database store a state as its *base* (every key as it was at the
//! compact revision) followed by the changes since. Replaying these restores live keys, tombstones,
//! history and each change's previous value, exactly as applying the commands did.

use std::sync::{Arc, LazyLock};

use super::state::{Change, Changes, Lease, Side, State, value_before};
use crate::types::*;
use crate::values::{Keeper, Values};

impl State {
    /// The revision whose key space is the base: all changes after it are in history.
    fn base_revision(&self) -> i64 {
        self.compacted.max(1)
    }

    /// Every key as it was at the compact revision.
    pub fn base(&self) -> impl Iterator<Item = &KeyValue> {
        // Revision 1 has no keys, so the live keys need not be searched.
        let base = self.base_revision();
        (base > 1).then(|| self.at(&EVERYTHING, base)).into_iter().flatten()
    }

    /// Every version of a key that can still be read: the base, and the changes since.
    pub fn records(&self) -> impl Iterator<Item = &KeyValue> {
        let events =
            self.changes_from(self.compacted.max(0)).flat_map(|(_, changes)| changes.events.iter());
        self.base().chain(events.map(|event| &*event.kv))
    }
}

/// The range of all keys, with a static lifetime.
static EVERYTHING: LazyLock<KeyRange> = LazyLock::new(|| KeyRange::prefix(""));

/// Builds a state from its parts: leases and base first, then the changes, oldest first.
#[derive(Debug, Default)]
pub struct Rebuild {
    state: State,
    keeper: Keeper,
}

impl Rebuild {
    pub fn new(revision: i64, compacted: i64, side: Side) -> Self {
        let side = Arc::new(side);
        Self { state: State { revision, compacted, side, ..State::default() }, ..Self::default() }
    }

    /// Moves the values that follow into `values` as they come. Without this they stay on the heap.
    pub fn keeping_in(self, values: &Values) -> Self {
        Self { keeper: Keeper::new(values), ..self }
    }

    fn keep(&mut self, kv: &mut KeyValue) {
        if let Some(bytes) = kv.value.in_memory() {
            kv.value = self.keeper.keep(bytes.clone());
        }
    }

    /// A lease of which `remaining_ttl` seconds were left at its last checkpoint.
    pub fn lease_with_remaining(&mut self, id: i64, ttl: i64, remaining_ttl: i64) {
        let lease = Lease { ttl, remaining_ttl, ..Lease::default() };
        self.state.leases.insert(id, Arc::new(lease));
    }

    /// A key as it was at the compact revision. A later call for the same key counts.
    pub fn base(&mut self, mut kv: KeyValue) {
        self.keep(&mut kv);
        self.state.replace_live(Arc::new(kv));
    }

    /// A key that did not exist at the compact revision. Overrides an earlier [`Rebuild::base`].
    pub fn base_without(&mut self, key: &[u8]) {
        self.state.remove_live(key);
    }

    /// The changes of one revision, in their order. A put carries the whole new value, a delete the
    /// key and revision.
    pub fn changes(&mut self, revision: i64, events: Vec<(EventType, KeyValue)>) {
        let in_base = revision <= self.state.compacted;
        let mut changes = Vec::with_capacity(events.len());
        for (event_type, mut kv) in events {
            self.keep(&mut kv);
            // One allocation for all versions of a key.
            if let Some(live) = self.state.get(&kv.key) {
                kv.key = live.key.clone();
            }
            let kv = Arc::new(kv);
            let change = match in_base {
                true => {
                    let event = Event { event_type, kv, prev_kv: None };
                    Change { event, previous_revision: 0 }
                }
                false => self.replay(revision, event_type, kv, &changes),
            };
            changes.push(change);
        }
        self.state.remember(revision, Arc::new(Changes::new(changes)));
    }

    fn replay(
        &mut self,
        revision: i64,
        event_type: EventType,
        kv: Arc<KeyValue>,
        changes: &[Change],
    ) -> Change {
        let state = &mut self.state;
        let previous = state.get(&kv.key).cloned();
        let tombstone = state.dead.remove(&kv.key);
        match event_type {
            EventType::Put => state.replace_live(Arc::clone(&kv)),
            EventType::Delete => {
                state.remove_live(&kv.key);
                state.dead.insert(kv.key.clone(), revision);
            }
        }
        let previous_revision = match &previous {
            Some(kv) => kv.mod_revision,
            None => tombstone.unwrap_or(0),
        };
        let prev_kv = value_before(revision, previous, changes);
        Change { event: Event { event_type, kv, prev_kv }, previous_revision }
    }

    /// Returns the finished state. Attaches keys to their leases.
    pub fn finish(mut self) -> State {
        let attached: Vec<_> = self
            .state
            .live
            .values()
            .filter(|kv| kv.lease != 0)
            .map(|kv| (kv.key.clone(), kv.lease))
            .collect();
        for (key, lease) in attached {
            self.state.attach(&key, lease);
        }
        self.state
    }
}
