//! New UIDs, volumes and nodes for the objects of a backup. Pure.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use apiserver::history::derived_uid;
use client::light::{Claim, StorageClass};
use local::data_dir::volumes::{
    OFFERED_AT, PATH_ON_DISK, PATTERN_PATH, SHARED_BY, UNPLACED, Volume, pattern,
};
use objects::fields::{at_mut, text};
use objects::local_volume::{PREFIX, PROVISIONED_BY, PROVISIONER};
use serde::Deserialize;
use serde_json::{Value, json};

use super::selection::POD_SPECS;

/// Annotation of a claim with a new volume: the backup's volume and revision. A repeated restore finds its work by it.
pub const RESTORED_FROM: &str = "coracle.io/restored-from";
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
const NODE_PATH: &str = "nodePath";
const HOSTNAME: &str = "kubernetes.io/hostname";

/// Replaces each string that is a key of `replacements`, at any depth.
pub fn replace_strings(value: &mut Value, replacements: &HashMap<String, String>) {
    match value {
        Value::String(old) => {
            if let Some(new) = replacements.get(old) {
                old.clone_from(new);
            }
        }
        Value::Array(all) => all.iter_mut().for_each(|it| replace_strings(it, replacements)),
        Value::Object(all) => all.values_mut().for_each(|it| replace_strings(it, replacements)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Keeps those fields of the map at `path` whose names pass the test.
pub fn retain_fields(object: &mut Value, path: &str, is_kept: &dyn Fn(&str) -> bool) {
    if let Some(Value::Object(fields)) = at_mut(object, path) {
        fields.retain(|name, _| is_kept(name));
    }
}

/// The place of a new local volume.
pub struct NewVolume<'a> {
    pub claim_uid: &'a str,
    pub node: &'a str,
    /// The node's directory of volumes.
    pub parent: &'a str,
    /// The real path of that directory.
    pub real_parent: &'a str,
    /// The value of [`RESTORED_FROM`].
    pub origin: &'a str,
    /// The volume's StorageClass as the cluster has it now, or null.
    pub class: &'a Value,
}

/// The path of a saved volume below its disk, if that suits another volume of the same claim.
fn saved_path(volume: &Value, claim: &Value) -> Option<String> {
    let home = Volume::from_object(volume).home()?;
    let path = home.path.to_str()?;
    let is_copy = text(volume, "spec.claimRef.namespace") != text(claim, "metadata.namespace");
    (!is_copy && !path.contains(text(volume, "metadata.name"))).then(|| path.to_owned())
}

impl NewVolume<'_> {
    /// The disk that the class alone gives to the node. The backup's may be that of another node or cluster.
    fn class_disk(&self) -> Option<PathBuf> {
        let class = StorageClass::deserialize(self.class).ok()?;
        match class.parameters.get(NODE_PATH).filter(|path| !path.is_empty()) {
            Some(path) => Some(PathBuf::from(path)).filter(|path| path.is_absolute()),
            None => (class.provisioner == PROVISIONER).then(|| self.real_parent.into()),
        }
    }

    /// The path that the provisioner would give to the claim, if its class has a `pathPattern`.
    fn pattern_path(&self, name: &str, claim: &Value) -> Option<String> {
        let class = StorageClass::deserialize(self.class).ok()?;
        class.parameters.get(pattern::PATH_PATTERN)?;
        let path = pattern::path(&class, name, &Claim::deserialize(claim).ok()?).ok()?;
        Some(path.to_str()?.to_owned())
    }

    /// Turns a saved claim and its volume into a pair that shares no UID and no directory with them.
    pub fn assign(&self, claim: &mut Value, volume: &mut Value) {
        let name = format!("{PREFIX}{}", self.claim_uid);
        // Without the suffix, a provisioner that has yet to see the volume could collect an empty directory.
        let entry = format!("{name}_restored");
        let deed = Volume::from_object(volume).deed();
        let disk = deed.map(|deed| self.class_disk().unwrap_or(deed.disk));
        // The restore of a namespace brings no class.
        let former_path = saved_path(volume, claim).filter(|_| self.class.is_null());
        let path = disk.as_deref().unwrap_or(Path::new(self.parent)).join(&entry);
        let is_shared = disk.is_some() && volume["metadata"]["annotations"][SHARED_BY].is_string();
        retain_fields(volume, "metadata.annotations", &|key| {
            ![OFFERED_AT, PATH_ON_DISK, PATTERN_PATH, SHARED_BY, UNPLACED].contains(&key)
        });
        if disk.is_some() {
            volume["metadata"]["annotations"][PATH_ON_DISK] = entry.into();
        }
        claim["metadata"]["uid"] = self.claim_uid.into();
        claim["metadata"]["annotations"][RESTORED_FROM] = self.origin.into();
        claim["metadata"]["annotations"][SELECTED_NODE] = self.node.into();
        claim["spec"]["volumeName"] = name.as_str().into();
        // The other nodes of a shared volume mount the path that the object names, so its files cannot move.
        if let Some(below) =
            self.pattern_path(&name, claim).or(former_path).filter(|_| disk.is_some() && !is_shared)
        {
            volume["metadata"]["annotations"][PATTERN_PATH] = below.into();
        }

        volume["metadata"]["uid"] = derived_uid(&name).into();
        volume["metadata"]["name"] = name.into();
        volume["metadata"]["annotations"][PROVISIONED_BY] = PROVISIONER.into();
        let node = json!({"key": HOSTNAME, "operator": "In", "values": [self.node]});
        let mut terms = vec![json!({"matchExpressions": [node]})];
        if is_shared {
            volume["metadata"]["annotations"][SHARED_BY] = self.node.into();
            terms.push(json!({"matchExpressions": [{"key": HOSTNAME, "operator": "Exists"}]}));
        }
        let spec = &mut volume["spec"];
        // `fsGroup` and backup agents pass over a `hostPath`, so a `local` source stays one.
        if spec.get("local").is_some_and(Value::is_object) {
            spec["local"] = json!({"path": path.to_string_lossy()});
        } else {
            spec["hostPath"] = json!({"path": path.to_string_lossy(), "type": "Directory"});
        }
        spec["nodeAffinity"] = json!({"required": {"nodeSelectorTerms": terms}});
        spec["claimRef"] = json!({
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "namespace": text(claim, "metadata.namespace"),
            "name": text(claim, "metadata.name"),
            "uid": self.claim_uid,
        });
    }
}

/// Lets a workload that is pinned to a node by name follow its volume. `moves` maps former nodes to new ones.
pub fn follow_volume(workload: &mut Value, moves: &HashMap<String, String>) {
    let pins = ["nodeName", "nodeSelector/kubernetes.io~1hostname", "affinity/nodeAffinity"];
    for spec in POD_SPECS {
        for pin in pins {
            if let Some(pin) = workload.pointer_mut(&format!("{spec}/{pin}")) {
                replace_strings(pin, moves);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_volume_names_the_path_that_the_pattern_gives_to_its_own_claim() {
        let class = json!({"metadata": {}, "parameters": {"pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}"}});
        let new = NewVolume {
            claim_uid: "1",
            node: "a",
            parent: "/volumes",
            real_parent: "/volumes",
            origin: "backup",
            class: &class,
        };
        let annotations = json!({PROVISIONED_BY: PROVISIONER, PATH_ON_DISK: "shop/db"});
        let mut volume = json!({
            "metadata": {"name": "pvc-0", "annotations": annotations},
            "spec": {"hostPath": {"path": "/disk/shop/db"}},
        });
        new.assign(&mut json!({"metadata": {"namespace": "copy", "name": "db"}}), &mut volume);
        assert_eq!(objects::local_volume::home_of(&volume), Some("/disk/copy/db".into()));
    }

    #[test]
    fn a_new_volume_gets_the_place_of_its_class_or_else_the_saved_one() {
        let class = |node_path: &str| {
            let parameters = json!({NODE_PATH: node_path, "pathPattern": "{{ .PVC.Name }}"});
            json!({"metadata": {}, "provisioner": PROVISIONER, "parameters": parameters})
        };
        for (class, saved, namespace, expected) in [
            (class("/ssd"), "shop/db", "shop", "/ssd/db"),
            (class(""), "shop/db", "shop", "/real/db"),
            (Value::Null, "shop/db", "shop", "/disk/shop/db"),
            (Value::Null, "shop/db", "copy", "/disk/pvc-1_restored"),
            (Value::Null, "pvc-0_shop_db", "shop", "/disk/pvc-1_restored"),
        ] {
            let new = NewVolume {
                claim_uid: "1",
                node: "a",
                parent: "/volumes",
                real_parent: "/real",
                origin: "backup",
                class: &class,
            };
            let annotations = json!({PROVISIONED_BY: PROVISIONER, PATH_ON_DISK: saved});
            let mut volume = json!({
                "metadata": {"name": "pvc-0", "annotations": annotations},
                "spec": {"hostPath": {"path": format!("/disk/{saved}")}, "claimRef": {"namespace": "shop"}},
            });
            new.assign(
                &mut json!({"metadata": {"namespace": namespace, "name": "db"}}),
                &mut volume,
            );
            let home = objects::local_volume::home_of(&volume);
            assert_eq!(home, Some(PathBuf::from(expected)), "{class} {saved} {namespace}");
        }
    }

    #[test]
    fn a_new_volume_keeps_the_kind_of_its_source() {
        let new = NewVolume {
            claim_uid: "1",
            node: "a",
            parent: "/volumes",
            real_parent: "/volumes",
            origin: "backup",
            class: &Value::Null,
        };
        for (kind, other) in [("local", "hostPath"), ("hostPath", "local")] {
            let mut volume =
                json!({"metadata": {"name": "pvc-0"}, "spec": {kind: {"path": "/old"}}});
            new.assign(&mut json!({}), &mut volume);
            assert_eq!(volume["spec"][kind]["path"], "/volumes/pvc-1_restored");
            assert_eq!(volume["spec"].get(other), None);
        }
    }
}
