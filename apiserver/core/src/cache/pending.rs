//! Entries of this server's writes that are on their way through the store.
//!
//! A writer has the object as a tree, so it makes the entry, and the reflector need not parse the value
//! that comes back.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use base::spare::Spare;
use bytes::Bytes;
use store_contract::KeyValue;

use super::Entry;

/// By the store's key. Bounded by the writes that the reflector has not seen yet.
#[derive(Default)]
pub(super) struct Pending(Mutex<HashMap<Bytes, Entry>>);

impl Pending {
    fn entries(&self) -> MutexGuard<'_, HashMap<Bytes, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn add(&self, key: &Bytes, entry: Entry) -> PendingWrite<'_> {
        self.entries().insert(key.clone(), entry);
        PendingWrite { pending: self, key: Some(key.clone()) }
    }

    /// The entry for a stored value, if it was made of the same bytes.
    pub fn take(&self, kv: &KeyValue, value: &Bytes) -> Option<Entry> {
        let mut entry = self.remove(&kv.key).filter(|entry| entry.in_memory() == Some(value))?;
        // The cache tells by the address that the value needs no conversion.
        entry.keep(value.clone().into());
        entry.mod_revision = kv.mod_revision;
        Some(entry)
    }

    fn remove(&self, key: &[u8]) -> Option<Entry> {
        let mut entries = self.entries();
        let entry = entries.remove(key);
        entries.release_spare();
        entry
    }

    pub fn clear(&self) {
        self.entries().clear();
    }
}

/// Removes the entry of a write that fails or is cancelled.
pub struct PendingWrite<'a> {
    pending: &'a Pending,
    key: Option<Bytes>,
}

impl PendingWrite<'_> {
    /// Leaves the entry to the reflector.
    pub fn committed(mut self) {
        self.key = None;
    }
}

impl Drop for PendingWrite<'_> {
    fn drop(&mut self) {
        if let Some(key) = &self.key {
            self.pending.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use objects::object::{IndexedMetadata, encode};
    use serde_json::json;

    use super::*;

    fn stored(uid: &str) -> KeyValue {
        let value = encode(&json!({"metadata": {"name": "a", "uid": uid}})).into();
        KeyValue { key: "a".into(), value, mod_revision: 7, ..KeyValue::default() }
    }

    fn add<'a>(pending: &'a Pending, kv: &KeyValue) -> PendingWrite<'a> {
        let value = kv.value.read().unwrap();
        let indexed = IndexedMetadata::read(&value).unwrap();
        pending.add(&kv.key, Entry::new(Bytes::copy_from_slice(&value), 0, &indexed, &[]))
    }

    #[test]
    fn an_entry_is_taken_once_and_for_its_own_bytes_only() {
        let (pending, own) = (Pending::default(), stored("own"));
        add(&pending, &own).committed();
        let value = own.value.read().unwrap();
        let entry = pending.take(&own, &value).unwrap();
        assert_eq!((entry.mod_revision, entry.value().unwrap().as_ptr()), (7, value.as_ptr()));
        assert!(pending.take(&own, &value).is_none());
        add(&pending, &own).committed();
        assert!(pending.take(&own, &"another server's".into()).is_none());
    }

    #[test]
    fn a_failed_write_leaves_nothing() {
        let pending = Pending::default();
        drop(add(&pending, &stored("own")));
        assert!(pending.entries().is_empty());
    }
}
