//! The PersistentVolume behind a pod's claim.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Client;

use super::Fault;
use super::spec::Volume;
use super::views::{Claim, PersistentVolume, VolumeSpec};
use crate::pod::types::Pod;
use crate::rest;

/// A claim and a PersistentVolume that refer to each other.
#[derive(Default)]
pub struct Bound {
    pub claim: Claim,
    pub volume: VolumeSpec,
    pub volume_metadata: ObjectMeta,
}

/// The claim that a volume names, or that was made for it.
pub fn name(pod: &Pod, volume: &Volume) -> String {
    match &volume.persistent_volume_claim {
        Some(source) => source.claim_name.clone(),
        None => format!("{}-{}", pod.name(), volume.name),
    }
}

pub async fn resolve(client: &Client, pod: &Pod, volume: &Volume) -> Result<Bound, Fault> {
    let name = name(pod, volume);
    // The API does not validate claimName.
    if name.contains(['/', '?', '#', '%']) {
        return Err(Fault::Refused(format!("claimName {name:?} is not the name of a claim")));
    }
    let path = format!("/api/v1/namespaces/{}/persistentvolumeclaims/{name}", pod.namespace());
    let claim = rest::get(client, &path).await?;
    let bound = bound_volume(&name, &claim, volume.ephemeral.map(|_| pod.uid()))?;
    let PersistentVolume { metadata, spec } =
        rest::get(client, &format!("/api/v1/persistentvolumes/{bound}")).await?;
    check(pod, &volume.name, &claim, &spec)
        .map_err(|fault| Fault::Refused(format!("PersistentVolume {bound} {fault}")))?;
    Ok(Bound { claim, volume: spec, volume_metadata: metadata })
}

fn bound_volume<'a>(name: &str, claim: &'a Claim, owner: Option<&str>) -> Result<&'a str, Fault> {
    let mut owners = claim.metadata.owner_references.iter().flatten();
    let controller = owners.find(|one| one.controller == Some(true));
    if owner.is_some() && owner != controller.map(|controller| &*controller.uid) {
        return Err(Fault::Refused(format!(
            "PVC {name} was not created for this pod (pod is not owner)"
        )));
    }
    match &*claim.status.phase {
        "Bound" => Ok(&claim.spec.volume_name),
        _ => Err(Fault::NotReady(format!("PVC {name} is not bound"))),
    }
}

fn check(pod: &Pod, name: &str, claim: &Claim, volume: &VolumeSpec) -> Result<(), &'static str> {
    if Some(&volume.claim_ref.uid) != claim.metadata.uid.as_ref() {
        return Err("is bound to another claim");
    }
    let is_block = volume.is_block();
    for container in pod.spec.all_containers() {
        if is_block && container.volume_mounts.iter().any(|mount| mount.name == name) {
            return Err("has volumeMode Block, but is specified in volumeMounts");
        }
        if !is_block && container.volume_devices.iter().any(|device| device.name == name) {
            return Err("has volumeMode Filesystem, but is specified in volumeDevices");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_volume_that_is_bound_both_ways_is_used() {
        let claim = json!({
            "metadata": {"uid": "c", "ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "p", "controller": true}]},
            "spec": {"volumeName": "v"}, "status": {"phase": "Bound"},
        });
        let claim = serde_json::from_value(claim).expect("a claim");
        assert_eq!(bound_volume("c", &claim, Some("p")).expect("bound"), "v");
        assert!(matches!(bound_volume("c", &claim, Some("other")), Err(Fault::Refused(_))));
        assert!(matches!(bound_volume("c", &Claim::default(), None), Err(Fault::NotReady(_))));
        let pod = json!({"spec": {"containers": [{"volumeMounts": [{"name": "v"}]}]}});
        let pod = serde_json::from_value(pod).expect("a pod");
        for (uid, mode, is_used) in
            [("c", "Filesystem", true), ("c", "Block", false), ("x", "Filesystem", false)]
        {
            let volume = json!({"claimRef": {"uid": uid}, "volumeMode": mode});
            let volume = serde_json::from_value(volume).expect("a volume");
            assert_eq!(check(&pod, "v", &claim, &volume).is_ok(), is_used, "{uid} {mode}");
        }
    }
}
