//! Cached objects and recent changes of one resource.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use bytes::Bytes;
use imbl::OrdMap;
use objects::object::{decode, encode_with};
use resources::resource::Resource;
use serde_json::Value;
use store_contract::KeyValue;

use super::entry::EntryError;
use super::pending::{Pending, PendingWrite};
use super::reflector::KeyChange;
use super::ring::Ring;
use super::watchers::Watchers;
use super::{Change, Cursor, Entry, Interest, Lagged, Subscription};

/// Objects by their key after the prefix. A persistent map: a clone is a snapshot and costs one
/// reference.
pub type Objects = OrdMap<Bytes, Arc<Entry>>;

/// A resource's state at one revision.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub objects: Objects,
    pub revision: i64,
}

struct State {
    objects: Objects,
    /// Revision of the newest change.
    revision: i64,
    ring: Ring,
}

pub struct ResourceCache {
    pub row: Arc<Resource>,
    /// `/registry/pods/`
    prefix: Bytes,
    state: RwLock<State>,
    generation: AtomicU64,
    /// Keys whose values cannot be read, after the prefix. Each is logged once.
    unreadable: Mutex<BTreeSet<Bytes>>,
    watchers: Arc<Watchers>,
    pending: Pending,
}

impl ResourceCache {
    pub fn new(row: Arc<Resource>) -> Self {
        let prefix = Self::prefix_of(&row);
        let state = State { objects: Objects::new(), revision: 0, ring: Ring::starting_at(0) };
        Self {
            row,
            prefix,
            state: RwLock::new(state),
            generation: AtomicU64::new(0),
            unreadable: Mutex::default(),
            watchers: Arc::default(),
            pending: Pending::default(),
        }
    }

    /// Prefix of the resource's keys: `/registry/pods/`.
    pub fn prefix_of(row: &Resource) -> Bytes {
        Bytes::from(format!("{}/", row.storage_prefix))
    }

    pub fn prefix(&self) -> &Bytes {
        &self.prefix
    }

