//! The objects of one resource, by key, by node, and by what its lists select.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use imbl::OrdMap;
use resources::resource::Resource;

use super::ranks::Ranks;
use super::selector_index::SelectorIndexes;
use super::snapshot::Lookup;
use super::{Attribute, Entry, Interest, Snapshot};

/// Objects by their key after the prefix. A persistent map: a clone is a snapshot and costs one
/// reference.
pub type Objects = OrdMap<Bytes, Arc<Entry>>;

/// The sorted keys whose entries were added, removed or replaced between two snapshots.
pub fn changed_keys<'o>(old: &'o Objects, new: &'o Objects) -> Vec<&'o Bytes> {
    let mut old = old.iter().peekable();
    let mut new = new.iter().peekable();
    let mut keys = Vec::new();
    loop {
        let order = match (old.peek(), new.peek()) {
            (None, None) => return keys,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((_, before)), Some((_, after))) if Arc::ptr_eq(before, after) => {
                old.next();
                new.next();
                continue;
            }
            (Some((before, _)), Some((after, _))) => before.cmp(after),
        };
        let before = old.next_if(|_| order.is_le());
        let after = new.next_if(|_| order.is_ge());
        keys.extend(before.or(after).map(|(key, _)| key));
    }
}

/// Position of `spec.nodeName` among the row's selectable fields.
pub(super) fn node_field(row: &Resource) -> Option<usize> {
    row.selectable_fields.iter().position(|field| field == "spec.nodeName")
}

fn set_or_remove(objects: &mut Objects, key: &Bytes, entry: Option<&Arc<Entry>>) {
    if let Some(entry) = entry {
        objects.insert(key.clone(), entry.clone());
    } else if !objects.is_empty() {
        objects.remove(key);
    }
}

pub(super) struct Contents {
    pub all: Objects,
    /// Those of them that are lost.
    pub lost: Objects,
    /// Those that any selector may match: the lost ones, and those of a former storage version.
    unindexed: Objects,
    node_field: Option<usize>,
    /// Every kubelet lists its pods, so without this their lists cost nodes times pods.
    by_node: HashMap<Box<str>, Objects>,
    ranks: Ranks,
    pub indexes: SelectorIndexes,
}

impl Contents {
    pub fn new(row: &Resource) -> Self {
        Self {
            all: Objects::new(),
            lost: Objects::new(),
            unindexed: Objects::new(),
            node_field: node_field(row),
            by_node: HashMap::new(),
            ranks: Ranks::default(),
            indexes: SelectorIndexes::default(),
        }
    }

    fn node_of<'e>(&self, entry: Option<&'e Arc<Entry>>) -> Option<&'e str> {
        entry?.field_at(self.node_field?)
    }

    /// Sets or removes an object, and returns the one that was there.
    pub fn set(&mut self, key: &Bytes, entry: Option<&Arc<Entry>>) -> Option<Arc<Entry>> {
        let previous = match entry {
            Some(entry) => self.all.insert(key.clone(), entry.clone()),
            None => self.all.remove(key),
        };
        match (&previous, entry) {
            (None, Some(_)) => self.ranks.added(&self.all, key),
            (Some(_), None) => self.ranks.removed(key),
            (None, None) | (Some(_), Some(_)) => {}
        }
        self.indexes.update(key, previous.as_deref(), entry.map(Arc::as_ref));
        set_or_remove(&mut self.lost, key, entry.filter(|entry| entry.is_lost()));
        let unindexed = entry.filter(|entry| entry.is_lost() || entry.has_former_version);
        set_or_remove(&mut self.unindexed, key, unindexed);
        let node = self.node_of(entry);
        if let Some(former) = self.node_of(previous.as_ref()).filter(|former| node != Some(*former))
            && let Some(objects) = self.by_node.get_mut(former)
        {
            objects.remove(key);
            if objects.is_empty() {
                self.by_node.remove(former);
            }
        }
        if let Some((node, entry)) = node.zip(entry) {
            self.by_node.entry(node.into()).or_default().insert(key.clone(), entry.clone());
        }
        previous
    }

    pub fn on_node(&self, node: &str) -> Objects {
        self.by_node.get(node).cloned().unwrap_or_default()
    }

    /// At least the objects that can concern `interest`.
    pub fn snapshot(&self, interest: &Interest, revision: i64) -> Snapshot {
        let (objects, ranks) = match interest.node(self.node_field) {
            Some(node) => (self.on_node(node).union(self.unindexed.clone()), Ranks::default()),
            None => (self.all.clone(), self.ranks.clone()),
        };
        let terms = interest.terms().iter();
        let lookups = terms
            .filter_map(|term| Some(Lookup::new(term, self.indexes.postings(&term.attribute)?)))
            .collect();
        Snapshot { objects, revision, ranks, lookups, unindexed: self.unindexed.clone() }
    }

    /// Adds the indexes that `interest` lacks. True if there is one to fill.
    pub fn add_indexes(&mut self, interest: &Interest) -> bool {
        let node = self.node_field.map(Attribute::Field);
        let mut has_added = false;
        for attribute in interest.terms().iter().map(|term| &term.attribute) {
            // A namespace is a range of keys, and a node has a map of its own.
            if *attribute != Attribute::Namespace && Some(attribute) != node.as_ref() {
                has_added |= self.indexes.add(attribute);
            }
        }
        has_added
    }

    /// Takes one step of filling. False if all indexes were complete.
    pub fn fill_indexes(&mut self) -> bool {
        self.indexes.fill(&self.all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_keys_with_another_entry_have_changed() {
        let object = |key: &'static str| {
            (Bytes::from(key), Arc::new(Entry::lost(key.as_bytes(), Bytes::new().into(), 1)))
        };
        let old = Objects::from_iter(["a", "c", "d", "e", "g"].map(object));
        let mut new = old.without(&b"a"[..]).without(&b"g"[..]);
        new.extend(["b", "d", "f"].map(object));
        assert_eq!(changed_keys(&old, &new), ["a", "b", "d", "f", "g"]);
        assert_eq!(changed_keys(&new, &old), ["a", "b", "d", "f", "g"]);
        assert!(changed_keys(&new, &new).is_empty());
    }
}
