//! The watched state of a cluster. It outlives reloads of the Corefile.

use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

use client::cache::Config;
use client::{Cache, ObjectKey};
use kube::{Api, Client};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::index::Index;
use super::object::{Kind, NAMESPACE, Object, POD, SERVICE, SLICE};

/// Time after the start of a watch in which queries wait for its first list.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

type Watch = Box<dyn Fn(&Kind) -> Cache<Object> + Send + Sync>;

pub struct Cluster {
    pub namespaces: Cache<Object>,
    pub services: Cache<Object>,
    pub slices: Cache<Object>,
    pub(super) services_by_address: Index<IpAddr>,
    pub(super) slices_by_address: Index<IpAddr>,
    pub(super) slices_by_service: Index<ObjectKey>,
    /// Watched only for `pods verified`.
    pods: OnceLock<Pods>,
    watch: Watch,
    started: Instant,
}

struct Pods {
    cache: Cache<Object>,
    by_address: Index<IpAddr>,
    started: Instant,
}

impl Cluster {
    /// The watches end with the value.
    pub fn watch(client: Client) -> Self {
        let guard = CancellationToken::new().drop_guard();
        Self::new(Box::new(move |kind| {
            let api = Api::all_with(client.clone(), kind);
            Cache::start_pruned(api, Config::default(), guard.token().clone(), Object::prune)
        }))
    }

    pub(super) fn new(watch: Watch) -> Self {
        let (services, slices) = (watch(&SERVICE), watch(&SLICE));
        let service = |slice: &Object| vec![ObjectKey::new(slice.namespace(), slice.service())];
        Self {
            services_by_address: by_address(&services),
            slices_by_address: by_address(&slices),
            slices_by_service: Index::of(&slices, service),
            namespaces: watch(&NAMESPACE),
            services,
            slices,
            pods: OnceLock::new(),
            watch,
            started: Instant::now(),
        }
    }

    pub(super) fn pods(&self) -> &Index<IpAddr> {
        let pods = self.pods.get_or_init(|| {
            let cache = (self.watch)(&POD);
            Pods { by_address: by_address(&cache), cache, started: Instant::now() }
        });
        &pods.by_address
    }

    pub fn is_synced(&self) -> bool {
        self.unsynced().is_none()
    }

    /// Waits for the first lists, within [`SYNC_TIMEOUT`]. True if they are there.
    pub async fn sync(&self) -> bool {
        while let Some(cache) = self.unsynced() {
            let started = self.pods.get().map_or(self.started, |pods| pods.started);
            if tokio::time::timeout_at(started + SYNC_TIMEOUT, cache.synced()).await.is_err() {
                return false;
            }
        }
        true
    }

    fn unsynced(&self) -> Option<&Cache<Object>> {
        let pods = self.pods.get().map(|pods| &pods.cache);
        let mut all = [&self.namespaces, &self.services, &self.slices].into_iter().chain(pods);
        all.find(|cache| !cache.is_synced())
    }
}

fn by_address(cache: &Cache<Object>) -> Index<IpAddr> {
    Index::of(cache, |object| object.addresses().collect())
}
