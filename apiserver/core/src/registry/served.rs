//! The served resources, and everything that is derived from them: look-up, discovery, OpenAPI.
//!
//! One immutable value. When a resource comes or goes, the registry replaces it whole; a request
//! that began before sees the old set to its end.

use std::any::Any;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use resources::resource::Resource;

use super::Kind;
use crate::api_service::{Remote, Remotes};
use crate::cache::{Caches, ResourceCache};

#[derive(Default)]
pub struct Served {
    /// By plural. Namesakes are sorted by group, since each group of a large provider may have one.
    kinds: HashMap<String, Vec<Arc<Kind>>>,
    rows: Vec<Arc<Resource>>,
    remotes: Remotes,
    /// True if the apiserver answers for `metrics.k8s.io` itself.
    pub has_own_metrics: bool,
    /// Address of the server in `/api`.
    address: String,
    documents: OnceLock<Box<dyn Any + Send + Sync>>,
}

/// The positions of a group's versions among namesakes.
fn versions_of(namesakes: &[Arc<Kind>], group: &str) -> Range<usize> {
    let start = namesakes.partition_point(|kind| *kind.row.group < *group);
    let count = namesakes[start..].iter().take_while(|kind| kind.row.group == group).count();
    start..start + count
}

impl Served {
    /// An empty set.
    pub fn at(address: String) -> Self {
        Self { address, ..Self::default() }
    }

    /// The set with other resources. `caches` has one for the storage prefix of every row. Unchanged kinds
    /// are kept, with their compiled rules and their connections.
    pub fn with_rows(&self, rows: Vec<Arc<Resource>>, caches: &Caches) -> Self {
        let mut kinds = HashMap::<String, Vec<Arc<Kind>>>::new();
        let mut by_prefix = HashMap::new();
        // Stored versions first: the others are views of them.
        let (views, stored): (Vec<_>, Vec<_>) =
            rows.iter().partition(|row| row.conversion.is_some());
        for row in stored.into_iter().chain(views) {
            let prefix = ResourceCache::prefix_of(row);
            let Some(cache) = caches.get(&prefix) else { continue };
            let old = self.kind(&row.group, &row.version, &row.plural);
            let is_same =
                |old: &&Arc<Kind>| Arc::ptr_eq(&old.row, row) && Arc::ptr_eq(&old.cache, cache);
            let stored = by_prefix.get(&prefix).filter(|_| row.conversion.is_some());
            let kind = match (stored, old.filter(is_same)) {
                (Some(stored), _) => Arc::new(Kind::view_of(Arc::clone(stored), row.clone())),
                (None, Some(same)) => same.clone(),
                (None, None) => Arc::new(Kind::new(row.clone(), cache.clone())),
            };
            by_prefix.entry(prefix).or_insert_with(|| kind.clone());
            let namesakes = kinds.entry(row.plural.to_string()).or_default();
            let mut versions = versions_of(namesakes, &row.group);
            let end = versions.end;
            match versions.find(|at| namesakes[*at].row.version == row.version) {
                Some(at) => namesakes[at] = kind,
                None => namesakes.insert(end, kind),
            }
        }
        let remotes = self.remotes.clone();
        let has_own_metrics = self.has_own_metrics;
        Self { kinds, rows, remotes, has_own_metrics, ..Self::at(self.address.clone()) }
    }

    /// The set with or without the aggregated API of an APIService.
    pub fn with_remote(&self, name: &str, remote: Option<Remote>) -> Self {
        let mut remotes = self.remotes.clone();
        match remote {
            Some(remote) => remotes.insert(name.to_owned(), Arc::new(remote)),
            None => remotes.remove(name),
        };
        Self { remotes, ..self.copied() }
    }

    pub fn with_own_metrics(&self) -> Self {
        Self { has_own_metrics: true, ..self.copied() }
    }

    pub fn with_address(&self, address: String) -> Self {
        Self { address, ..self.copied() }
    }

    /// The same set, without what is derived from it.
    fn copied(&self) -> Self {
        let (kinds, rows, remotes) = (self.kinds.clone(), self.rows.clone(), self.remotes.clone());
        let has_own_metrics = self.has_own_metrics;
        Self { kinds, rows, remotes, has_own_metrics, ..Self::at(self.address.clone()) }
    }

    pub fn remotes(&self) -> &Remotes {
        &self.remotes
    }

    fn versions(&self, group: &str, plural: &str) -> &[Arc<Kind>] {
        self.kinds.get(plural).map_or(&[], |namesakes| &namesakes[versions_of(namesakes, group)])
    }

    pub fn kind(&self, group: &str, version: &str, plural: &str) -> Option<&Arc<Kind>> {
        self.versions(group, plural).iter().find(|kind| kind.row.version == version)
    }

    /// A resource by the `apiVersion` and `kind` of its objects.
    pub fn kind_named(&self, api_version: &str, name: &str) -> Option<&Arc<Kind>> {
        self.kinds().find(|kind| kind.row.kind == name && kind.row.api_version() == api_version)
    }

    /// A resource by group and plural, in its stored version.
    pub fn resource(&self, group: &str, plural: &str) -> Option<&Arc<Kind>> {
        self.versions(group, plural).iter().find(|kind| kind.row.conversion.is_none())
    }

    pub fn kinds(&self) -> impl Iterator<Item = &Arc<Kind>> {
        self.kinds.values().flatten()
    }

    pub fn rows(&self) -> &[Arc<Resource>] {
        &self.rows
    }

    /// The cache of the documents that describe this set, which is dropped with it. Its type belongs to the crate
    /// that renders them.
    pub fn documents<T: Any + Default + Send + Sync>(&self) -> &T {
        let documents = self.documents.get_or_init(|| Box::new(T::default()));
        documents.downcast_ref().expect("a server has one type of documents")
    }

    pub fn address(&self) -> &str {
        &self.address
    }
}
