//! The start of the caches that only some pods need. Such pods stay out of the queue meanwhile.

use std::sync::Arc;

use client::Cache;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind, ObjectMeta};
use kube::{Api, Client};
use serde_json::json;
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
            services: self.start("", "Service", keep_selector).await,
            replication_controllers: self.start("", "ReplicationController", keep_selector).await,
            replica_sets: self.start("apps", "ReplicaSet", keep_selector).await,
            stateful_sets: self.start("apps", "StatefulSet", keep_selector).await,
        });
    }

    pub async fn start_csi(&self) -> &Csi {
        let start = |kind| self.start("storage.k8s.io", kind, lighten);
        self.csi.provide(Csi {
            nodes: start("CSINode").await,
            drivers: start("CSIDriver").await,
            capacities: start("CSIStorageCapacity").await,
            attachments: start("VolumeAttachment").await,
        })
    }

    pub async fn start_devices(&self) -> &Devices {
        let start = |kind| self.start("resource.k8s.io", kind, lighten);
        self.devices.caches.provide(Devices {
            claims: start("ResourceClaim").await,
            classes: start("DeviceClass").await,
            slices: start("ResourceSlice").await,
            taint_rules: start("DeviceTaintRule").await,
        })
    }

    pub async fn start_whole_nodes(&self) -> Objects {
        self.start("", "Node", |node| node.metadata.managed_fields = None).await
    }

    async fn start(&self, group: &str, kind: &str, prune: fn(&mut DynamicObject)) -> Objects {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind));
        let api = Api::all_with(self.client.clone(), &resource);
        let cache = Cache::start_pruned(api, Default::default(), self.token.clone(), prune);
        while tokio::time::timeout(SYNC_WARNING, cache.synced()).await.is_err() {
            tracing::warn!(
                "pods wait until {} can be listed; check this user's role",
                resource.plural
            );
        }
        cache
    }
}

/// Interval of warnings about a kind that cannot be listed.
const SYNC_WARNING: std::time::Duration = std::time::Duration::from_secs(60);

fn is_spread_by_default(pod: &PodInfo) -> bool {
    pod.spread().is_empty() && pod.labels != Labels::default()
}

fn lighten(object: &mut DynamicObject) {
    object.metadata.managed_fields = None;
    object.metadata.annotations = None;
}

fn keep_selector(object: &mut DynamicObject) {
    let ObjectMeta { name, namespace, uid, resource_version, .. } =
        std::mem::take(&mut object.metadata);
    object.metadata =
        ObjectMeta { name, namespace, uid, resource_version, ..ObjectMeta::default() };
    object.data = json!({"selector": object.data["spec"]["selector"]});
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
