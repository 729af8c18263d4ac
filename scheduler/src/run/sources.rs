//! The caches that the scheduler reads, and the plug-ins that depend on them.

use std::fmt::Debug;
use std::sync::Arc;

use base::clock::Clock;
use client::light::{Affinity, Namespace, Node, Pod};
use client::{Cache, cache};
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;
use tokio_util::sync::CancellationToken;

use super::demand::{Demand, lighten};
use crate::cluster::Budget;
use crate::configuration::ProfileSettings;
use crate::framework::Profile;
use crate::plugins::{DynamicResources, NodeVolumeLimits, Storage, VolumeBinding, VolumeZone};

/// Field selector for pods that use or request resources of a node.
const NOT_TERMINATED: &str = "status.phase!=Succeeded,status.phase!=Failed";

pub(super) struct Sources {
    pub nodes: Cache<Node>,
    pub pods: Cache<Pod>,
    pub namespaces: Cache<Namespace>,
    pub budgets: Cache<Budget>,
    pub storage: Storage,
    pub volume_binding: Arc<VolumeBinding>,
    pub demand: Arc<Demand>,
}

impl Sources {
    pub fn start(client: &Client, clock: &Clock, token: &CancellationToken) -> Self {
        let (unfinished, every) = (cache::Config::fields(NOT_TERMINATED), cache::Config::default());
        let storage = Storage {
            claims: all(client, token),
            volumes: all(client, token),
            classes: all(client, token),
            csi: Arc::default(),
        };
        Self {
            nodes: all(client, token),
            pods: Cache::start_pruned(Api::all(client.clone()), unfinished, token.clone(), prune),
            namespaces: Cache::start_pruned(
                Api::all(client.clone()),
                every,
                token.clone(),
                lighten,
            ),
            budgets: all(client, token),
            volume_binding: Arc::new(VolumeBinding::new(client.clone(), storage.clone())),
            demand: Arc::new(Demand {
                client: client.clone(),
                token: token.clone(),
                owners: Arc::default(),
                csi: storage.csi.clone(),
                devices: Arc::new(DynamicResources::new(client.clone(), clock.clone())),
            }),
            storage,
        }
    }

    pub async fn synced(&self) {
        self.nodes.synced().await;
        self.pods.synced().await;
        self.namespaces.synced().await;
        self.budgets.synced().await;
        self.storage.claims.synced().await;
        self.storage.volumes.synced().await;
        self.storage.classes.synced().await;
    }

    /// Completes the plug-ins of `base`, and derives the configured profiles from them.
    pub fn profiles(&self, mut base: Profile, settings: &[ProfileSettings]) -> Profile {
        let limits = Arc::new(NodeVolumeLimits(self.storage.clone()));
        let zone = Arc::new(VolumeZone(self.storage.clone()));
        let (volumes, devices) = (&self.volume_binding, &self.demand.devices);
        base.pre_enqueue.push(devices.clone());
        base.pre_filter.append(&mut vec![
            limits.clone(),
            volumes.clone(),
            zone.clone(),
            devices.clone(),
        ]);
        base.filter.append(&mut vec![limits, volumes.clone(), zone, devices.clone()]);
        base.pre_score.push(devices.clone());
        base.score.push((devices.clone(), 2));
        base.reserve.append(&mut vec![volumes.clone(), devices.clone()]);
        base.pre_bind.append(&mut vec![volumes.clone(), devices.clone()]);
        // Added last, because it cannot be disabled.
        let gated = |mut profile: Profile| {
            profile.pre_enqueue.push(self.demand.clone());
            profile
        };
        let Some((first, others)) = settings.split_first() else { return gated(base) };
        let others = others.iter().map(|other| gated(other.apply(base.clone()))).collect();
        Profile { others, ..gated(first.apply(base)) }
    }
}

fn all<K>(client: &Client, token: &CancellationToken) -> Cache<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    Cache::start(Api::all(client.clone()), cache::Config::default(), token.clone())
}

/// Drops the fields of assigned pods that are not used, because most pods are assigned: what
/// remains is their resources, labels, and rules about other pods.
fn prune(pod: &mut Pod) {
    // The pod of a built-in part takes no place and no host port, and so counts as one that has ended.
    if client::built_in::is_pod(&pod.metadata) {
        pod.status.phase = Some("Succeeded".into());
    }
    pod.metadata.annotations = None;
    if pod.spec.node_name.is_some() {
        pod.metadata.owner_references = None;
        pod.spec.affinity = pod.spec.affinity.take().and_then(without_node_affinity);
        pod.spec.tolerations = Vec::new();
        pod.spec.topology_spread_constraints = Vec::new();
        pod.status.conditions = Vec::new();
        pod.status.container_statuses = Vec::new();
        pod.status.init_container_statuses = Vec::new();
        pod.status.pod_ips = Vec::new();
        pod.spec.containers.iter_mut().for_each(|container| container.image = None);
    }
}

fn without_node_affinity(mut affinity: Box<Affinity>) -> Option<Box<Affinity>> {
    affinity.node_affinity = None;
    (affinity.pod_affinity.is_some() || affinity.pod_anti_affinity.is_some()).then_some(affinity)
}
