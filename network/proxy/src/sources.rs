//! Services with their EndpointSlices, and the record of those that have changed.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use client::cache::Config;
use client::{Cache, Delta, ObjectKey};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::model::{Endpoint, Locality};
use crate::objects::{ENDPOINT_SLICE, Object, SERVICE, SERVICE_NAME, items, parsed, text};

pub struct Sources {
    pub services: Cache<Object>,
    slices: Cache<Object>,
    index: Arc<Mutex<Index>>,
}

#[derive(Default)]
struct Index {
    /// By Service, then by their own key.
    slices: HashMap<ObjectKey, BTreeMap<ObjectKey, Arc<Object>>>,
    changed: HashSet<ObjectKey>,
}

fn lock(index: &Mutex<Index>) -> MutexGuard<'_, Index> {
    index.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Sources {
    pub fn start(
        client: &kube::Client,
        selectors: Config,
        wake: &Arc<Notify>,
        stop: &CancellationToken,
    ) -> Self {
        let index = Arc::<Mutex<Index>>::default();
        let follow = |kind: crate::objects::Kind, note: fn(&mut Index, &Delta<Object>)| {
            // `wake` is notified below, once the index has the change.
            let cache = kind.watch(client, selectors.clone(), &Arc::default(), stop);
            let (index, wake) = (index.clone(), wake.clone());
            cache.on_change(move |delta| {
                note(&mut lock(&index), delta);
                wake.notify_one();
            });
            cache
        };
        let services = follow(SERVICE, Index::note_service);
        let slices = follow(ENDPOINT_SLICE, Index::note_slice);
        Self { services, slices, index }
    }

    pub async fn synced(&self) {
        self.services.synced().await;
        self.slices.synced().await;
    }

    /// Services that have changed since the last call, themselves or in their endpoints.
    pub fn take_changed(&self) -> HashSet<ObjectKey> {
        std::mem::take(&mut lock(&self.index).changed)
    }

    pub fn mark_all_changed(&self) {
        let all = self.services.list();
        lock(&self.index).changed.extend(all.iter().map(|service| ObjectKey::of(&**service)));
    }

    /// The nodes with a ready endpoint of a Service.
    pub fn nodes_of(&self, service: &Object) -> BTreeSet<String> {
        let slices =
            lock(&self.index).slices.get(&ObjectKey::of(service)).cloned().unwrap_or_default();
        let lists: Vec<_> = slices.values().map(|slice| parsed(&slice.endpoints)).collect();
        let ready = lists.iter().flat_map(items).filter(|one| one["conditions"]["ready"] != false);
        ready.map(|one| text(&one["nodeName"]).to_owned()).collect()
    }

    pub fn endpoints(&self, service: &ObjectKey, here: &Locality) -> Vec<Endpoint> {
        let slices = lock(&self.index).slices.get(service).cloned().unwrap_or_default();
        slices.values().flat_map(|slice| Endpoint::of_slice(slice, here)).collect()
    }
}

impl Index {
    fn note_service(&mut self, delta: &Delta<Object>) {
        self.changed.insert(ObjectKey::of(&**delta.object()));
    }

    fn note_slice(&mut self, delta: &Delta<Object>) {
        if let Delta::Updated { old, .. } | Delta::Deleted(old) = delta {
            self.replace(old, None);
        }
        if let Delta::Updated { new, .. } | Delta::Added(new) = delta {
            self.replace(new, Some(new.clone()));
        }
    }

    fn replace(&mut self, slice: &Object, with: Option<Arc<Object>>) {
        let Some(name) = slice.label(SERVICE_NAME) else { return };
        let service = ObjectKey::new(slice.namespace(), name);
        let slices = self.slices.entry(service.clone()).or_default();
        match with {
            Some(new) => slices.insert(ObjectKey::of(slice), new),
            None => slices.remove(&ObjectKey::of(slice)),
        };
        if slices.is_empty() {
            self.slices.remove(&service);
        }
        self.changed.insert(service);
    }
}
