//! Index of the objects without a controller: the candidates for adoption.
//!
//! Without it, each reconcile of each owner would scan all Pods of its namespace.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};

use client::{Cache, Delta};

use super::owner::controller_of;
use super::{Cached, lock};
use crate::objects::Light;

type ByNamespace = HashMap<String, HashSet<String>>;

/// Index that follows a cache. Must be started before the handlers that rely on it are registered.
#[derive(Clone)]
pub struct Orphans<K> {
    cache: Cache<K>,
    names: Arc<Mutex<ByNamespace>>,
}

impl<K: Cached> Orphans<K> {
    pub fn start(cache: &Cache<K>) -> Self {
        let names: Arc<Mutex<ByNamespace>> = Arc::default();
        let followed = names.clone();
        cache.on_change(move |delta| follow(&mut lock(&followed), delta));
        Self { cache: cache.clone(), names }
    }

    pub fn of_namespace(&self, namespace: &str) -> Vec<Arc<K>> {
        let names: Vec<String> =
            lock(&self.names).get(namespace).into_iter().flatten().cloned().collect();
        names.iter().filter_map(|name| self.cache.find(namespace, name)).collect()
    }
}

fn follow<K: Light>(names: &mut ByNamespace, delta: &Delta<K>) {
    let object = delta.object();
    let orphan = !matches!(delta, Delta::Deleted(_)) && controller_of(object.meta()).is_none();
    if orphan {
        names.entry(object.namespace().to_owned()).or_default().insert(object.name().to_owned());
    } else if let Some(others) = names.get_mut(object.namespace()) {
        others.remove(object.name());
        if others.is_empty() {
            names.remove(object.namespace());
        }
    }
}
