//! The served resources, and everything that is derived from them: look-up, discovery, OpenAPI.
//!
//! One immutable value. When a resource comes or goes, the registry replaces it whole; a request
//! that began before sees the old set to its end.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use api::resource::Resource;

use super::Kind;
use crate::cache::{Caches, ResourceCache};
use crate::{discovery, openapi};

pub struct Served {
    /// By group, version and plural.
    kinds: HashMap<(String, String, String), Arc<Kind>>,
    rows: Vec<Arc<Resource>>,
    /// Address of the server in `/api`.
    address: String,
    // Documents cost some milliseconds for all resources, which a start need not wait for.
    discovery: OnceLock<discovery::Documents>,
    openapi: OnceLock<openapi::Documents>,
}

impl Served {
    /// `caches` has one for the storage prefix of every row.
    pub fn new(rows: Vec<Arc<Resource>>, caches: &Caches, address: String) -> Self {
        let mut kinds = HashMap::new();
        let mut by_prefix = HashMap::new();
        // Stored versions first: the others are views of them.
        let (views, stored): (Vec<_>, Vec<_>) =
            rows.iter().partition(|row| row.conversion.is_some());
        for row in stored.into_iter().chain(views) {
            let prefix = ResourceCache::prefix_of(row);
            let Some(cache) = caches.get(&prefix) else { continue };
            let kind = match (row.conversion.is_some(), by_prefix.get(&prefix)) {
                (true, Some(stored)) => Kind::view_of(Arc::clone(stored), row.clone()),
                _ => Kind::new(row.clone(), cache.clone()),
            };
            let kind = Arc::new(kind);
            by_prefix.entry(prefix).or_insert_with(|| kind.clone());
            let key = (row.group.to_string(), row.version.to_string(), row.plural.to_string());
            kinds.insert(key, kind);
        }
        Self { kinds, rows, address, discovery: OnceLock::new(), openapi: OnceLock::new() }
    }

    pub fn kind(&self, group: &str, version: &str, plural: &str) -> Option<&Arc<Kind>> {
        // A tuple of Strings cannot be looked up by borrowed parts; three allocations per request
        // are fine.
        self.kinds.get(&(group.to_owned(), version.to_owned(), plural.to_owned()))
    }

    /// A resource by group and plural, in its stored version.
    pub fn resource(&self, group: &str, plural: &str) -> Option<&Arc<Kind>> {
        self.kinds.values().find(|kind| kind.is(group, plural) && kind.row.conversion.is_none())
    }

    pub fn kinds(&self) -> impl Iterator<Item = &Arc<Kind>> {
        self.kinds.values()
    }

    pub fn discovery(&self) -> &discovery::Documents {
        self.discovery.get_or_init(|| discovery::Documents::new(&self.rows, &self.address))
    }

    pub fn openapi(&self) -> &openapi::Documents {
        self.openapi.get_or_init(|| openapi::Documents::new(&self.rows))
    }

    pub fn address(&self) -> &str {
        &self.address
    }
}
