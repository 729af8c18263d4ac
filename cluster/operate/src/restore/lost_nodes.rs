//! The lost nodes that keep the pods of a restore from running, and the way past each.
//!
//! The restore gives up no node by itself: a host that is only cut off still runs its pods.

use client::light::{Claim, Node, Pod};
use history::Hindrance;
use local::kubernetes::Api;
use objects::fields::entry;
use objects::local_volume::{self, SHARED_BY};
use run_process::control::PREFIX;
use serde::Deserialize;

use super::present;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NodeState {
    Reporting,
    Unreachable,
    Deleted,
}

/// An entry of `coracle server ls`.
#[derive(Deserialize)]
struct Server {
    name: String,
    #[serde(default)]
    isolated: bool,
}

/// The lost nodes that have the pod, or one of its local volumes.
pub fn hindrances(api: &Api, namespace: &str, name: &str) -> anyhow::Result<Vec<Hindrance>> {
    let objects = format!("/api/v1/namespaces/{namespace}");
    let Some(pod) = present::get(api, &format!("{objects}/pods/{name}"))? else {
        return Ok(Vec::new());
    };
    let pod: Pod = serde_json::from_value(pod)?;
    let mut found = Vec::new();
    // The pods of a deleted node are collected.
    if let Some(node) = pod.spec.node_name.as_deref()
        && node_state(api, node)? == NodeState::Unreachable
    {
        let advice = advice_for_node(node, &servers(api), local::kubectl::command());
        found.push(Hindrance { advice, is_lasting: !is_replaced_after_eviction(&pod) });
    }
    // An ephemeral volume is made anew with its pod.
    for source in
        pod.spec.volumes.iter().filter_map(|volume| volume.persistent_volume_claim.as_ref())
    {
        let claim = &source.claim_name;
        let Some(node) =
            node_with_files(api, &format!("{objects}/persistentvolumeclaims/{claim}"))?
        else {
            continue;
        };
        let fate = match node_state(api, &node)? {
            NodeState::Reporting => continue,
            NodeState::Unreachable => "does not answer",
            NodeState::Deleted => "is deleted",
        };
        let advice = format!(
            "the files of the claim {namespace}/{claim} are on node {node}, which {fate}; unless it returns, run \
             `coracle restore BACKUP --object pvc/{claim} -n {namespace} --to-node NODE --force`"
        );
        found.push(Hindrance { advice, is_lasting: true });
    }
    Ok(found)
}

fn node_state(api: &Api, name: &str) -> anyhow::Result<NodeState> {
    let Some(node) = present::node(api, name)? else { return Ok(NodeState::Deleted) };
    let node: Node = serde_json::from_value(node)?;
    let is_unreachable = node.condition("Ready").is_some_and(|ready| ready.status == "Unknown");
    Ok(if is_unreachable { NodeState::Unreachable } else { NodeState::Reporting })
}

/// The only node that can mount the claim at `path`, if it has a local volume.
fn node_with_files(api: &Api, path: &str) -> anyhow::Result<Option<String>> {
    let Some(claim) = present::get(api, path)? else { return Ok(None) };
    let claim: Claim = serde_json::from_value(claim)?;
    let volume = present::volume(api, &claim.spec.volume_name)?
        .filter(|volume| entry(volume, "metadata.annotations", SHARED_BY).is_none());
    Ok(volume.as_ref().and_then(local_volume::host).map(str::to_owned))
}

/// A cluster of `coracle up` has none.
fn servers(api: &Api) -> Vec<Server> {
    let listed = api.get(&format!("{PREFIX}/servers")).unwrap_or_default();
    serde_json::from_value(listed).unwrap_or_default()
}

/// True if the workload gets past an unreachable node by itself, once the pod's toleration has ended.
fn is_replaced_after_eviction(pod: &Pod) -> bool {
    let mut owners = pod.metadata.owner_references.iter().flatten();
    pod.is_active()
        && owners.any(|owner| owner.controller == Some(true) && owner.kind != "StatefulSet")
}

fn advice_for_node(node: &str, servers: &[Server], kubectl: &str) -> String {
    let cause = format!("a pod is stuck on node {node}, which does not answer");
    let removal = match servers.iter().find(|server| server.name == node) {
        Some(server) if server.isolated => {
            return format!("{cause}; start it with `coracle node start {node}`");
        }
        Some(_) => format!("coracle server rm {node}"),
        None => format!("{kubectl} delete node {node}"),
    };
    format!(
        "{cause}; start that node again, or make sure that it is off and give it up with `{removal}`, after which \
         its pods are replaced within a minute"
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_way_past_a_lost_node_depends_on_its_role() -> anyhow::Result<()> {
        let servers: Vec<Server> =
            serde_json::from_value(json!([{"name": "s1"}, {"name": "inner", "isolated": true}]))?;
        for (node, command) in [
            ("s1", "`coracle server rm s1`"),
            ("agent", "`kubectl delete node agent`"),
            ("inner", "`coracle node start inner`"),
        ] {
            let advice = advice_for_node(node, &servers, "kubectl");
            assert!(advice.contains(command), "{advice}");
        }
        Ok(())
    }

    #[test]
    fn only_an_interchangeable_pod_leaves_a_lost_node_by_itself() -> anyhow::Result<()> {
        for (kind, deleted, expected) in [
            (Some("ReplicaSet"), None, true),
            (Some("ReplicaSet"), Some("2027-01-01T00:00:00Z"), false),
            (Some("StatefulSet"), None, false),
            (None, None, false),
        ] {
            let owners = kind.map(|kind| {
                json!([{"apiVersion": "apps/v1", "kind": kind, "name": "db", "uid": "1", "controller": true}])
            });
            let metadata = json!({"ownerReferences": owners, "deletionTimestamp": deleted});
            let pod: Pod = serde_json::from_value(json!({"metadata": metadata}))?;
            assert_eq!(is_replaced_after_eviction(&pod), expected, "{metadata}");
        }
        Ok(())
    }
}
