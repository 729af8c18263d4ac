//! Index of one kind's objects by namespace and name, with its secondary indexes. Synchronous, no IO.

use std::any::TypeId;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use base::spare::Spare;
use kube::Resource;

use super::lookup::Indexer;
use super::terms::{Postings, Term};

/// One change of a cache. Consumers reconcile from the cache's state; a delta only tells which
/// object changed.
#[derive(Clone, Debug)]
pub enum Delta<K> {
    Added(Arc<K>),
    Updated { old: Arc<K>, new: Arc<K> },
    Deleted(Arc<K>),
}

impl<K> Delta<K> {
    /// The object after the change, or its last known state if it was deleted.
    pub fn object(&self) -> &Arc<K> {
        match self {
            Delta::Added(object) | Delta::Deleted(object) => object,
            Delta::Updated { new, .. } => new,
        }
    }
}

type Terms<K> = Box<dyn Fn(&K) -> Vec<Term> + Send + Sync>;

struct Secondary<K> {
    /// Type of the function `terms`.
    id: TypeId,
    terms: Terms<K>,
    postings: Postings<K>,
}

pub(super) struct Index<K> {
    namespaces: HashMap<Box<str>, BTreeMap<Box<str>, Arc<K>>>,
    secondaries: Vec<Secondary<K>>,
    len: usize,
}

impl<K> Default for Index<K> {
    fn default() -> Self {
        Self { namespaces: HashMap::new(), secondaries: Vec::new(), len: 0 }
    }
}

fn key<K: Resource>(object: &K) -> (&str, &str) {
    let meta = object.meta();
    (meta.namespace.as_deref().unwrap_or_default(), meta.name.as_deref().unwrap_or_default())
}

impl<K: Resource> Index<K> {
    pub fn get(&self, namespace: &str, name: &str) -> Option<&Arc<K>> {
        self.namespaces.get(namespace)?.get(name)
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<K>> {
        self.namespaces.values().flat_map(BTreeMap::values)
    }

    pub fn namespace(&self, namespace: &str) -> impl Iterator<Item = &Arc<K>> {
        self.namespaces.get(namespace).into_iter().flat_map(BTreeMap::values)
    }

    pub fn postings(&self, id: TypeId) -> Option<&Postings<K>> {
        self.secondaries.iter().find(|known| known.id == id).map(|known| &known.postings)
    }

    /// Builds a secondary index, unless it exists.
    pub fn build<F: Indexer<K>>(&mut self, terms: F) {
        let id = TypeId::of::<F>();
        if self.postings(id).is_none() {
            let mut postings = Postings::default();
            self.iter().for_each(|object| postings.insert(&terms(&**object), object));
            self.secondaries.push(Secondary { id, terms: Box::new(terms), postings });
        }
    }

    /// The stored object, if it is this very version.
    pub fn same(&self, object: &K) -> Option<&Arc<K>> {
        let ((namespace, name), meta) = (key(object), object.meta());
        self.get(namespace, name).filter(|known| {
            meta.resource_version.is_some()
                && known.meta().resource_version == meta.resource_version
                && known.meta().uid == meta.uid
        })
    }

    /// Stores the object. If its uid differs from the stored one, the watch missed a deletion: both
    /// changes are returned.
    pub fn upsert(&mut self, new: Arc<K>) -> Vec<Delta<K>> {
        if self.same(&new).is_some() {
            return Vec::new();
        }
        match self.insert(&new) {
            None => vec![Delta::Added(new)],
            Some(old) if old.meta().uid == new.meta().uid => vec![Delta::Updated { old, new }],
            Some(old) => vec![Delta::Deleted(old), Delta::Added(new)],
        }
    }

    /// Removes the object and returns the deletion with the last state from the server. `None` if
    /// the object was not in the index.
    pub fn remove(&mut self, last: Arc<K>) -> Option<Delta<K>> {
        let (namespace, name) = key(&*last);
        let names = self.namespaces.get_mut(namespace)?;
        let stored = names.remove(name)?;
        if names.is_empty() {
            self.namespaces.remove(namespace);
            self.namespaces.release_spare();
        }
        self.unlist(&stored);
        Some(Delta::Deleted(last))
    }

    /// Replaces the content with `all`, the result of a complete list.
    pub fn replace(&mut self, all: Vec<Arc<K>>) -> Vec<Delta<K>> {
        let mut gone: Vec<Arc<K>> = Vec::new();
        if self.len > 0 {
            let listed: HashSet<(&str, &str)> = all.iter().map(|one| key::<K>(one)).collect();
            gone.extend(self.iter().filter(|one| !listed.contains(&key::<K>(one))).cloned());
        }
        let mut deltas: Vec<Delta<K>> =
            gone.into_iter().filter_map(|object| self.remove(object)).collect();
        deltas.extend(all.into_iter().flat_map(|object| self.upsert(object)));
        deltas
    }

    /// Returns the object that had the name.
    fn insert(&mut self, object: &Arc<K>) -> Option<Arc<K>> {
        let (namespace, name) = key::<K>(object);
        let names = self.namespaces.entry(namespace.into()).or_default();
        let old = names.insert(name.into(), object.clone());
        if let Some(old) = &old {
            self.unlist(old);
        }
        for Secondary { terms, postings, .. } in &mut self.secondaries {
            postings.insert(&terms(&**object), object);
        }
        self.len += 1;
        old
    }

    fn unlist(&mut self, object: &Arc<K>) {
        for Secondary { terms, postings, .. } in &mut self.secondaries {
            postings.remove(&terms(&**object), object);
        }
        self.len -= 1;
    }
}
