//! The names by which components know the volumes of the built-in provisioner, and the nodes' bins of released ones.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::fields::{entry, text};

pub const PROVISIONER: &str = "coracle.io/local-path";
/// k3s's provisioner. Its directories have a namespace and a claim's name after that of their volume.
pub const OF_K3S: &str = "rancher.io/local-path";
/// The provisioner of simulated nodes, whose volumes have no data.
pub const HOLLOW: &str = "coracle.io/hollow";
/// Annotation of a PersistentVolume with the name of its provisioner.
pub const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
/// Annotation of a volume on a file system that all nodes mount: the node that holds its deed. It overrides the node in
/// the volume's affinity, which cannot change.
pub const SHARED_BY: &str = "coracle.io/shared-by";
/// Annotation of a volume that a partial restore has made: the path below its disk that the class's `pathPattern` gives
/// to its claim. Its own path is an entry of that disk.
pub const PATTERN_PATH: &str = "coracle.io/pattern-path";
/// A volume and its directory are named by this and the UID of their claim.
pub const PREFIX: &str = "pvc-";
/// Annotation of a Node that keeps released volumes, and of its pages: a part of [its list](crate::bin_list) in JSON.
pub const BIN: &str = "coracle.io/volume-bin";
/// Annotation of a Node: the volumes, separated by commas, that its kubelet is to remove from the bin.
pub const PURGE: &str = "coracle.io/purge-volumes";
/// `status.reason` of a PersistentVolume whose claim an undo deletes. No shortage of space takes it from the bin.
pub const KEPT_BY_UNDO: &str = "KeptByUndo";

/// The node of a PersistentVolume, if the built-in provisioner serves it.
pub fn host(volume: &Value) -> Option<&str> {
    const HOST: &str =
        "/spec/nodeAffinity/required/nodeSelectorTerms/0/matchExpressions/0/values/0";
    let provisioner = entry(volume, "metadata.annotations", PROVISIONED_BY);
    let holder = entry(volume, "metadata.annotations", SHARED_BY);
    holder
        .or_else(|| volume.pointer(HOST)?.as_str())
        .filter(|_| matches!(provisioner, Some(PROVISIONER | OF_K3S)))
}

/// The node to whose name the affinity of a `hostPath` or `local` PersistentVolume ties it, whoever has made it.
pub fn pinned_node(volume: &Value) -> Option<&str> {
    fn only(list: &Value) -> Option<&Value> {
        list.as_array().filter(|items| items.len() == 1)?.first()
    }
    let term = only(volume.pointer("/spec/nodeAffinity/required/nodeSelectorTerms")?)?;
    let rule = only(&term["matchExpressions"])?;
    let is_by_name = rule["key"] == "kubernetes.io/hostname" && rule["operator"] == "In";
    only(&rule["values"])?.as_str().filter(|_| is_by_name && home_of(volume).is_some())
}

/// The place of a bound volume's files, from the path that its object names and its annotation [`PATTERN_PATH`].
pub fn home(named: &str, pattern_path: Option<&str>) -> PathBuf {
    match pattern_path {
        Some(below) => Path::new(named).with_file_name(below),
        None => named.into(),
    }
}

/// The [`home`] of a PersistentVolume. `None` unless its source is `hostPath` or `local`.
pub fn home_of(volume: &Value) -> Option<PathBuf> {
    let paths = ["spec.hostPath.path", "spec.local.path"].map(|at| text(volume, at));
    let named = paths.into_iter().find(|path| !path.is_empty())?;
    Some(home(named, entry(volume, "metadata.annotations", PATTERN_PATH)))
}
