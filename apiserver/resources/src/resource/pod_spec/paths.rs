//! Paths of list elements in validation errors and warnings.

use serde_json::Value;

use objects::fields::items;

/// Containers that a pod starts with.
pub(super) const POD_LISTS: [&str; 2] = ["containers", "initContainers"];
/// All lists of containers, in upstream's order.
pub const CONTAINER_LISTS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// A path like `spec.containers[0]`.
pub(super) fn indexed(path: &str, list: &str, index: usize) -> String {
    format!("{path}.{list}[{index}]")
}

/// All containers of the spec at `path` with their own paths, in upstream's order.
pub(super) fn every_container<'a>(
    spec: &'a Value,
    path: &str,
) -> impl Iterator<Item = (String, &'a Value)> {
    CONTAINER_LISTS.into_iter().flat_map(move |list| {
        let containers = items(spec, list).iter().enumerate();
        containers.map(move |(index, container)| (indexed(path, list, index), container))
    })
}
