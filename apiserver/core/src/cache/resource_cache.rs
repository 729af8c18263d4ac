//! Cached objects and recent changes of one resource.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use bytes::Bytes;
use objects::object::{decode, encode_with};
use resources::Status;
use resources::resource::Resource;
use serde_json::Value;
use store_contract::KeyValue;

use super::allowance::Shares;
use super::contents::Contents;
use super::entry::EntryError;
use super::pending::{Pending, PendingWrite};
use super::reflector::KeyChange;
use super::resident::is_resident;
use super::ring::Ring;
use super::source::Text;
use super::watchers::Watchers;
use super::{
    Change, Clear, Cursor, DamagedObject, Entry, Interest, Lagged, Objects, Remake, Snapshot,
    Subscription,
};
use crate::encryption::is_encrypted;

/// Objects that a list may pass over before its selectors get indexes.
const MAX_UNINDEXED_MISSES: usize = 256;

struct State {
    objects: Contents,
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
    is_retired: AtomicBool,
    /// Keys whose values cannot be read, after the prefix. Each is logged once.
    unreadable: Mutex<BTreeSet<Bytes>>,
    watchers: Arc<Watchers>,
    pending: Pending,
}

impl ResourceCache {
    pub fn new(row: Arc<Resource>) -> Self {
        let prefix = Self::prefix_of(&row);
        let state = State { objects: Contents::new(&row), revision: 0, ring: Ring::starting_at(0) };
        Self {
            row,
            prefix,
            state: RwLock::new(state),
            generation: AtomicU64::new(0),
            is_retired: AtomicBool::new(false),
            unreadable: Mutex::default(),
            watchers: Arc::default(),
            pending: Pending::default(),
        }
    }

