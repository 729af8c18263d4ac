//! The extension points of VolumeBinding.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use client::ObjectKey;
use client::light::{Claim, Node, SELECTED_NODE, Volume};
use futures::future::BoxFuture;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde_json::json;
use tokio::sync::Notify;

use super::needs::{Choice, Needs, Storage};
use crate::cluster::{Cluster, NodeInfo, PodInfo};
use crate::framework::{
    BindError, CycleState, Events, Filter, Nodes, Plugin, PreBind, PreFilter, Rejection, Relevance,
    Reserve,
};

/// Time for provisioning and binding, as upstream's `bindTimeoutSeconds`.
const BIND_TIMEOUT: Duration = Duration::from_secs(600);

const NAME: &str = "VolumeBinding";

#[derive(Clone)]
struct Reservation {
    node: Arc<Node>,
    choices: Vec<Choice>,
}

pub struct VolumeBinding {
    client: Client,
    storage: Storage,
    /// By the uid of the pod, from Reserve until its claims are bound.
    reservations: Mutex<HashMap<Arc<str>, Reservation>>,
    changed: Notify,
}

impl VolumeBinding {
    pub fn new(client: Client, storage: Storage) -> Self {
        Self { client, storage, reservations: Mutex::default(), changed: Notify::new() }
    }

    /// Number of pods that wait for their volumes.
    pub fn waiting(&self) -> usize {
        self.reservations().len()
    }

    /// Must be called after each change of a claim or volume.
    pub fn wake(&self) {
        self.changed.notify_waiters();
    }

    fn reservations(&self) -> MutexGuard<'_, HashMap<Arc<str>, Reservation>> {
        self.reservations.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn needs(&self, pod: &PodInfo) -> Result<Needs, Rejection> {
        let reservations = self.reservations();
        let assumed: Vec<&Choice> =
            reservations.values().flat_map(|other| &other.choices).collect();
        self.storage.needs(pod, &assumed)
    }

    async fn bind(
        &self,
        pod: &PodInfo,
        Reservation { node, choices }: Reservation,
    ) -> Result<(), BindError> {
        for choice in &choices {
            self.write(choice, &node.name_any()).await?;
        }
        loop {
            let changed = self.changed.notified();
            if !self.reservations().contains_key(&pod.uid) {
                return Err(denied("the pod is gone"));
            }
            let mut is_done = true;
            for choice in &choices {
                is_done &= self.is_bound(choice, &node)?;
            }
            if is_done {
                self.reservations().remove(&pod.uid);
                return Ok(());
            }
            changed.await;
        }
    }

    async fn write(&self, Choice { claim, volume }: &Choice, node: &str) -> kube::Result<()> {
        let (client, params) = (self.client.clone(), PatchParams::default());
        match volume {
            Some(volume) if volume.spec.claim_ref.is_some() => Ok(()),
            Some(volume) => {
                let patch = Patch::Merge(json!({
                    "metadata": {
                        "resourceVersion": volume.metadata.resource_version,
                        "annotations": {"pv.kubernetes.io/bound-by-controller": "yes"},
                    },
                    "spec": {"claimRef": claim.reference()},
                }));
                Api::<Volume>::all(client)
                    .patch(&volume.name_any(), &params, &patch)
                    .await
                    .map(drop)
            }
            None => {
                let patch = Patch::Merge(json!({"metadata": {
                    "resourceVersion": claim.metadata.resource_version,
                    "annotations": {SELECTED_NODE: node},
                }}));
                let key = ObjectKey::of(&**claim);
                Api::<Claim>::namespaced(client, &key.namespace)
                    .patch(&key.name, &params, &patch)
                    .await
                    .map(drop)
            }
        }
    }

