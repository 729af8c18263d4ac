//! The storage that a pod needs, and the choices that satisfy it on a node.

use std::sync::Arc;

use base::order::Order;
use client::Cache;
use client::light::{Claim, ClaimVolume, Node, StorageClass, Volume};
use client::placement::best_volume;
use objects::quantity::Quantity;

use super::capacity::Room;
use crate::cluster::{Csi, OnDemand, PodInfo};
use crate::framework::Rejection;

#[derive(Clone, Default)]
pub struct Storage {
    pub claims: Cache<Claim>,
    pub volumes: Cache<Volume>,
    pub classes: Cache<StorageClass>,
    pub csi: Arc<OnDemand<Csi>>,
}

/// The decision for a claim that waits for its consumer.
#[derive(Clone)]
pub(super) struct Choice {
    pub claim: Arc<Claim>,
    /// `None` has a volume provisioned.
    pub volume: Option<Arc<Volume>>,
}

#[derive(Default)]
pub(super) struct Needs {
    bound: Vec<Arc<Volume>>,
    delayed: Vec<(Arc<Claim>, Arc<StorageClass>, Option<Room>)>,
    /// Volumes that the delayed claims may get.
    candidates: Vec<Arc<Volume>>,
    /// Names of the claims that only one pod may use.
    pub exclusive: Vec<String>,
}

impl Storage {
    /// Those of the pod's claims that exist.
    pub fn claims_of(&self, pod: &PodInfo) -> impl Iterator<Item = Arc<Claim>> {
        let names = pod.volumes.iter().map(|source| source.claim_name(&pod.key.name));
        names.filter_map(|name| self.claims.find(&pod.key.namespace, &name))
    }

    /// `assumed` are the choices for other pods, which the caches may not show yet.
    pub(super) fn needs(&self, pod: &PodInfo, assumed: &[&Choice]) -> Result<Needs, Rejection> {
        let mut needs = Needs::default();
        for source in &pod.volumes {
            let claim = self.claim(pod, source).map_err(Rejection::final_)?;
            let name = source.claim_name(&pod.key.name);
            let is_same = |other: &Claim| other.metadata.uid == claim.metadata.uid;
            if claim.spec.access_modes.iter().any(|mode| mode == "ReadWriteOncePod") {
                needs.exclusive.push(name.clone());
            }
            if claim.is_bound() {
                let volume = &claim.spec.volume_name;
                let lost = || {
                    format!(
                        "persistentvolumeclaim {name:?} bound to non-existent persistentvolume {volume:?}"
                    )
                };
                needs
                    .bound
                    .push(self.volumes.find("", volume).ok_or_else(|| Rejection::final_(lost()))?);
            } else if assumed.iter().any(|choice| is_same(&choice.claim)) {
                return Err(Rejection::final_(format!(
                    "persistentvolumeclaim {name:?} is being bound for another pod"
                )));
            } else if !needs.delayed.iter().any(|(known, ..)| is_same(known)) {
                let class = self.classes.find("", claim.class()).filter(|class| {
                    class.waits_for_consumer() && claim.spec.volume_name.is_empty()
                });
                let class = class.ok_or_else(|| {
                    Rejection::final_("pod has unbound immediate PersistentVolumeClaims")
                })?;
                let room = self.csi.get().and_then(|csi| Room::of(csi, &claim, &class));
                needs.delayed.push((claim, class, room));
            }
        }
        if !needs.delayed.is_empty() {
            // Small claims first, so that they leave the large volumes.
            needs.delayed.order_by_key(|(claim, ..)| {
                Some(Quantity::parse(claim.spec.resources.requests.get("storage")?).ok()?.value())
            });
            needs.candidates = self.volumes.list();
            needs.candidates.retain(|volume| {
                let is_ours = needs.delayed.iter().any(|(claim, ..)| volume.is_reserved_for(claim));
                is_ours
                    || volume.spec.claim_ref.is_none()
                        && !assumed.iter().any(|choice| choice.takes(volume))
            });
        }
        Ok(needs)
    }

    fn claim(&self, pod: &PodInfo, source: &ClaimVolume) -> Result<Arc<Claim>, String> {
        let (key, name) = (&pod.key, source.claim_name(&pod.key.name));
        let Some(claim) = self.claims.find(&key.namespace, &name) else {
            let claim = format!("persistentvolumeclaim {name:?}");
            return Err(match source.ephemeral {
                Some(_) => format!("waiting for ephemeral volume controller to create the {claim}"),
                None => format!("{claim} not found"),
            });
        };
        if claim.metadata.deletion_timestamp.is_some() {
            return Err(format!("persistentvolumeclaim {name:?} is being deleted"));
        }
        let is_owned =
            claim.metadata.owner_references.iter().flatten().any(|owner| owner.uid == *pod.uid);
        if source.ephemeral.is_some() && !is_owned {
            return Err(format!(
                "PVC {}/{name} was not created for pod {key} (pod is not owner)",
                key.namespace
            ));
        }
        Ok(claim)
    }
}

impl Choice {
    fn takes(&self, volume: &Volume) -> bool {
        self.volume.as_ref().is_some_and(|taken| taken.metadata.name == volume.metadata.name)
    }
}

impl Needs {
    pub fn choose(&self, node: &Node) -> Result<Vec<Choice>, Rejection> {
        if !self.bound.iter().all(|volume| volume.is_reachable_from(node)) {
            return Err(Rejection::final_("node(s) didn't match PersistentVolume's node affinity"));
        }
        let mut choices: Vec<Choice> = Vec::new();
        for (claim, class, room) in &self.delayed {
            let usable = self.candidates.iter().filter(|volume| {
                volume.is_reserved_for(claim)
                    || claim.selected_node().is_none()
                        && volume.is_reachable_from(node)
                        && !choices.iter().any(|choice| choice.takes(volume))
            });
            let volume = best_volume(claim, usable).cloned();
            let fits = match (&volume, claim.selected_node()) {
                (Some(volume), _) => volume.is_reachable_from(node),
                (None, Some(selected)) => node.metadata.name.as_deref() == Some(selected),
                (None, None) => class.has_provisioner() && class.allows(node),
            };
            if !fits {
                return Err(Rejection::final_(
                    "node(s) didn't find available persistent volumes to bind",
                ));
            }
            // A claim with a selected node is being provisioned, and may have used up the room itself.
            let is_new = volume.is_none() && claim.selected_node().is_none();
            if is_new && room.as_ref().is_some_and(|room| !room.includes(node)) {
                return Err(Rejection::final_("node(s) did not have enough free storage"));
            }
            choices.push(Choice { claim: claim.clone(), volume });
        }
        Ok(choices)
    }
}
