//! Lookups in secondary indexes. The function that gives an object's terms stands for its index, which is
//! built at the first lookup and from then on changes together with the cache.

use std::sync::Arc;

use objects::selector::LabelSelector;

use super::index::AnyIndexer;
use super::object::downcast_all;
use super::{AnyCache, Cache, Object, Term};

/// A function that gives the terms of an object and captures nothing.
pub trait Indexer<K>: Fn(&K) -> Vec<Term> + Send + Sync + 'static {}

impl<K, F: Fn(&K) -> Vec<Term> + Send + Sync + 'static> Indexer<K> for F {}

fn owners(object: &dyn Object) -> Vec<Term> {
    object.metadata().owner_references.iter().flatten().map(|owner| Term::of(&owner.uid)).collect()
}

fn labels(object: &dyn Object) -> Vec<Term> {
    Term::labels(object.metadata())
}

/// All typed lookups go through this one closure, so that an indexer has one type and thus one index.
fn erase<K: Object>(index: impl Indexer<K>) -> AnyIndexer {
    AnyIndexer::new(move |object| index(object.typed()))
}

impl<K: Object> Cache<K> {
    /// The objects that have the term, in no particular order.
    pub fn with(&self, index: impl Indexer<K>, term: Term) -> Vec<Arc<K>> {
        downcast_all(self.untyped.with(erase(index), term))
    }

    /// The objects that have all of these terms, in no particular order. None without terms.
    pub fn with_all(&self, index: impl Indexer<K>, terms: &[Term]) -> Vec<Arc<K>> {
        downcast_all(self.untyped.with_all(erase(index), terms))
    }

    /// The objects for which the predicate holds, in no particular order. It gets an index too.
    pub fn matching(&self, holds: impl Fn(&K) -> bool + Send + Sync + 'static) -> Vec<Arc<K>> {
        let index = move |object: &K| Vec::from_iter(holds(object).then(|| Term::of(())));
        self.with(index, Term::of(()))
    }

    pub fn count(&self, index: impl Indexer<K>, term: Term) -> usize {
        self.untyped.count(erase(index), term)
    }

    /// The objects with an ownerReference to `uid`, in no particular order.
    pub fn owned_by(&self, uid: &str) -> Vec<Arc<K>> {
        downcast_all(self.untyped.owned_by(uid))
    }

    /// The objects of a namespace that the selector matches, sorted by name.
    pub fn selected(&self, namespace: &str, selector: &LabelSelector) -> Vec<Arc<K>> {
        downcast_all(self.untyped.selected(namespace, selector))
    }

    /// The objects of a namespace that have these labels, sorted by name.
    pub fn labelled(&self, namespace: &str, required: &[Term]) -> Vec<Arc<K>> {
        downcast_all(self.untyped.labelled(namespace, required))
    }

    /// The objects that may select one with these labels, by an index of [`Term::selector`]. The caller
    /// has to match their selectors.
    pub fn selecting(
        &self,
        index: impl Indexer<K>,
        namespace: &str,
        labels: &[Term],
    ) -> Vec<Arc<K>> {
        downcast_all(self.untyped.selecting(erase(index), namespace, labels))
    }
}

impl AnyCache {
    fn with(&self, index: AnyIndexer, term: Term) -> Vec<Arc<dyn Object>> {
        self.read_postings(index, |postings| postings.with(term).cloned().collect())
    }

    fn with_all(&self, index: AnyIndexer, terms: &[Term]) -> Vec<Arc<dyn Object>> {
        self.read_postings(index, |all| all.with_all(terms).into_iter().cloned().collect())
    }

    fn count(&self, index: AnyIndexer, term: Term) -> usize {
        self.read_postings(index, |postings| postings.with(term).count())
    }

    fn owned_by(&self, uid: &str) -> Vec<Arc<dyn Object>> {
        let mut owned = self.with(AnyIndexer::new(owners), Term::of(uid));
        owned.retain(|one| {
            one.metadata().owner_references.iter().flatten().any(|its| its.uid == uid)
        });
        owned
    }

    fn selected(&self, namespace: &str, selector: &LabelSelector) -> Vec<Arc<dyn Object>> {
        let mut found = self.labelled(namespace, &Term::required(namespace, selector));
        found.retain(|one| {
            selector.matches(|key| one.metadata().labels.as_ref()?.get(key).map(String::as_str))
        });
        found
    }

    fn labelled(&self, namespace: &str, required: &[Term]) -> Vec<Arc<dyn Object>> {
        if required.is_empty() {
            return self.list_namespace(namespace);
        }
        let mut found = self.with_all(AnyIndexer::new(labels), required);
        found.sort_unstable_by(|one, other| one.metadata().name.cmp(&other.metadata().name));
        found
    }

    fn selecting(
        &self,
        index: AnyIndexer,
        namespace: &str,
        labels: &[Term],
    ) -> Vec<Arc<dyn Object>> {
        let terms = labels.iter().copied().chain([Term::of(namespace)]);
        self.read_postings(index, |all| terms.flat_map(|term| all.with(term)).cloned().collect())
    }
}
