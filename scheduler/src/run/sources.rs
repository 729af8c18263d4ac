//! The caches that the scheduler reads, and the plug-ins that depend on them.

use std::sync::Arc;

use base::clock::Clock;
use client::light::{Namespace, Node, Pod};
use client::{Cache, Decode, cache};
use kube::{Client, Resource};
use tokio_util::sync::CancellationToken;

use super::demand::{Demand, lighten, start_cache};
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
            pods: start_cache(client, token, unfinished, prune),
            namespaces: start_cache(client, token, every, lighten),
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
    K: Resource<DynamicType = ()> + cache::Object + Decode,
{
    start_cache(client, token, cache::Config::default(), |_| {})
}

/// The pod of a built-in part takes no place and no host port, and so counts as one that has ended.
/// Other pods stay whole, so that they share their memory with those of the controllers.
fn prune(pod: &mut Pod) {
    if client::built_in::is_pod(&pod.metadata) {
        pod.status.phase = Some("Succeeded".into());
    }
}
