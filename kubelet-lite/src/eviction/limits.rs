//! Limits of local storage: of emptyDirs, of containers, and their sum for the pod. Pure.

use objects::quantity::Quantity;

use super::disk::PodUsage;
use super::rank::quantity;
use crate::pod::qos;
use crate::pod::types::{Container, Pod};
use crate::volume::spec::Volume;

const RESOURCE: &str = "ephemeral-storage";
/// Upstream's names of the three kinds of limit, as signals.
pub const OF_VOLUME: &str = "emptydirfs.limit";
pub const OF_POD: &str = "ephemeralpodfs.limit";
pub const OF_CONTAINER: &str = "ephemeralcontainerfs.limit";

/// Only such pods are measured while the disk has room.
pub fn has_any(pod: &Pod) -> bool {
    pod.spec.volumes.iter().any(|volume| of_volume(volume) > 0)
        || pod.spec.all_containers().any(|container| of_container(container) > 0)
}

/// The signal and the message of the eviction, if a limit is exceeded.
pub fn exceeded(pod: &Pod, usage: &PodUsage) -> Option<(&'static str, String)> {
    let over = |limit: u64, used: Option<&u64>| {
        (limit > 0 && used > Some(&limit)).then(|| quantity(limit))
    };
    for volume @ Volume { name, .. } in &pod.spec.volumes {
        if let Some(limit) = over(of_volume(volume), usage.volumes.get(name)) {
            let message =
                format!("Usage of EmptyDir volume {name:?} exceeds the limit \"{limit}\". ");
            return Some((OF_VOLUME, message));
        }
    }
    if let Some(limit) =
        over(qos::summed_limits(pod, RESOURCE).unsigned_abs(), Some(&usage.total()))
    {
        let message = format!(
            "Pod ephemeral local storage usage exceeds the total limit of containers {limit}. "
        );
        return Some((OF_POD, message));
    }
    pod.spec.all_containers().find_map(|container @ Container { name, .. }| {
        let limit = over(of_container(container), usage.containers.get(name))?;
        let message =
            format!("Container {name} exceeded its local ephemeral storage limit \"{limit}\". ");
        Some((OF_CONTAINER, message))
    })
}

/// 0 for none. The kernel limits a volume in memory.
fn of_volume(volume: &Volume) -> u64 {
    let on_disk = volume.empty_dir.as_ref().filter(|source| source.medium.is_empty());
    let limit = on_disk.and_then(|source| Quantity::parse(source.size_limit.as_ref()?).ok());
    limit.map_or(0, |limit| limit.value().unsigned_abs())
}

fn of_container(container: &Container) -> u64 {
    qos::listed(&container.resources.limits, RESOURCE).unsigned_abs()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_limit_has_its_message() {
        let containers = ["a", "b"]
            .map(|name| json!({"name": name, "resources": {"limits": {RESOURCE: "1Ki"}}}));
        let volumes = json!([{"name": "v", "emptyDir": {"sizeLimit": "2Ki"}}]);
        let pod =
            serde_json::from_value(json!({"spec": {"containers": containers, "volumes": volumes}}))
                .expect("a pod");
        assert!(has_any(&pod) && !has_any(&Pod::default()));
        for (volume, container, wanted) in [
            (1024, 1024, "none"),
            (2049, 0, "EmptyDir volume \"v\" exceeds the limit \"2Ki\""),
            (2048, 1, "total limit of containers 2Ki"),
            (0, 1025, "Container b exceeded"),
        ] {
            let usage = PodUsage {
                volumes: [("v".into(), volume)].into(),
                containers: [("b".into(), container)].into(),
                files: 0,
                ended: 4096,
            };
            let message = exceeded(&pod, &usage).map_or("none".to_owned(), |(_, message)| message);
            assert!(message.contains(wanted), "{message}");
        }
    }
}
