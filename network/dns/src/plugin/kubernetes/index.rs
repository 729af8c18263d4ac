//! A secondary index of a cache.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex};

use base::spare::Spare;
use client::{Cache, Delta};

use super::object::Named;
use crate::sync::lock;

type Objects<K, O> = HashMap<K, Vec<Arc<O>>>;

pub struct Index<K, O>(Arc<Mutex<Objects<K, O>>>);

impl<K: Eq + Hash + Send + 'static, O: Named + Send + Sync + 'static> Index<K, O> {
    pub fn of(cache: &Cache<O>, keys: fn(&O) -> Vec<K>) -> Self {
        let objects = Arc::<Mutex<Objects<K, O>>>::default();
        let index = Self(objects.clone());
        cache.on_change(move |delta| apply(&mut lock(&objects), delta, keys));
        index
    }

    pub fn get(&self, key: &K) -> Vec<Arc<O>> {
        lock(&self.0).get(key).cloned().unwrap_or_default()
    }
}

fn apply<K: Eq + Hash, O: Named>(
    objects: &mut Objects<K, O>,
    delta: &Delta<O>,
    keys: fn(&O) -> Vec<K>,
) {
    if let Delta::Updated { old, .. } | Delta::Deleted(old) = delta {
        for key in keys(old) {
            let Some(list) = objects.get_mut(&key) else { continue };
            list.retain(|one| (one.name(), one.namespace()) != (old.name(), old.namespace()));
            if list.is_empty() {
                objects.remove(&key);
                objects.release_spare();
            }
        }
    }
    if let Delta::Updated { new, .. } | Delta::Added(new) = delta {
        for key in keys(new) {
            objects.entry(key).or_insert_with(|| Vec::with_capacity(1)).push(new.clone());
        }
    }
}
