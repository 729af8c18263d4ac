//! `volumeMounts` in the status of containers, which tells what became of `IfPossible`.

use objects::view::view;
use serde::{Deserialize, Serialize};

use super::status::PodStatus;
use super::types::{Pod, VolumeMount};
use crate::runtime::Runtime;

#[view("core.v1.VolumeMountStatus", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MountStatus {
    name: String,
    mount_path: String,
    read_only: bool,
    recursive_read_only: Option<String>,
}

pub fn add(status: &mut PodStatus, pod: &Pod, runtime: &dyn Runtime) {
    let features = runtime.features("");
    let describe = |mount: &VolumeMount| {
        let mode = if mount.is_recursively_read_only(features) { "Enabled" } else { "Disabled" };
        MountStatus {
            name: mount.name.clone(),
            mount_path: mount.mount_path.clone(),
            read_only: mount.read_only,
            recursive_read_only: mount.read_only.then(|| mode.to_owned()),
        }
    };
    let statuses = status.init_container_statuses.iter_mut().chain(&mut status.container_statuses);
    for (status, spec) in statuses.zip(pod.spec.all_containers()) {
        status.volume_mounts = spec.volume_mounts.iter().map(describe).collect();
    }
}
