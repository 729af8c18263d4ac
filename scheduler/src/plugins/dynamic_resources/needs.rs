//! The claims of one pod, and their allocations on a node.

use std::collections::HashMap;
use std::sync::Arc;

use client::ObjectKey;
use client::light::Node;
use client::light::resource_claim::{Allocation, Claim};

use super::allocation::allocation;
use super::inventory::{Inventory, Reach};
use super::request::Request;
use super::search::{Pick, Supply, Unfit};
use super::usage::Usage;
use crate::cluster::{Devices, PodInfo};

/// Consumers that the status of one claim can hold.
const MAX_CONSUMERS: usize = 256;

/// Alternatives of one request.
const MAX_ALTERNATIVES: i64 = 8;

#[derive(Clone)]
pub(super) struct Choice {
    /// The version on which the decision is based.
    pub claim: Arc<Claim>,
    /// The allocation to write; `None` if the claim keeps its own, empty if it loses it.
    pub allocation: Option<Allocation>,
}

pub(super) struct Needs {
    claims: Vec<Arc<Claim>>,
    /// Of the claims that are allocated already.
    reaches: Vec<Reach>,
    /// Of the others.
    requests: Vec<Vec<Request>>,
    inventory: Arc<Inventory>,
    usage: Usage,
}

/// The consumers of the claim beside this pod.
pub(super) fn other_consumers(claim: &Claim, pod: &PodInfo) -> usize {
    claim.status.reserved_for.iter().filter(|other| *other.uid != *pod.uid).count()
}

/// Each claim once, though the pod may name it twice.
pub(super) fn claims_of(pod: &PodInfo, caches: &Devices) -> Result<Vec<Arc<Claim>>, String> {
    let mut claims: Vec<Arc<Claim>> = Vec::new();
    for reference in &pod.device_claims {
        let name = reference.resource_claim_name.as_deref();
        let key = ObjectKey::new(&pod.key.namespace, name.ok_or("ResourceClaim not created yet")?);
        let claim = caches
            .claims
            .get(&key)
            .ok_or_else(|| format!("could not find ResourceClaim \"{key}\""))?;
        let mut owners = claim.metadata.owner_references.iter().flatten();
        if reference.resource_claim_template_name.is_some()
            && !owners.any(|owner| owner.uid == *pod.uid)
        {
            return Err(format!(
                "ResourceClaim {key} was not created for pod {} (pod is not owner)",
                pod.key
            ));
        }
        if claims.iter().all(|known| known.metadata.name != claim.metadata.name) {
            claims.push(claim);
        }
    }
    Ok(claims)
}

impl Needs {
    /// `assumed` are the choices that the cache may not show yet.
    pub fn of(
        pod: &PodInfo,
        caches: &Devices,
        inventory: Arc<Inventory>,
        assumed: &[&Choice],
    ) -> Result<Self, String> {
        let mut changing: HashMap<_, _> = assumed
            .iter()
            .filter_map(|choice| {
                Some((choice.claim.metadata.uid.clone(), choice.allocation.as_ref()?))
            })
            .collect();
        let claims = claims_of(pod, caches)?;
        let (mut reaches, mut requests, mut usage) = (Vec::new(), Vec::new(), Usage::default());
        for claim in &claims {
            let key = ObjectKey::of(&**claim);
            if claim.metadata.deletion_timestamp.is_some() {
                return Err(format!("resourceclaim {:?} is being deleted", key.name));
            } else if changing.contains_key(&claim.metadata.uid) {
                return Err(format!("resource claim {key} is in the process of being allocated"));
            } else if other_consumers(claim, pod) >= MAX_CONSUMERS {
                return Err("resourceclaim in use".to_owned());
            } else if let Some(allocation) = &claim.status.allocation {
                reaches.extend(allocation.node_selector.iter().map(|nodes| Reach::of("", nodes)));
                continue;
            }
            for item in &claim.spec.devices.requests {
                requests.push(Request::alternatives(claim, item, &caches.classes)?);
            }
        }
        for claim in caches.claims.list() {
            if let Some(allocation) = &claim.status.allocation {
                changing.remove(&claim.metadata.uid);
                usage.add(allocation, &inventory);
            }
        }
        changing.values().for_each(|allocation| usage.add(allocation, &inventory));
        Ok(Self { claims, reaches, requests, inventory, usage })
    }

    fn solve<T>(&self, node: &Node, read: impl FnOnce(&[&Pick<'_>]) -> T) -> Result<T, Unfit> {
        if !self.reaches.iter().all(|reach| reach.includes(node)) {
            return Err(Unfit::Unavailable("resourceclaim not available on the node".to_owned()));
        }
        let supply = Supply { inventory: &self.inventory, usage: &self.usage };
        let candidates = supply.candidates(&self.requests, node)?;
        Ok(read(&supply.choose(&candidates).map_err(Unfit::Unavailable)?))
    }

    pub fn has_alternatives(&self) -> bool {
        self.requests.iter().any(|alternatives| alternatives.len() > 1)
    }

    /// Higher where earlier alternatives are available; an error if the node does not fit.
    pub fn score(&self, node: &Node) -> Result<i64, Unfit> {
        self.solve(node, |picks| {
            let requests = picks.chunk_by(|one, other| std::ptr::eq(one.request, other.request));
            let alternatives = requests.filter(|picks| picks[0].request.name.contains('/'));
            alternatives.map(|picks| MAX_ALTERNATIVES - picks[0].rank as i64).sum()
        })
    }

    pub fn choose(&self, node: &Node) -> Result<Vec<Choice>, String> {
        let name = node.metadata.name.as_deref().unwrap_or_default();
        self.solve(node, |picks| {
            let choices = self.claims.iter().map(|claim| Choice {
                claim: claim.clone(),
                allocation: claim
                    .status
                    .allocation
                    .is_none()
                    .then(|| allocation(claim, picks, name)),
            });
            choices.collect()
        })
        .map_err(Unfit::into_message)
    }
}
