//! Draining of a node by evictions, which respect disruption budgets.

use std::time::Duration;

use local::kubernetes::{Api, elements, text};
use local::wait;
use serde_json::{Value, json};

/// Marks a node that an upgrade has cordoned. One that an administrator has cordoned stays so.
const CORDONED: &str = "coracle.io/cordoned-for-upgrade";

pub fn drain(api: &Api, name: &str, timeout: Duration) -> anyhow::Result<()> {
    let Some(node) = node(api, name)? else { return Ok(()) };
    if node["spec"]["unschedulable"] != true {
        set_cordon(api, name, Some("true"))?;
    }
    let mut obstacle = String::new();
    let drained = wait::until("its pods", timeout, &mut || {
        let pods = api.get(&format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{name}"))?;
        let pods: Vec<_> = elements(&pods["items"]).iter().filter(|pod| is_movable(pod)).collect();
        obstacle.clear();
        for pod in pods.iter().filter(|pod| pod["metadata"]["deletionTimestamp"].is_null()) {
            if let Err(refusal) = evict(api, pod) {
                obstacle = format!("; pod {}: {refusal}", text(pod, "/metadata/name"));
            }
        }
        Ok(pods.is_empty())
    });
    drained.map_err(|error| anyhow::anyhow!("{error:#}{obstacle}"))
}

pub fn uncordon(api: &Api, name: &str) -> anyhow::Result<()> {
    let is_ours = |node: Value| node["metadata"]["annotations"][CORDONED].is_string();
    if node(api, name)?.is_some_and(is_ours) { set_cordon(api, name, None) } else { Ok(()) }
}

/// `None` for a server without a node.
fn node(api: &Api, name: &str) -> anyhow::Result<Option<Value>> {
    let found = api.get(&format!("/api/v1/nodes?fieldSelector=metadata.name%3D{name}"))?;
    Ok(found["items"].get(0).cloned())
}

fn set_cordon(api: &Api, name: &str, mark: Option<&str>) -> anyhow::Result<()> {
    let change = json!({
        "metadata": {"annotations": {CORDONED: mark}},
        "spec": {"unschedulable": mark.map(|_| true)},
    });
    api.patch(&format!("/api/v1/nodes/{name}"), &change).map(drop)
}

fn evict(api: &Api, pod: &Value) -> anyhow::Result<()> {
    let (namespace, name) = (text(pod, "/metadata/namespace"), text(pod, "/metadata/name"));
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"namespace": namespace, "name": name},
        "deleteOptions": {"preconditions": {"uid": text(pod, "/metadata/uid")}},
    });
    api.post(&format!("/api/v1/namespaces/{namespace}/pods/{name}/eviction"), &eviction).map(drop)
}

/// True if a controller replaces the pod on another node. The others stay: they survive a restart.
fn is_movable(pod: &Value) -> bool {
    let replaces = |owner: &Value| {
        owner["controller"] == true && !matches!(text(owner, "/kind"), "DaemonSet" | "Node")
    };
    elements(&pod["metadata"]["ownerReferences"]).iter().any(replaces)
        && !matches!(text(pod, "/status/phase"), "Succeeded" | "Failed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pods_that_come_back_elsewhere_are_evicted() {
        for (kind, controller, phase, expected) in [
            ("ReplicaSet", true, "Running", true),
            ("ReplicaSet", false, "Running", false),
            ("DaemonSet", true, "Running", false),
            ("Job", true, "Succeeded", false),
        ] {
            let owners = json!([{"kind": kind, "controller": controller}]);
            let pod = json!({"metadata": {"ownerReferences": owners}, "status": {"phase": phase}});
            assert_eq!(is_movable(&pod), expected, "{pod}");
        }
    }
}
