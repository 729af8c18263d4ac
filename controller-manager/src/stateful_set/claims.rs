//! Claims of a StatefulSet's Pods. Their retention is expressed in owner references, so that the
//! garbage collector does the deleting.

use client::light::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use objects::fields::text;
use serde_json::{Value, json};

use super::object::StatefulSet;
use crate::kit::owner;
use crate::objects::{Claim, Light};

pub fn name(set: &StatefulSet, template: &Value, ordinal: usize) -> String {
    format!("{}-{}", text(template, "metadata.name"), set.pod_name(ordinal))
}

pub fn new(set: &StatefulSet, template: &Value, ordinal: usize) -> Value {
    let mut claim = json!({"metadata": template["metadata"], "spec": template["spec"]});
    let meta = &mut claim["metadata"];
    meta["name"] = name(set, template, ordinal).into();
    meta["namespace"] = set.namespace().into();
    for (key, value) in set.spec.selector.match_labels.iter().flatten() {
        meta["labels"][key] = value.as_str().into();
    }
    if set.spec.persistent_volume_claim_retention_policy.when_deleted == "Delete" {
        meta["ownerReferences"] = json!([owner::reference(set)]);
    }
    claim
}

/// True if the claim is on its way out with a former Pod, so that a new Pod must wait for that.
pub fn is_stale(claim: &Claim, pod: &str) -> bool {
    let mut owners = claim.metadata.owner_references.iter().flatten();
    claim.is_terminating() || owners.any(|owner| owner.kind == "Pod" && owner.name == pod)
}

/// The owners that the retention policy asks for; `None` if the claim has them. A claim that
/// something else controls is never given to the set or the Pod.
pub fn owners(
    set: &StatefulSet,
    ordinal: usize,
    pod: &Pod,
    claim: &Claim,
) -> Option<Vec<OwnerReference>> {
    let old = claim.metadata.owner_references.as_deref().unwrap_or_default();
    let (mut new, policy) = (old.to_vec(), &set.spec.persistent_volume_claim_retention_policy);
    new.retain(|owner| owner.uid != set.uid() && owner.uid != pod.uid());
    if !new.iter().any(|owner| owner.controller == Some(true)) {
        if policy.when_scaled == "Delete" && !set.ordinals().contains(&ordinal) {
            new.push(owner::reference(pod));
        } else if policy.when_deleted == "Delete" {
            new.push(owner::reference(set));
        }
    }
    (new.len() != old.len() || new.iter().any(|owner| !old.contains(owner))).then_some(new)
}
