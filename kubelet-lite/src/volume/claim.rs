//! The PersistentVolume behind a pod's claim.

use kube::Client;
use objects::fields::{flag, items, text};
use serde_json::Value;

use super::spec::Volume;
use crate::pod::types::Pod;
use crate::rest;

/// A claim and a PersistentVolume that refer to each other.
pub struct Bound {
    pub claim: Value,
    pub volume: Value,
}

pub async fn resolve(client: &Client, pod: &Pod, volume: &Volume) -> Result<Bound, String> {
    let name = match &volume.persistent_volume_claim {
        Some(source) => source.claim_name.clone(),
        None => format!("{}-{}", pod.name(), volume.name),
    };
    // The API does not validate claimName.
    if name.contains(['/', '?', '#', '%']) {
        return Err(format!("claimName {name:?} is not the name of a claim"));
    }
    let path = format!("/api/v1/namespaces/{}/persistentvolumeclaims/{name}", pod.namespace());
    let claim = rest::object(client, &path).await?;
    let owner = volume.ephemeral.map(|_| pod.uid());
    let bound = bound_volume(&claim, owner).map_err(|fault| format!("PVC {name} {fault}"))?;
    let object = rest::object(client, &format!("/api/v1/persistentvolumes/{bound}")).await?;
    check(pod, &volume.name, &claim, &object)
        .map_err(|fault| format!("PersistentVolume {bound} {fault}"))?;
    Ok(Bound { claim, volume: object })
}

fn bound_volume<'a>(claim: &'a Value, owner: Option<&str>) -> Result<&'a str, &'static str> {
    let controller =
        items(claim, "metadata.ownerReferences").iter().find(|one| flag(one, "controller"));
    if owner.is_some() && owner != controller.map(|controller| text(controller, "uid")) {
        return Err("was not created for this pod (pod is not owner)");
    }
    match text(claim, "status.phase") {
        "Bound" => Ok(text(claim, "spec.volumeName")),
        _ => Err("is not bound"),
    }
}

fn check(pod: &Pod, name: &str, claim: &Value, volume: &Value) -> Result<(), &'static str> {
    if text(volume, "spec.claimRef.uid") != text(claim, "metadata.uid") {
        return Err("is bound to another claim");
    }
    let is_block = text(volume, "spec.volumeMode") == "Block";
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

pub fn mount_options(spec: &Value) -> Vec<String> {
    items(spec, "mountOptions").iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_volume_that_is_bound_both_ways_is_used() {
        let claim = json!({
            "metadata": {"uid": "c", "ownerReferences": [{"uid": "p", "controller": true}]},
            "spec": {"volumeName": "v"}, "status": {"phase": "Bound"},
        });
        assert_eq!(bound_volume(&claim, Some("p")), Ok("v"));
        assert!(bound_volume(&claim, Some("other")).is_err());
        assert_eq!(bound_volume(&json!({}), None), Err("is not bound"));
        let pod = json!({"spec": {"containers": [{"volumeMounts": [{"name": "v"}]}]}});
        let pod = serde_json::from_value(pod).expect("a pod");
        for (uid, mode, is_used) in
            [("c", "Filesystem", true), ("c", "Block", false), ("x", "Filesystem", false)]
        {
            let volume = json!({"spec": {"claimRef": {"uid": uid}, "volumeMode": mode}});
            assert_eq!(check(&pod, "v", &claim, &volume).is_ok(), is_used, "{uid} {mode}");
        }
    }
}
