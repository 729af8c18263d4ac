//! Services with their EndpointSlices, and the record of those that have changed.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::order::CollectOrdered;
use base::spare::Spare;
use client::cache::Config;
use client::{Cache, Delta, ObjectKey};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::model::{Endpoint, Locality};
use crate::objects::{label, namespace, watch};
use crate::policy::Dns;
use crate::views::{EndpointSlice, Service};

/// Label of an EndpointSlice with the name of its Service.
pub const SERVICE_NAME: &str = "kubernetes.io/service-name";

pub struct Sources {
    pub services: Cache<Service>,
    slices: Cache<EndpointSlice>,
    index: Arc<Mutex<Index>>,
}

#[derive(Default)]
struct Index {
    /// By Service, then by their own key.
    slices: HashMap<ObjectKey, BTreeMap<ObjectKey, Arc<EndpointSlice>>>,
    changed: HashSet<ObjectKey>,
}

fn lock(index: &Mutex<Index>) -> MutexGuard<'_, Index> {
    index.lock().unwrap_or_else(PoisonError::into_inner)
}

fn noting<K>(
    index: &Arc<Mutex<Index>>,
    wake: &Arc<Notify>,
    note: fn(&mut Index, &Delta<K>),
) -> impl Fn(&Delta<K>) + use<K> {
    let (index, wake) = (index.clone(), wake.clone());
    move |delta| {
        note(&mut lock(&index), delta);
        wake.notify_one();
    }
}

impl Sources {
    pub fn start(
        client: &kube::Client,
        selectors: Config,
        wake: &Arc<Notify>,
        stop: &CancellationToken,
    ) -> Self {
        let index = Arc::<Mutex<Index>>::default();
        // `wake` is notified once the index has the change.
        let services = watch(client, selectors.clone(), &Arc::default(), stop);
        services.on_change(noting(&index, wake, Index::note_service));
        let slices = watch(client, selectors, &Arc::default(), stop);
        slices.on_change(noting(&index, wake, Index::note_slice));
        Self { services, slices, index }
    }

    #[cfg(test)]
    pub fn of(services: impl IntoIterator<Item = Service>) -> Self {
        Self { services: Cache::of(services), slices: Cache::of([]), index: Arc::default() }
    }

    #[cfg(test)]
    pub fn set_slice(&self, slice: EndpointSlice) {
        lock(&self.index).note_slice(&Delta::Added(Arc::new(slice)));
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
    pub fn nodes_of(&self, service: &Service) -> BTreeSet<String> {
        let slices =
            lock(&self.index).slices.get(&ObjectKey::of(service)).cloned().unwrap_or_default();
        let all = slices.values().flat_map(|slice| &slice.endpoints);
        let ready = all.filter(|one| one.conditions.ready != Some(false));
        ready.filter_map(|one| one.node_name.as_deref()).map(str::to_owned).collect_set()
    }

    pub fn slices_of(&self, service: &ObjectKey) -> Vec<Arc<EndpointSlice>> {
        lock(&self.index)
            .slices
            .get(service)
            .into_iter()
            .flat_map(BTreeMap::values)
            .cloned()
            .collect()
    }

    pub fn built_in_dns(&self) -> Dns {
        Dns::read(&self.slices)
    }

    pub fn endpoints(&self, service: &ObjectKey, here: &Locality) -> Vec<Endpoint> {
        let slices = lock(&self.index).slices.get(service).cloned().unwrap_or_default();
        Endpoint::of_slices(slices.values().map(Arc::as_ref), here)
    }

    pub fn has_too_many_endpoints(&self, service: &ObjectKey) -> bool {
        let index = lock(&self.index);
        index
            .slices
            .get(service)
            .is_some_and(|slices| Endpoint::are_too_many(slices.values().map(Arc::as_ref)))
    }
}

impl Index {
    fn note_service(&mut self, delta: &Delta<Service>) {
        self.changed.insert(ObjectKey::of(&**delta.object()));
    }

    fn note_slice(&mut self, delta: &Delta<EndpointSlice>) {
        if let Delta::Updated { old, .. } | Delta::Deleted(old) = delta {
            self.replace(old, None);
        }
        if let Delta::Updated { new, .. } | Delta::Added(new) = delta {
            self.replace(new, Some(new.clone()));
        }
    }

    fn replace(&mut self, slice: &EndpointSlice, with: Option<Arc<EndpointSlice>>) {
        let Some(name) = label(slice, SERVICE_NAME) else { return };
        let service = ObjectKey::new(namespace(slice), name);
        let slices = self.slices.entry(service.clone()).or_default();
        match with {
            Some(new) => slices.insert(ObjectKey::of(slice), new),
            None => slices.remove(&ObjectKey::of(slice)),
        };
        if slices.is_empty() {
            self.slices.remove(&service);
            self.slices.release_spare();
        }
        self.changed.insert(service);
    }
}
