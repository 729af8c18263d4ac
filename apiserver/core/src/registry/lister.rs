//! The caches as admission plug-ins read them.

use std::cell::OnceCell;
use std::sync::Arc;

use resources::resource::Resource;
use serde_json::Value;

use super::Registry;
use crate::admission::Lister;
use crate::cache::DamagedObject;

/// Writes wait for the caches first (see [`Registry::catch_up`]), so everything that was acknowledged
/// to a client is in them.
pub(super) struct Cached<'a> {
    registry: &'a Registry,
    damaged: OnceCell<DamagedObject>,
}

impl<'a> Cached<'a> {
    /// The result of `decide`, unless an object that it asked for could not be read.
    pub fn with<T>(
        registry: &'a Registry,
        decide: impl FnOnce(&Self) -> T,
    ) -> Result<T, DamagedObject> {
        let lister = Self { registry, damaged: OnceCell::new() };
        let decision = decide(&lister);
        lister.damaged.into_inner().map_or(Ok(decision), Err)
    }

    fn checked<T>(&self, read: Result<T, DamagedObject>) -> Option<T> {
        read.map_err(|damaged| self.damaged.set(damaged)).ok()
    }
}

impl Lister for Cached<'_> {
    fn get(&self, group: &str, plural: &str, namespace: &str, name: &str) -> Option<Value> {
        self.checked(self.registry.cached(group, plural, namespace, name))?
    }

    fn get_shared(&self, plural: &str, namespace: &str, name: &str) -> Option<Arc<Value>> {
        let kind = self.registry.resource("", plural)?;
        self.checked(kind.cache.get(&kind.suffix(namespace, name))?.shared_object())?
    }

    fn list(&self, group: &str, plural: &str) -> Vec<Arc<Value>> {
        let Some(kind) = self.registry.resource(group, plural) else { return Vec::new() };
        let objects = kind.cache.snapshot(0).objects;
        objects.values().filter_map(|entry| self.checked(entry.shared_object())?).collect()
    }

    fn list_in(&self, plural: &str, namespace: &str) -> Box<dyn Iterator<Item = Value> + '_> {
        let entries = self.registry.resource("", plural).map(|kind| kind.cached_in(namespace));
        Box::new(entries.into_iter().flatten().filter_map(|entry| self.checked(entry.object())?))
    }

    fn node_label(&self, node: &str, key: &str) -> Option<String> {
        let entry = self.registry.resource("", "nodes")?.cache.get(node.as_bytes())?;
        self.checked(entry.check_not_lost())?;
        entry.label(key).map(str::to_owned)
    }

    fn resource_of(&self, api_version: &str, kind: &str) -> Option<Arc<Resource>> {
        Some(self.registry.served().kind_named(api_version, kind)?.row.clone())
    }
}
