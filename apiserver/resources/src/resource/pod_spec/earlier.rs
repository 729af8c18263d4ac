//! Parts of a pod's spec that an earlier version of Kubernetes drops, beyond the fields of the table of gates.

use kubernetes::is_enabled;
use serde_json::Value;

use super::paths::{CONTAINER_LISTS, POD_LISTS};
use objects::fields::{at_mut, has, items, items_mut, text};

pub(super) fn drop_disabled(spec: &mut Value) {
    if !is_enabled("ContainerRestartRules") {
        drop_restart_policies(spec);
    }
    if !is_enabled("ImageVolume") {
        drop_image_volumes(spec);
    }
}

/// Only a sidecar has a policy.
fn drop_restart_policies(spec: &mut Value) {
    for list in POD_LISTS {
        for container in items_mut(spec, list) {
            let is_sidecar =
                list == "initContainers" && text(container, "restartPolicy") == "Always";
            if !is_sidecar && let Value::Object(members) = container {
                members.remove("restartPolicy");
            }
        }
    }
}

/// Without its source, such a volume would be an empty directory.
fn drop_image_volumes(spec: &mut Value) {
    let images = items(spec, "volumes").iter().filter(|volume| has(volume, "image"));
    let names = Vec::from_iter(images.map(|volume| volume["name"].clone()));
    let drop_named = |holder: &mut Value, list: &str| {
        let Some(Value::Array(named)) = at_mut(holder, list) else { return };
        named.retain(|one| !names.contains(&one["name"]));
        if named.is_empty()
            && let Value::Object(members) = holder
        {
            members.remove(list);
        }
    };
    drop_named(spec, "volumes");
    for list in CONTAINER_LISTS {
        items_mut(spec, list)
            .iter_mut()
            .for_each(|container| drop_named(container, "volumeMounts"));
    }
}
