//! Webhook configurations, policies and bindings, compiled once for each change.

use std::sync::Arc;

use apiserver_core::admission::Plugins;
use apiserver_core::cache::{DamagedObject, Entry, Index, Indexed, ResourceCache};
use apiserver_core::registry::{ADMISSION_GROUP, Served};
use base::order::Order;
use bytes::Bytes;
use serde_json::Value;

use super::policy::{Binding, Policy};
use super::webhook::Webhooks;

pub(super) trait Compile {
    fn compile(object: &Value) -> Self;
}

/// Compiled objects, sorted by name. They are few and rarely change.
struct ByName<T>(Vec<(Bytes, Arc<T>)>);

impl<T> ByName<T> {
    fn search(&self, name: &[u8]) -> Result<usize, usize> {
        self.0.binary_search_by(|(other, _)| other[..].cmp(name))
    }

    fn get(&self, name: &[u8]) -> Option<Arc<T>> {
        let (_, compiled) = &self.0[self.search(name).ok()?];
        Some(compiled.clone())
    }

    fn values(&self) -> Vec<Arc<T>> {
        self.0.iter().map(|(_, compiled)| compiled.clone()).collect()
    }
}

impl<T> Default for ByName<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Compile> Indexed for ByName<T> {
    fn insert(&mut self, _: &ResourceCache, key: &Bytes, entry: &Arc<Entry>) {
        if let Some(object) = entry.resident_object() {
            let item = (key.clone(), Arc::new(T::compile(&object)));
            match self.search(key) {
                Ok(position) => self.0[position] = item,
                Err(position) => self.0.insert(position, item),
            }
        }
    }

    fn remove(&mut self, _: &ResourceCache, key: &Bytes, _: &Entry) {
        if let Ok(position) = self.search(key) {
            self.0.remove(position);
        }
    }
}

/// The objects of one resource; none if its plug-in is disabled.
pub(super) struct Compiled<T>(Option<Index<ByName<T>>>);

impl<T: Compile> Compiled<T> {
    fn check_none_lost(&self) -> Result<(), DamagedObject> {
        self.0.as_ref().map_or(Ok(()), Index::check_none_lost)
    }

    fn is_empty(&self) -> bool {
        self.0.as_ref().is_none_or(|index| index.with(|all| all.0.is_empty()))
    }

    /// In the order of their names.
    pub fn all(&self) -> Vec<Arc<T>> {
        let all = self.0.as_ref().map(|index| index.with(ByName::values));
        all.unwrap_or_default()
    }

    fn get(&self, name: &str) -> Option<Arc<T>> {
        self.0.as_ref()?.with(|all| all.get(name.as_bytes()))
    }
}

/// The webhooks and policies of one phase.
pub struct Configuration {
    pub(super) webhooks: Compiled<Webhooks>,
    policies: Compiled<Policy>,
    bindings: Compiled<Binding>,
}

impl Configuration {
    /// `phase` is the first word of its plug-ins and kinds: `Mutating` or `Validating`.
    pub fn new(phase: &str, served: &Served, plugins: &Plugins) -> Self {
        let cache = |plugin: &str, plural: &str| {
            let kind =
                served.resource(ADMISSION_GROUP, &format!("{}{plural}", phase.to_lowercase()))?;
            plugins.has(&format!("{phase}Admission{plugin}")).then(|| kind.cache.clone())
        };
        Self {
            webhooks: Compiled(cache("Webhook", "webhookconfigurations").map(Index::new)),
            policies: Compiled(cache("Policy", "admissionpolicies").map(Index::new)),
            bindings: Compiled(cache("Policy", "admissionpolicybindings").map(Index::new)),
        }
    }

    /// A lost webhook, policy or binding may apply to any write.
    pub fn check_none_lost(&self) -> Result<(), DamagedObject> {
        self.webhooks.check_none_lost()?;
        self.policies.check_none_lost()?;
        self.bindings.check_none_lost()
    }

    pub fn is_empty(&self) -> bool {
        self.webhooks.is_empty() && self.bindings.is_empty()
    }

    /// Each binding with its policy, by the names of policy and binding.
    pub(super) fn bound_policies(&self) -> Vec<(Arc<Policy>, Arc<Binding>)> {
        let mut bindings = self.bindings.all();
        bindings.order_by(|a, b| a.policy.cmp(&b.policy));
        bindings
            .into_iter()
            .filter_map(|binding| Some((self.policies.get(&binding.policy)?, binding)))
            .collect()
    }
}
