//! The start of the caches that only some pods need. Such pods stay out of the queue meanwhile.

use std::sync::Arc;

use client::cache::{AnyCache, Config, Object, Source};
use client::{Cache, Decode, ResourceType};
use kube::core::ObjectMeta;
use kube::{Client, Resource};
use tokio_util::sync::CancellationToken;

use crate::cluster::{Csi, Devices, Labels, Objects, OnDemand, Owners, PodInfo};
use crate::framework::{Plugin, PreEnqueue, Rejection};
use crate::plugins::DynamicResources;

pub(super) struct Demand {
    pub client: Client,
    pub token: CancellationToken,
    pub owners: Arc<OnDemand<Owners>>,
    pub csi: Arc<OnDemand<Csi>>,
    pub devices: Arc<DynamicResources>,
}

impl Demand {
    /// Starts what one pod needs.
    pub async fn start_for(&self, pod: &PodInfo) {
        if is_spread_by_default(pod) {
            self.start_owners().await;
        }
        if !pod.volumes.is_empty() {
            self.start_csi().await;
        }
        if !pod.device_claims.is_empty() {
            self.start_devices().await;
        }
    }

    pub async fn start_owners(&self) {
        self.owners.provide(Owners {
            services: self.start(keep_identity).await,
            replication_controllers: self.start(keep_identity).await,
            replica_sets: self.start(keep_identity).await,
            stateful_sets: self.start(keep_identity).await,
        });
    }

    pub async fn start_csi(&self) -> &Csi {
        self.csi.provide(Csi {
            nodes: self.start(lighten).await,
            drivers: self.start(lighten).await,
            capacities: self.start(lighten).await,
            attachments: self.start(lighten).await,
        })
    }

    pub async fn start_devices(&self) -> &Devices {
        self.devices.caches.provide(Devices {
            claims: self.start(lighten).await,
            classes: self.start(lighten).await,
            slices: self.start(lighten).await,
            taint_rules: self.start(lighten).await,
        })
    }

    pub async fn start_whole_nodes(&self) -> Objects {
        let resource = ResourceType::of::<client::light::Node>();
        let source = Source::new(&self.client, resource, "", Config::default());
        let nodes = Objects::start_from(source, self.token.clone(), |node| {
            node.metadata.managed_fields = None
        });
        Cache::from_untyped(listed(nodes.into_untyped(), "nodes").await)
    }

    async fn start<K>(&self, prune: fn(&mut K)) -> Cache<K>
    where
        K: Resource<DynamicType = ()> + Object + Decode,
    {
        let cache = start_cache(&self.client, &self.token, Config::default(), prune);
        Cache::from_untyped(listed(cache.into_untyped(), &K::plural(&())).await)
    }
}

pub(super) fn start_cache<K>(
    client: &Client,
    token: &CancellationToken,
    selectors: Config,
    prune: fn(&mut K),
) -> Cache<K>
where
    K: Resource<DynamicType = ()> + Object + Decode,
{
    let source = Source::new(client, ResourceType::of::<K>(), "", selectors);
    Cache::start_from(source, token.clone(), prune)
}

async fn listed(cache: AnyCache, plural: &str) -> AnyCache {
    while tokio::time::timeout(SYNC_WARNING, cache.synced()).await.is_err() {
        tracing::warn!("pods wait until {plural} can be listed; check this user's role");
    }
    cache
}

/// Interval of warnings about a kind that cannot be listed.
const SYNC_WARNING: std::time::Duration = std::time::Duration::from_secs(60);

fn is_spread_by_default(pod: &PodInfo) -> bool {
    pod.spread().is_empty() && pod.labels != Labels::default()
}

pub(super) fn lighten(object: &mut impl Resource) {
    object.meta_mut().annotations = None;
}

fn keep_identity(object: &mut impl Resource) {
    let ObjectMeta { name, namespace, uid, resource_version, .. } =
        std::mem::take(object.meta_mut());
    *object.meta_mut() =
        ObjectMeta { name, namespace, uid, resource_version, ..ObjectMeta::default() };
}

impl Plugin for Demand {
    fn name(&self) -> &'static str {
        "Caches"
    }
}

impl PreEnqueue for Demand {
    fn pre_enqueue(&self, pod: &PodInfo) -> Result<(), Rejection> {
        let synced = [
            !is_spread_by_default(pod) || self.owners.request(),
            pod.volumes.is_empty() || self.csi.request(),
            pod.device_claims.is_empty() || self.devices.caches.request(),
        ];
        if synced.contains(&false) { Err(Rejection::final_("caches are starting")) } else { Ok(()) }
    }
}