    /// Prefix of the resource's keys: `/registry/pods/`.
    pub fn prefix_of(row: &Resource) -> Bytes {
        [row.storage_prefix.as_bytes(), b"/"].concat().into()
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

    /// Adds a stored value to contents that are being loaded for this cache.
    pub(super) fn load(&self, objects: &mut Contents, stored: &Clear, shares: &Shares) {
        if let Some((key, entry)) = self.entry(stored, shares) {
            objects.set(&key, Some(&entry));
        }
    }

    /// Replaces all objects by those read at `revision`. Running watches end.
    pub(super) fn reset(&self, objects: Contents, revision: i64) {
        self.pending.clear();
        {
            let mut state = self.write();
            state.objects = objects;
            state.revision = revision;
            state.ring.reset(revision);
        }
        self.watchers.announce_reset();
    }

    /// Marks a cache that gets no change after `revision`. Running watches end. The objects stay, because a reader
    /// that has just looked the cache up would take them all for deleted.
    pub(super) fn retire(&self, revision: i64) {
        self.is_retired.store(true, Ordering::SeqCst);
        self.write().ring.reset(revision);
        self.watchers.announce_reset();
    }

    /// True once the resource is gone, or has another cache. The registry serves the successor by then.
    pub fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::SeqCst)
    }

    /// Refuses what was read from a retired cache, which lacks newer revisions. A reader that has waited since it
    /// looked the cache up calls this after its read. The refusal is upstream's, which clients retry.
    pub fn check_not_retired(&self) -> Result<(), Status> {
        if self.is_retired() {
            return Err(Status::too_many_requests("storage is (re)initializing", 1));
        }
        Ok(())
    }

    /// Applies one revision's changes of this resource; a missing value is a deletion. A value that
    /// cannot be parsed changes nothing: watchers must not take it for a deletion.
    pub(super) fn apply(&self, revision: i64, changes: &[KeyChange], shares: &Shares) {
        let read = changes.iter().filter_map(|(key, stored)| match stored {
            Some(stored) => self.entry(stored, shares).map(|(key, entry)| (key, Some(entry))),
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
            state.ring.limit_length();
            for (key, current) in read {
                let previous = state.objects.set(&key, current.as_ref());
                if current.is_some() || previous.is_some() {
                    let change = Arc::new(Change::new(revision, key, current, previous));
                    change.charge(&shares.changes);
                    applied.push((state.ring.push(change.clone()), change));
                }
            }
            state.revision = revision;
        }
        self.watchers.announce(&applied);
    }

    pub(super) fn ring_weight(&self) -> usize {
        self.read().ring.weight()
    }

    /// Lets `shorten` drop changes from the ring.
    pub(super) fn shorten_ring(&self, shorten: impl FnOnce(&mut Ring)) {
        shorten(&mut self.write().ring);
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
        let entry = Entry::of_written(&self.row, value, object, managed);
        Some(self.pending.add(key, entry?))
    }

    pub(super) fn suffix(&self, key: &Bytes) -> Bytes {
        key.slice(self.prefix.len()..)
    }

    /// Reads a stored value. One that cannot be parsed is skipped and logged: neither a foreign value
    /// nor a bug in one kind's code may stop the reflector, and with it the reads of all resources.
    fn entry(&self, stored: &Clear, shares: &Shares) -> Option<(Bytes, Arc<Entry>)> {
        let (kv, suffix) = (&stored.kv, self.suffix(&stored.kv.key));
        let Some(text) = &stored.text else {
            self.note_unreadable(kv, "the store has lost it");
            let entry = Entry::lost(&suffix, kv.value.clone(), kv.mod_revision);
            return Some((suffix, Arc::new(entry)));
        };
        let parse = || read_entry(&self.row, &text.clear, kv.mod_revision);
        let read = std::panic::catch_unwind(AssertUnwindSafe(|| {
            match self.pending.take(kv, &text.clear) {
                Some(entry) => {
                    debug_assert!(parse().is_ok_and(|it| it.has_index_of(&entry)));
                    Ok(entry)
                }
                None => parse(),
            }
        }));
        let fault = match read {
            Ok(Ok(mut entry)) => {
                self.avoid_copy(&mut entry, kv, text, shares);
                self.unreadable_keys().remove(&suffix);
                return Some((suffix, Arc::new(entry)));
            }
            Ok(Err(_)) if is_encrypted(&text.clear) => "no key decrypts it".to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "reading it panicked".to_owned(),
        };
        self.note_unreadable(kv, &fault);
        None
    }

    fn note_unreadable(&self, kv: &KeyValue, fault: &str) {
        if self.unreadable_keys().insert(self.suffix(&kv.key)) {
            let key = String::from_utf8_lossy(&kv.key);
            tracing::error!(%key, fault, "a stored value cannot be read, so it is not served");
        }
    }

    /// Lets an entry hold the store's value and no other. A converted value moves among the entry's forms, which
    /// are sealed, so no clear text is kept.
    fn avoid_copy(&self, entry: &mut Entry, kv: &KeyValue, text: &Text, shares: &Shares) {
        let stored = if text.decrypt.is_none() && text.clear.as_ptr() != text.stored.as_ptr() {
            // Only a KMS plug-in could decrypt it again.
            text.clear.clone().into()
        } else if is_resident(&self.row) {
            text.stored.clone().into()
        } else {
            kv.value.clone()
        };
        let is_converted =
            entry.in_memory().is_some_and(|value| value.as_ptr() != text.clear.as_ptr());
        entry.attach(&shares.forms);
        if !is_resident(&self.row)
            && (is_converted || text.decrypt.is_some() || stored.in_memory().is_none())
        {
            entry.keep_head();
        }
        let decrypt = text.decrypt.clone();
        if !is_converted {
            return match decrypt {
                Some(decrypt) => entry.remake_by(stored, decrypt),
                None => entry.keep(stored),
            };
        }
        let row = self.row.clone();
        let convert: Remake = Arc::new(move |stored| match &decrypt {
            Some(decrypt) => served_value(&row, &decrypt(stored)?).ok(),
            None => served_value(&row, stored).ok(),
        });
        // The readers of a resident resource must not wait for the scratch file. Unless it is encrypted, its
        // converted value stays on the heap in the place of the stored one.
        if !is_resident(&self.row) {
            entry.convert_by(stored, convert);
        } else if text.decrypt.is_some() {
            entry.remake_by(stored, convert);
        }
    }

    /// For decisions that need every object of the resource.
    pub fn check_none_lost(&self) -> Result<(), DamagedObject> {
        self.read().objects.lost.get_min().map_or(Ok(()), |(_, entry)| entry.check_not_lost())
    }

    /// True if a lost object can be read again.
    pub(super) fn has_repaired(&self) -> bool {
        let lost = self.read().objects.lost.clone();
        lost.values().any(|entry| entry.is_repaired())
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

    /// The cached entry of a value in the store's history, if the object is still the same.
    pub fn unchanged_entry(&self, kv: &KeyValue) -> Option<Arc<Entry>> {
        self.get(&self.suffix(&kv.key)).filter(|entry| entry.mod_revision == kv.mod_revision)
    }

    /// That entry, or else a new one from the value's clear text.
    pub fn past_entry(&self, kv: &KeyValue, value: &Bytes) -> Result<Arc<Entry>, EntryError> {
        match self.unchanged_entry(kv) {
            Some(entry) => Ok(entry),
            None => read_entry(&self.row, value, kv.mod_revision).map(Arc::new),
        }
    }

    /// True if this cache has read the entry, and the current schema has changed nothing in it.
    pub fn has_as_stored(&self, entry: &Entry) -> bool {
        // A converted value of a resident resource looks like a stored one.
        entry.derived.store.is_some() && !entry.is_converted() && !is_resident(&self.row)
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
        self.snapshot_and_cursor(at_least, &Interest::Everything).0
    }

    /// The newest state, and the cursor after it. Objects that cannot concern `interest` may be missing.
    pub fn snapshot_and_cursor(&self, at_least: i64, interest: &Interest) -> (Snapshot, Cursor) {
        let state = self.read();
        (state.objects.snapshot(interest, state.revision.max(at_least)), state.ring.end())
    }

    /// The state at exactly `revision`, by reverting newer changes; `None` if the ring does not
    /// reach that far back.
    pub fn snapshot_at(&self, revision: i64, interest: &Interest) -> Option<Snapshot> {
        let state = self.read();
        let mut snapshot = state.objects.snapshot(interest, revision);
        for change in state.ring.newer_than(revision)?.filter(|it| interest.covers(&it.key)) {
            snapshot.revert(change);
        }
        Some(snapshot)
    }

    /// Makes the indexes that would have spared a list its misses. No request waits for them.
    pub fn note_misses(self: &Arc<Self>, interest: &Interest, misses: usize) {
        let needs_index = misses > MAX_UNINDEXED_MISSES && !interest.terms().is_empty();
        if !needs_index || !self.write().objects.add_indexes(interest) {
            return;
        }
        // The task ends with the last object, or with the cache.
        let cache = Arc::downgrade(self);
        base::task::spawn(async move {
            while cache.upgrade().is_some_and(|cache| cache.write().objects.fill_indexes()) {
                tokio::task::yield_now().await;
            }
        });
    }

    /// Drops the indexes that no list has used for some calls.
    pub(super) fn age_indexes(&self) {
        self.write().objects.indexes.age();
    }

    /// The objects whose `spec.nodeName` is `node`, if that is a selectable field.
    pub fn on_node(&self, node: &str) -> Objects {
        self.read().objects.on_node(node)
    }

    /// The revision before the latest `count` changes, at least one, as far as the ring reaches.
    pub fn revision_before(&self, count: usize) -> i64 {
        self.read().ring.revision_before(count)
    }

    /// One cached object, by its key after the prefix.
    pub fn get(&self, key: &[u8]) -> Option<Arc<Entry>> {
        self.read().objects.all.get(key).cloned()
    }

    pub fn len(&self) -> usize {
        self.read().objects.all.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The cursor after `revision`, and true if changes follow it already.
    pub fn cursor_after(&self, revision: i64) -> Result<(Cursor, bool), Lagged> {
        let state = self.read();
        let cursor = state.ring.after(revision)?;
        Ok((cursor, cursor != state.ring.end()))
    }

    /// The cursor after `revision` for a watcher that the ring has overtaken; `None` while the ring lacks
    /// changes after it.
    pub(super) fn rejoin(
        &self,
        overtaken: Cursor,
        revision: i64,
    ) -> Result<Option<Cursor>, Lagged> {
        self.read().ring.rejoin(overtaken, revision)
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

fn read_entry(row: &Resource, stored: &Bytes, mod_revision: i64) -> Result<Entry, EntryError> {
    let mut entry = Entry::read(row, &with_current_schema(row, stored)?, mod_revision)?;
    if let Some(custom) = row.custom.as_ref().filter(|it| it.definition.webhook.is_some()) {
        let api_version = custom.definition.api_version(custom.definition.storage());
        let head = format!("{{\"apiVersion\":\"{api_version}\"");
        entry.has_former_version =
            entry.in_memory().is_none_or(|value| !value.starts_with(head.as_bytes()));
    }
    Ok(entry)
}

/// The value of the entry that `read_entry` makes.
fn served_value(row: &Resource, stored: &Bytes) -> Result<Bytes, EntryError> {
    Ok(row.stored_form(&with_current_schema(row, stored)?)?.into_owned())
}

/// Custom objects get the fields and defaults of their current schema here, once for all readers. The
/// result is `stored` itself if that changes nothing.
fn with_current_schema(row: &Resource, stored: &Bytes) -> Result<Bytes, EntryError> {
    let Some(custom) = &row.custom else { return Ok(stored.clone()) };
    let (object, managed) = decode(stored)?;
    let value = encode_with(&custom.stored().read_stored(object), managed);
    Ok(if value == **stored { stored.clone() } else { value.into() })
}

#[cfg(test)]
mod tests {
    use base::memory::Budget;
    use objects::object::encode;
    use serde_json::json;

    use super::*;
    use crate::cache::{Attribute, Term};

    fn cache(plural: &str) -> ResourceCache {
        let rows = resources::resource::builtin();
        ResourceCache::new(rows.into_iter().find(|row| row.plural == plural).unwrap())
    }

    fn change_of(key: &str, value: Option<Bytes>) -> KeyChange {
        let key = Bytes::from(format!("/registry/{key}"));
        let kv = value.map(|value| KeyValue {
            key: key.clone(),
            value: value.into(),
            ..KeyValue::default()
        });
        (key, kv.map(Clear::from))
    }

    fn change(value: Option<&str>) -> KeyChange {
        change_of("namespaces/a", value.map(|value| value.to_owned().into()))
    }

    #[test]
    fn the_pods_of_a_node_are_found_without_the_others() {
        let (cache, shares) = (cache("pods"), Shares::of(Budget::default()));
        let steps = [("a", Some("")), ("b", Some("n")), ("c", Some("m")), ("a", Some("n"))];
        for (revision, (name, node)) in (1..).zip(steps.into_iter().chain([("b", None)])) {
            let pod = node.map(|node| {
                Bytes::from(encode(&json!({"apiVersion": "v1", "kind": "Pod",
                    "metadata": {"namespace": "x", "name": name}, "spec": {"nodeName": node}})))
            });
            cache.apply(revision, &[change_of(&format!("pods/x/{name}"), pod)], &shares);
        }
        let names = |objects: Objects| objects.values().map(|it| it.name()).collect::<String>();
        assert_eq!(["", "n", "m"].map(|node| names(cache.on_node(node))), ["", "a", "c"]);
        let on_n = Interest::Matching([Term::equals(Attribute::Field(0), "n")].into());
        assert_eq!(names(cache.snapshot_and_cursor(0, &on_n).0.objects), "a");
        assert_eq!(names(cache.snapshot_at(4, &on_n).unwrap().objects), "ab");
    }

    #[test]
    fn converted_values_stay_on_the_heap_only_if_resident_and_not_encrypted() {
        for (plural, kind, is_encrypted, is_on_heap) in [
            ("namespaces", "Namespace", false, true),
            ("namespaces", "Namespace", true, false),
            ("nodes", "Node", false, false),
            ("nodes", "Node", true, false),
        ] {
            // Upstream ends its JSON with a line break.
            let object = json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}});
            let foreign = Bytes::from(format!("{object}\n"));
            for budget in [Budget::from_bytes(0), Budget::default()] {
                let cache = cache(plural);
                let directory = cache.row.storage_prefix.trim_start_matches("/registry/");
                let (key, mut stored) = change_of(&format!("{directory}/a"), Some(foreign.clone()));
                if is_encrypted {
                    let text = stored.as_mut().unwrap().text.as_mut().unwrap();
                    text.decrypt = Some(Arc::new(|stored: &Bytes| Some(stored.clone())));
                }
                cache.apply(1, &[(key, stored)], &Shares::of(budget));
                let entry = cache.get(b"a").unwrap();
                assert_eq!(entry.in_memory().is_some(), is_on_heap, "{plural}");
                assert_eq!(entry.value().unwrap(), served_value(&cache.row, &foreign).unwrap());
            }
        }
    }

    #[test]
    fn a_value_that_cannot_be_read_is_passed_over() {
        let (cache, shares) = (cache("namespaces"), Shares::of(Budget::default()));
        let good =
            encode(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}));
        let good = String::from_utf8(good).unwrap();
        cache.apply(1, &[change(Some(&good))], &shares);
        let (cursor, _) = cache.cursor_after(1).unwrap();
        for foreign in ["no JSON", "{}", "[]", "{\"metadata\":{\"name\":7}}", ""] {
            cache.apply(2, &[change(Some(foreign))], &shares);
            assert_eq!((cache.len(), cache.changes(cursor).unwrap().0.len()), (1, 0), "{foreign}");
        }
        cache.apply(3, &[change(None)], &shares);
        let (changes, _) = cache.changes(cursor).unwrap();
        assert_eq!((cache.len(), changes.len(), changes[0].revision), (0, 1, 3));
        assert!(changes[0].previous.is_some());
    }
}
