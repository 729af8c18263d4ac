//! Secondary indexes: objects by terms, such as their owner, their node or a label.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::{Arc, LazyLock};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::selector::{LabelSelector, Operator, Requirement};

/// Keyed, so that nobody can choose values whose hashes collide.
pub(crate) static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// The hash of a value by which objects are looked up. An index keeps no strings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Term(u64);

impl Term {
    pub fn of(value: impl Hash) -> Self {
        Self(HASHER.hash_one(value))
    }

    pub fn label(namespace: &str, key: &str, value: &str) -> Self {
        Self::of((namespace, key, value))
    }

    /// One term for each label of an object.
    pub fn labels(metadata: &ObjectMeta) -> Vec<Self> {
        let namespace = metadata.namespace.as_deref().unwrap_or_default();
        Self::pairs(namespace, metadata.labels.iter().flatten())
    }

    /// One term for each label of a map.
    pub fn pairs<'a>(
        namespace: &str,
        labels: impl IntoIterator<Item = (&'a String, &'a String)>,
    ) -> Vec<Self> {
        labels.into_iter().map(|(key, value)| Self::label(namespace, key, value)).collect()
    }

    /// The labels that every object has which the selector matches. There may be none.
    pub fn required(namespace: &str, selector: &LabelSelector) -> Vec<Self> {
        let term = |one: &Requirement| match (one.operator(), one.values()) {
            (Operator::In | Operator::Equals | Operator::DoubleEquals, [value]) => {
                Some(Self::label(namespace, one.key(), value))
            }
            _ => None,
        };
        selector.requirements().iter().filter_map(term).collect()
    }

    /// The term of an object that selects others: one label that it requires, or else its namespace.
    /// See [`Cache::selecting`](super::Cache::selecting).
    pub fn selector(namespace: &str, required: &[Self]) -> Vec<Self> {
        vec![required.first().copied().unwrap_or_else(|| Self::of(namespace))]
    }
}

/// Objects by term. An object is known by its address, so the one that was inserted has to be removed.
pub struct Postings<T: ?Sized>(BTreeSet<Posting<T>>);

impl<T: ?Sized> Default for Postings<T> {
    fn default() -> Self {
        Self(BTreeSet::new())
    }
}

impl<T: ?Sized> Postings<T> {
    pub fn insert(&mut self, terms: &[Term], object: &Arc<T>) {
        for term in terms {
            self.0.insert(Posting::new(*term, object));
        }
    }

    pub fn remove(&mut self, terms: &[Term], object: &Arc<T>) {
        for term in terms {
            self.0.remove(&Posting::new(*term, object));
        }
    }

    pub fn with(&self, term: Term) -> impl Iterator<Item = &Arc<T>> {
        self.0
            .range(Posting { term, object: None }..)
            .take_while(move |posting| posting.term == term)
            .filter_map(|posting| posting.object.as_ref())
    }

    /// The objects with all terms, in a time that depends only on the rarest. None without terms.
    pub fn with_all(&self, terms: &[Term]) -> Vec<&Arc<T>> {
        let mut lists: Vec<_> = terms.iter().map(|term| self.with(*term)).collect();
        let mut rarest = None;
        while rarest.is_none() && !lists.is_empty() {
            rarest = lists.iter_mut().position(|list| list.next().is_none());
        }
        let mut found: Vec<&Arc<T>> =
            rarest.into_iter().flat_map(|index| self.with(terms[index])).collect();
        if terms.len() > 1 {
            found.retain(|object| {
                terms.iter().all(|term| self.0.contains(&Posting::new(*term, object)))
            });
        }
        found
    }
}

/// One term of one object. Postings are ordered by term, and then by the object's address.
struct Posting<T: ?Sized> {
    term: Term,
    /// `None` only in the lower bound of a search.
    object: Option<Arc<T>>,
}

impl<T: ?Sized> Posting<T> {
    fn new(term: Term, object: &Arc<T>) -> Self {
        Self { term, object: Some(object.clone()) }
    }

    fn address(&self) -> usize {
        self.object.as_ref().map_or(0, |object| Arc::as_ptr(object).addr())
    }
}

impl<T: ?Sized> Ord for Posting<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.term.cmp(&other.term).then_with(|| self.address().cmp(&other.address()))
    }
}

impl<T: ?Sized> PartialOrd for Posting<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T: ?Sized> PartialEq for Posting<T> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl<T: ?Sized> Eq for Posting<T> {}