    /// An error if the choice can no longer come true.
    fn is_bound(&self, choice: &Choice, node: &Node) -> Result<bool, BindError> {
        let Storage { claims, volumes, .. } = &self.storage;
        let claim = claims
            .get(&ObjectKey::of(&*choice.claim))
            .filter(|claim| claim.metadata.uid == choice.claim.metadata.uid);
        let claim = claim.ok_or_else(|| denied("a claim was deleted"))?;
        if claim.is_bound() {
            return match volumes.find("", &claim.spec.volume_name) {
                Some(volume) if !volume.is_reachable_from(node) => {
                    Err(denied("a volume's node affinity does not match the node"))
                }
                volume => Ok(volume.is_some()),
            };
        }
        // The write was conditional, so any other version is that write or a later one.
        let is_revoked = match &choice.volume {
            Some(chosen) => volumes.find("", &chosen.name_any()).is_none_or(|volume| {
                volume.metadata.resource_version != chosen.metadata.resource_version
                    && !volume.is_reserved_for(&claim)
            }),
            None => {
                claim.metadata.resource_version != choice.claim.metadata.resource_version
                    && claim.selected_node() != node.metadata.name.as_deref()
            }
        };
        if is_revoked {
            Err(denied(&format!("provisioning failed for PVC {:?}", claim.name_any())))
        } else {
            Ok(false)
        }
    }
}

fn denied(reason: &str) -> BindError {
    BindError::Denied { plugin: NAME, reason: format!("binding volumes: {reason}") }
}

impl Plugin for VolumeBinding {
    fn name(&self) -> &'static str {
        NAME
    }

    fn events(&self) -> Events {
        Events::STORAGE | Events::NODE_ADDED | Events::NODE_LABELS
    }
}

impl PreFilter for VolumeBinding {
    fn pre_filter(
        &self,
        state: &mut CycleState,
        pod: &PodInfo,
        cluster: &Cluster,
    ) -> Result<(Relevance, Nodes), Rejection> {
        if pod.volumes.is_empty() {
            return Ok((Relevance::Skip, Nodes::All));
        }
        let needs = self.needs(pod)?;
        for claim in &needs.exclusive {
            let mut placed = cluster.nodes().iter().flat_map(|id| cluster.node(*id).pods());
            if placed.any(|other| {
                other.key.namespace == pod.key.namespace
                    && other
                        .volumes
                        .iter()
                        .any(|volume| volume.claim_name(&other.key.name) == *claim)
            }) {
                return Err(Rejection::final_(format!(
                    "persistentvolumeclaim {claim:?} is ReadWriteOncePod and in use by another pod"
                )));
            }
        }
        state.insert(needs);
        Ok((Relevance::Relevant, Nodes::All))
    }
}

impl Filter for VolumeBinding {
    fn filter(&self, state: &CycleState, _: &PodInfo, info: &NodeInfo) -> Result<(), Rejection> {
        state
            .get::<Needs>()
            .zip(info.node.as_ref())
            .map_or(Ok(()), |(needs, node)| needs.choose(node).map(drop))
    }
}

impl Reserve for VolumeBinding {
    fn reserve(&self, pod: &PodInfo, info: &NodeInfo) -> Result<(), Rejection> {
        let Some(node) = info.node.as_ref().filter(|_| !pod.volumes.is_empty()) else {
            return Ok(());
        };
        let choices = self.needs(pod)?.choose(node)?;
        if !choices.is_empty() {
            self.reservations()
                .insert(pod.uid.clone(), Reservation { node: node.clone(), choices });
        }
        Ok(())
    }

    fn unreserve(&self, pod: &PodInfo, _: &str) {
        if self.reservations().remove(&pod.uid).is_some() {
            self.wake();
        }
    }
}

impl PreBind for VolumeBinding {
    fn pre_bind<'a>(
        &'a self,
        pod: &'a PodInfo,
        _: &'a str,
    ) -> BoxFuture<'a, Result<(), BindError>> {
        let Some(reservation) = self.reservations().get(&pod.uid).cloned() else {
            return Box::pin(async { Ok(()) });
        };
        Box::pin(async move {
            let bound = tokio::time::timeout(BIND_TIMEOUT, self.bind(pod, reservation)).await;
            bound.unwrap_or_else(|_| Err(denied("timed out")))
        })
    }
}