    // A lock is poisoned by a panic between two assignments of plain data; both sides of every such
    // pair are valid, so readers continue.
    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        let state = self.state.write().unwrap_or_else(|poisoned| poisoned.into_inner());
        // Under the lock, so whoever sees the new number and then reads gets the new state.
        self.generation.fetch_add(1, Ordering::Release);
        state
    }

    /// A number that grows with every change. Reading it takes no lock.
    pub(super) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Replaces all objects by `kvs`, read at `revision`. Running watches end.
    pub(super) fn reset(&self, kvs: &[KeyValue], revision: i64) {
        self.pending.clear();
        let objects = kvs.iter().filter_map(|kv| self.entry(kv)).collect();
        {
            let mut state = self.write();
            state.objects = objects;
            state.revision = revision;
            state.ring.reset(revision);
        }
        self.watchers.announce_reset();
    }

    /// Applies one revision's changes of this resource; a missing value is a deletion. A value that
    /// cannot be read changes nothing: watchers must not take it for a deletion.
    pub(super) fn apply(&self, revision: i64, changes: &[KeyChange]) {
        let read = changes.iter().filter_map(|(key, kv)| match kv {
            Some(kv) => self.entry(kv).map(|(key, entry)| (key, Some(entry))),
            None => {
                let key = self.suffix(key);
                self.unreadable_keys().remove(&key);
                Some((key, None))
            }
        });
        let read: Vec<_> = read.collect();
        let mut applied = Vec::with_capacity(read.len());
        {
            let mut state = self.write();
            for (key, current) in read {
                let previous = match &current {
                    Some(entry) => state.objects.insert(key.clone(), entry.clone()),
                    None => state.objects.remove(key.as_ref()),
                };
                if current.is_some() || previous.is_some() {
                    let change = Arc::new(Change::new(revision, key, current, previous));
                    applied.push((state.ring.push(change.clone()), change));
                }
            }
            state.revision = revision;
        }
        self.watchers.announce(&applied);
    }

    /// Prepares the entry of a value that is about to be stored. `None` if that would save nothing.
    pub fn expect_write(
        &self,
        key: &Bytes,
        value: &Bytes,
        object: &Value,
        managed: &str,
    ) -> Option<PendingWrite<'_>> {
        if self.row.custom.is_some() || self.row.selectable_fields.is_empty() {
            return None;
        }
        Some(self.pending.add(key, Entry::of_written(&self.row, value, object, managed)?))
    }

    fn suffix(&self, key: &Bytes) -> Bytes {
        key.slice(self.prefix.len()..)
    }

    /// Reads a stored value. One that cannot be read is skipped and logged: neither a foreign value
    /// nor a bug in one kind's code may stop the reflector, and with it the reads of all resources.
    fn entry(&self, kv: &KeyValue) -> Option<(Bytes, Arc<Entry>)> {
        let read = std::panic::catch_unwind(AssertUnwindSafe(|| match self.pending.take(kv) {
            Some(entry) => {
                debug_assert_eq!(Some(&entry), self.read_entry(kv).ok().as_ref());
                Ok(entry)
            }
            None => self.read_entry(kv),
        }));
        let suffix = self.suffix(&kv.key);
        let fault = match read {
            Ok(Ok(entry)) => {
                self.unreadable_keys().remove(&suffix);
                return Some((suffix, Arc::new(entry)));
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "reading it panicked".to_owned(),
        };
        if self.unreadable_keys().insert(suffix) {
            let key = String::from_utf8_lossy(&kv.key);
            tracing::error!(%key, fault, "a stored value cannot be read, so it is not served");
        }
        None
    }

    fn unreadable_keys(&self) -> std::sync::MutexGuard<'_, BTreeSet<Bytes>> {
        self.unreadable.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The whole keys of the values that cannot be read.
    pub fn unreadable(&self) -> Vec<Bytes> {
        self.unreadable_keys().iter().map(|key| [&self.prefix[..], key].concat().into()).collect()
    }

    /// True if the key, after the prefix, has a value that cannot be read.
    pub fn is_unreadable(&self, key: &[u8]) -> bool {
        self.unreadable_keys().contains(key)
    }

    /// Reads a stored value as the cache has it. Custom objects get the fields and defaults of their
    /// current schema here, once for all readers.
    pub fn read_entry(&self, kv: &KeyValue) -> Result<Entry, EntryError> {
        let Some(custom) = &self.row.custom else {
            return Entry::read(&self.row, &kv.value, kv.mod_revision);
        };
        let (object, managed) = decode(&kv.value)?;
        let value = Bytes::from(encode_with(&custom.stored().read_stored(object), managed));
        Entry::read(&self.row, if value == kv.value { &kv.value } else { &value }, kv.mod_revision)
    }

    /// True if the cached objects are those of this row.
    pub fn fits(&self, row: &Resource) -> bool {
        match (&self.row.custom, &row.custom) {
            (Some(own), Some(custom)) => Arc::ptr_eq(&own.definition, &custom.definition),
            (own, custom) => own.is_none() && custom.is_none(),
        }
    }

    /// The newest state. `at_least` is a revision that the reflector has announced: the state is
    /// then exact for it, because nothing of this resource changed since its newest change.
    pub fn snapshot(&self, at_least: i64) -> Snapshot {
        self.snapshot_and_cursor(at_least).0
    }

    /// The newest state, and the cursor after it.
    pub fn snapshot_and_cursor(&self, at_least: i64) -> (Snapshot, Cursor) {
        let state = self.read();
        let snapshot =
            Snapshot { objects: state.objects.clone(), revision: state.revision.max(at_least) };
        (snapshot, state.ring.end())
    }

    /// The state at exactly `revision`, by reverting newer changes; `None` if the ring does not
    /// reach that far back.
    pub fn snapshot_at(&self, revision: i64) -> Option<Snapshot> {
        let state = self.read();
        let mut objects = state.objects.clone();
        for change in state.ring.newer_than(revision)? {
            match &change.previous {
                Some(entry) => objects.insert(change.key.clone(), entry.clone()),
                None => objects.remove(change.key.as_ref()),
            };
        }
        Some(Snapshot { objects, revision })
    }

    /// The revision before the latest `count` changes, at least one, as far as the ring reaches.
    pub fn revision_before(&self, count: usize) -> i64 {
        self.read().ring.revision_before(count)
    }

    /// One cached object, by its key after the prefix.
    pub fn get(&self, key: &[u8]) -> Option<Arc<Entry>> {
        self.read().objects.get(key).cloned()
    }

    pub fn len(&self) -> usize {
        self.read().objects.len()
    }

    /// The cursor after `revision`, and true if changes follow it already.
    pub fn cursor_after(&self, revision: i64) -> Result<(Cursor, bool), Lagged> {
        let state = self.read();
        let cursor = state.ring.after(revision)?;
        Ok((cursor, cursor != state.ring.end()))
    }

    /// The next batch of changes, and the cursor after it.
    pub fn changes(&self, cursor: Cursor) -> Result<(Vec<Arc<Change>>, Cursor), Lagged> {
        self.read().ring.read(cursor)
    }

    /// Wakes the subscriber after every change that can concern it. To miss none, subscribe before
    /// you take a cursor.
    pub fn subscribe(&self, interest: Interest) -> Subscription {
        self.watchers.subscribe(interest)
    }
}

#[cfg(test)]
mod tests {
    use objects::object::encode;
    use serde_json::json;

    use super::*;

    fn change(value: Option<&str>) -> KeyChange {
        let key = Bytes::from_static(b"/registry/namespaces/a");
        let kv = value.map(|value| KeyValue {
            key: key.clone(),
            value: value.to_owned().into(),
            ..KeyValue::default()
        });
        (key, kv)
    }

    #[test]
    fn a_value_that_cannot_be_read_is_passed_over() {
        let rows = resources::resource::builtin();
        let row = rows.into_iter().find(|row| row.plural == "namespaces").unwrap();
        let cache = ResourceCache::new(row);
        let good =
            encode(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}));
        let good = String::from_utf8(good).unwrap();
        cache.apply(1, &[change(Some(&good))]);
        let (cursor, _) = cache.cursor_after(1).unwrap();
        for foreign in ["no JSON", "{}", "[]", "{\"metadata\":{\"name\":7}}", ""] {
            cache.apply(2, &[change(Some(foreign))]);
            assert_eq!((cache.len(), cache.changes(cursor).unwrap().0.len()), (1, 0), "{foreign}");
        }
        cache.apply(3, &[change(None)]);
        let (changes, _) = cache.changes(cursor).unwrap();
        assert_eq!((cache.len(), changes.len(), changes[0].revision), (0, 1, 3));
        assert!(changes[0].previous.is_some());
    }
}
