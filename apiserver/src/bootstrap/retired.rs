//! Removal of a permission that earlier releases granted.

use apiserver_core::permission::rule::GROUP;
use apiserver_core::registry::{Registry, own_write};

/// Let every node read all pods, from a cluster's first NetworkPolicy on.
const BINDING: &str = "coracle:network-policy-nodes";

/// To be called once every apiserver of the cluster serves nodes the view of network policies.
pub async fn remove_binding(registry: &Registry) {
    let Some(kind) = registry.resource(GROUP, "clusterrolebindings") else { return };
    if kind.cache.get(&kind.suffix("", BINDING)).is_some()
        && let Err(status) = own_write::delete(registry, &kind, BINDING).await
    {
        tracing::warn!(?status, "nodes can read all pods: delete the ClusterRoleBinding {BINDING}");
    }
}
