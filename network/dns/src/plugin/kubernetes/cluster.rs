//! The watched state of a cluster. It outlives reloads of the Corefile.

use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

use client::cache::Config;
use client::light::Namespace;
use client::{Cache, Decode, ObjectKey};
use kube::{Api, Client, Resource};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::index::Index;
use super::object::{Named, Pod, Service, Slice, prune};

/// Time after the start of a watch in which queries wait for its first list.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

type WatchPods = Box<dyn Fn() -> Cache<Pod> + Send + Sync>;

pub struct Cluster {
    pub namespaces: Cache<Namespace>,
    pub services: Cache<Service>,
    pub slices: Cache<Slice>,
    pub(super) services_by_address: Index<IpAddr, Service>,
    pub(super) slices_by_address: Index<IpAddr, Slice>,
    pub(super) slices_by_service: Index<ObjectKey, Slice>,
    /// Watched only for `pods verified`.
    pods: OnceLock<Pods>,
    watch_pods: WatchPods,
    started: Instant,
}

struct Pods {
    cache: Cache<Pod>,
    by_address: Index<IpAddr, Pod>,
    started: Instant,
}

impl Cluster {
    /// The watches end with the value.
    pub fn watch(client: Client) -> Self {
        let guard = CancellationToken::new().drop_guard();
        let stop = guard.token();
        let (namespaces, services, slices) =
            (watch(&client, stop), watch(&client, stop), watch(&client, stop));
        Self::new(namespaces, services, slices, Box::new(move || watch(&client, guard.token())))
    }

    pub(super) fn new(
        namespaces: Cache<Namespace>,
        services: Cache<Service>,
        slices: Cache<Slice>,
        watch_pods: WatchPods,
    ) -> Self {
        let service = |slice: &Slice| vec![ObjectKey::new(slice.namespace(), slice.service())];
        Self {
            services_by_address: Index::of(&services, |one| one.addresses().collect()),
            slices_by_address: Index::of(&slices, |one| {
                one.ready_endpoints().map(|(ip, _)| ip).collect()
            }),
            slices_by_service: Index::of(&slices, service),
            namespaces,
            services,
            slices,
            pods: OnceLock::new(),
            watch_pods,
            started: Instant::now(),
        }
    }

    pub(super) fn pods(&self) -> &Index<IpAddr, Pod> {
        let pods = self.pods.get_or_init(|| {
            let cache = (self.watch_pods)();
            Pods {
                by_address: Index::of(&cache, |one| one.addresses().collect()),
                cache,
                started: Instant::now(),
            }
        });
        &pods.by_address
    }

    pub fn is_synced(&self) -> bool {
        self.namespaces.is_synced()
            && self.services.is_synced()
            && self.slices.is_synced()
            && self.pods.get().is_none_or(|pods| pods.cache.is_synced())
    }

    /// Waits for the first lists, within [`SYNC_TIMEOUT`]. True if they are there.
    pub async fn sync(&self) -> bool {
        let pods = self.pods.get();
        let all = || async {
            tokio::join!(self.namespaces.synced(), self.services.synced(), self.slices.synced());
            if let Some(pods) = pods {
                pods.cache.synced().await;
            }
        };
        let deadline = pods.map_or(self.started, |pods| pods.started) + SYNC_TIMEOUT;
        // Boxed, because every query carries this future.
        self.is_synced() || Box::pin(tokio::time::timeout_at(deadline, all())).await.is_ok()
    }
}

fn watch<K>(client: &Client, stop: &CancellationToken) -> Cache<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + Decode + Send + Sync + 'static,
{
    Cache::start_pruned(Api::all(client.clone()), Config::default(), stop.clone(), prune)
}
