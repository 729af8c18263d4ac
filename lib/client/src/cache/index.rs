//! Index of one kind's objects by namespace and name, with its secondary indexes. Synchronous, no IO.

use std::any::TypeId;
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use base::spare::Spare;

use super::object::{Delta, Object};
use super::terms::{Postings, Term};

type Terms = Box<dyn Fn(&dyn Object) -> Vec<Term> + Send + Sync>;

/// The definition of a secondary index.
pub(super) struct AnyIndexer {
    /// Type of the function `terms`.
    pub id: TypeId,
    terms: Terms,
}

impl AnyIndexer {
    /// Allocates nothing, since `terms` has no size.
    pub fn new<F: Fn(&dyn Object) -> Vec<Term> + Send + Sync + 'static>(terms: F) -> Self {
        const { assert!(size_of::<F>() == 0, "an index is known by the type of its function") };
        Self { id: TypeId::of::<F>(), terms: Box::new(terms) }
    }
}

struct Secondary {
    id: TypeId,
    terms: Terms,
    postings: Postings<dyn Object>,
}

/// An object that compares as its name, so that the index needs no copy of the name.
struct ByName(Arc<dyn Object>);

impl Borrow<str> for ByName {
    fn borrow(&self) -> &str {
        self.0.name()
    }
}

impl Ord for ByName {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.name().cmp(other.0.name())
    }
}

impl PartialOrd for ByName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for ByName {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for ByName {}

#[derive(Default)]
pub(super) struct Index {
    namespaces: HashMap<Box<str>, BTreeSet<ByName>>,
    secondaries: Vec<Secondary>,
    len: usize,
}

fn key(object: &Arc<dyn Object>) -> (&str, &str) {
    (object.namespace(), object.name())
}

impl Index {
    pub fn get(&self, namespace: &str, name: &str) -> Option<&Arc<dyn Object>> {
        self.namespaces.get(namespace)?.get(name).map(|entry| &entry.0)
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<dyn Object>> {
        self.namespaces.values().flatten().map(|entry| &entry.0)
    }

    pub fn namespace(&self, namespace: &str) -> impl Iterator<Item = &Arc<dyn Object>> {
        self.namespaces.get(namespace).into_iter().flatten().map(|entry| &entry.0)
    }

    pub fn postings(&self, id: TypeId) -> Option<&Postings<dyn Object>> {
        self.secondaries.iter().find(|known| known.id == id).map(|known| &known.postings)
    }

    /// Builds a secondary index, unless it exists.
    pub fn build(&mut self, indexer: AnyIndexer) {
        let AnyIndexer { id, terms } = indexer;
        if self.postings(id).is_none() {
            let mut postings = Postings::default();
            self.iter().for_each(|object| postings.insert(&terms(&**object), object));
            self.secondaries.push(Secondary { id, terms, postings });
        }
    }

    /// The stored object, if it is this very version.
    pub fn same(&self, object: &Arc<dyn Object>) -> Option<&Arc<dyn Object>> {
        let (namespace, name) = key(object);
        let meta = object.metadata();
        self.get(namespace, name).filter(|known| {
            meta.resource_version.is_some()
                && known.metadata().resource_version == meta.resource_version
                && known.metadata().uid == meta.uid
        })
    }

    /// Stores the object. If its uid differs from the stored one, the watch missed a deletion: both
    /// changes are returned.
    pub fn upsert(&mut self, new: Arc<dyn Object>) -> Vec<Delta<dyn Object>> {
        if self.same(&new).is_some() {
            return Vec::new();
        }
        match self.insert(&new) {
            None => vec![Delta::Added(new)],
            Some(old) if old.metadata().uid == new.metadata().uid => {
                vec![Delta::Updated { old, new }]
            }
            Some(old) => vec![Delta::Deleted(old), Delta::Added(new)],
        }
    }

    /// Removes the object and returns the deletion with the last state from the server. `None` if
    /// the object was not in the index.
    pub fn remove(&mut self, last: Arc<dyn Object>) -> Option<Delta<dyn Object>> {
        let (namespace, name) = key(&last);
        let names = self.namespaces.get_mut(namespace)?;
        let stored = names.take(name)?.0;
        if names.is_empty() {
            self.namespaces.remove(namespace);
            self.namespaces.release_spare();
        }
        self.unlist(&stored);
        Some(Delta::Deleted(last))
    }

    /// Replaces the content with `all`, the result of a complete list.
    pub fn replace(&mut self, all: Vec<Arc<dyn Object>>) -> Vec<Delta<dyn Object>> {
        let mut gone: Vec<Arc<dyn Object>> = Vec::new();
        if self.len > 0 {
            let listed: HashSet<(&str, &str)> = all.iter().map(key).collect();
            gone.extend(self.iter().filter(|one| !listed.contains(&key(one))).cloned());
        }
        let mut deltas: Vec<Delta<dyn Object>> =
            gone.into_iter().filter_map(|object| self.remove(object)).collect();
        deltas.extend(all.into_iter().flat_map(|object| self.upsert(object)));
        deltas
    }

    /// Returns the object that had the name.
    fn insert(&mut self, object: &Arc<dyn Object>) -> Option<Arc<dyn Object>> {
        let names = self.namespaces.entry(object.namespace().into()).or_default();
        let old = names.replace(ByName(object.clone())).map(|old| old.0);
        if let Some(old) = &old {
            self.unlist(old);
        }
        for Secondary { terms, postings, .. } in &mut self.secondaries {
            postings.insert(&terms(&**object), object);
        }
        self.len += 1;
        old
    }

    fn unlist(&mut self, object: &Arc<dyn Object>) {
        for Secondary { terms, postings, .. } in &mut self.secondaries {
            postings.remove(&terms(&**object), object);
        }
        self.len -= 1;
    }
}
