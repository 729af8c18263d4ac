//! Decisions of the controller: which objects are free to go.

use std::sync::Arc;

use client::light::Pod;

use crate::objects::{Claim, Light, PodExt, Volume};

/// True if the object waits for this finalizer.
pub fn is_held(object: &impl Light, finalizer: &str) -> bool {
    object.is_terminating() && object.has_finalizer(finalizer)
}

/// True if the Pod mounts the claim. One without a node does not: no kubelet starts a Pod whose claim
/// is being deleted.
pub fn mounts(pod: &Pod, claim: &str) -> bool {
    pod.node().is_some()
        && pod.spec.volumes.iter().any(|volume| volume.claim_name(pod.name()) == claim)
}

pub fn is_bound(volume: &Volume) -> bool {
    volume.status.phase == "Bound"
}

/// True if a claim or a volume has the class.
pub fn has_users(class: &str, claims: &[Arc<Claim>], volumes: &[Arc<Volume>]) -> bool {
    let is_class = |name: &Option<Box<str>>| name.as_deref() == Some(class);
    claims.iter().any(|claim| {
        is_class(&claim.spec.volume_attributes_class_name)
            || is_class(&claim.status.current_volume_attributes_class_name)
    }) || volumes.iter().any(|volume| is_class(&volume.spec.volume_attributes_class_name))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn an_object_is_held_from_its_deletion_to_its_release() {
        let claim = |metadata| from_value::<Claim>(json!({ "metadata": metadata })).unwrap();
        let deleted = "2026-01-01T00:00:00Z";
        let rows = [
            (json!({"finalizers": ["a"]}), false),
            (json!({"finalizers": ["a"], "deletionTimestamp": deleted}), true),
            (json!({"finalizers": ["b"], "deletionTimestamp": deleted}), false),
        ];
        for (metadata, expected) in rows {
            assert_eq!(is_held(&claim(metadata.clone()), "a"), expected, "{metadata}");
        }
    }

    #[test]
    fn a_pod_on_a_node_uses_its_claims() {
        let pod = |node: &str, volume| {
            let pod = json!({"metadata": {"name": "web"},
                "spec": {"containers": [], "nodeName": node, "volumes": [volume]}});
            mounts(&from_value(pod).unwrap(), "web-data")
        };
        let named = json!({"name": "v", "persistentVolumeClaim": {"claimName": "web-data"}});
        assert!(pod("n1", named.clone()) && !pod("", named));
        assert!(pod("n1", json!({"name": "data", "ephemeral": {}})));
        assert!(!pod("n1", json!({"name": "data", "emptyDir": {}})));
    }

    #[test]
    fn a_class_has_users() {
        let claim = |spec, status| {
            let claim = json!({"metadata": {}, "spec": spec, "status": status});
            [Arc::new(from_value::<Claim>(claim).unwrap())]
        };
        let (spec, status) = ("volumeAttributesClassName", "currentVolumeAttributesClassName");
        assert!(has_users("gold", &claim(json!({spec: "gold"}), json!({})), &[]));
        assert!(has_users("gold", &claim(json!({}), json!({status: "gold"})), &[]));
        assert!(!has_users("gold", &claim(json!({spec: "iron"}), json!({})), &[]));
    }
}
