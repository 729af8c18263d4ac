//! Roles by number, so that a check gets from a binding to its rules without a lookup by name.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use slab::Slab;

use super::compiled::CompiledRole;
use crate::cache::Entry;
use crate::permission::rule::{GROUP, Rule};

/// The number of a role that exists or is bound.
#[derive(Clone, Copy)]
pub struct RoleId(usize);

struct Role {
    /// Compiled when it is first needed: most default roles never are.
    compiled: OnceLock<CompiledRole>,
    /// `None` while there are only bindings to it.
    entry: Option<Arc<Entry>>,
    grants: usize,
    key: Arc<str>,
}

/// A role's key is that in its cache: `name` for a ClusterRole, `namespace/name` for a Role.
#[derive(Default)]
pub struct Roles {
    roles: Slab<Role>,
    ids: HashMap<Arc<str>, usize>,
}

impl Roles {
    /// The rules of a role; `None` if it does not exist.
    #[inline]
    pub fn get(&self, RoleId(id): RoleId) -> Option<&CompiledRole> {
        let Role { compiled, entry, .. } = &self.roles[id];
        let entry = entry.as_ref()?;
        let compile =
            || CompiledRole::new(&Rule::of_role(&entry.resident_object().unwrap_or_default()));
        Some(compiled.get_or_init(compile))
    }

    /// Upstream's error about a role that does not exist.
    #[cold]
    pub fn missing(&self, RoleId(id): RoleId) -> String {
        let key = &*self.roles[id].key;
        let (kind, name) =
            key.split_once('/').map_or(("clusterrole", key), |(_, name)| ("role", name));
        format!("{kind}.{GROUP} {name:?} not found")
    }

    pub fn set(&mut self, key: &str, entry: Option<Arc<Entry>>) {
        let id = self.id(key);
        self.roles[id].entry = entry;
        self.roles[id].compiled.take();
        self.free_if_unused(id);
    }

    /// The number stays this role's until it is released.
    pub fn hold(&mut self, key: &str) -> RoleId {
        let id = self.id(key);
        self.roles[id].grants += 1;
        RoleId(id)
    }

    pub fn release(&mut self, RoleId(id): RoleId) {
        self.roles[id].grants -= 1;
        self.free_if_unused(id);
    }

    fn id(&mut self, key: &str) -> usize {
        *self.ids.entry(key.into()).or_insert_with_key(|key| {
            let key = key.clone();
            self.roles.insert(Role { compiled: OnceLock::new(), entry: None, grants: 0, key })
        })
    }

    fn free_if_unused(&mut self, id: usize) {
        if self.roles[id].grants == 0 && self.roles[id].entry.is_none() {
            self.ids.remove(&self.roles.remove(id).key);
        }
    }

    #[cfg(test)]
    pub fn len(&self) -> usize {
        self.roles.len().max(self.ids.len())
    }
}
