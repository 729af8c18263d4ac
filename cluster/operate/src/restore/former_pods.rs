//! The end of the pods of a node that a restore has removed.
//!
//! Their collector waits 40 seconds for the node to return. Meanwhile they would count as ready, and not be replaced.

use jiff::Timestamp;
use objects::fields::{items, text};
use serde_json::{Value, json};
use store::{DeleteRangeRequest, KeyRange, PutRequest, RangeRequest, Store};

#[derive(Debug, PartialEq, Eq)]
enum End {
    Delete,
    /// For a pod that has a finalizer, or that no controller replaces. The collector deletes it through the API.
    Fail,
}

pub async fn end(store: &dyn Store, node: &str) -> anyhow::Result<()> {
    let range = KeyRange::prefix("/registry/pods/".to_owned());
    for stored in store.range(RangeRequest { range, ..Default::default() }).await?.kvs {
        // An encrypted pod is left to the collector.
        let Ok(mut pod) = serde_json::from_slice::<Value>(&stored.value.read()?) else { continue };
        match decide(&pod, node) {
            Some(End::Delete) => {
                let range = KeyRange::single(stored.key);
                store.delete_range(DeleteRangeRequest { range, prev_kv: false }).await?;
            }
            Some(End::Fail) => {
                mark_failed(&mut pod, Timestamp::now());
                let value = objects::object::encode(&pod).into();
                store.put(PutRequest { key: stored.key, value, ..Default::default() }).await?;
            }
            None => {}
        }
    }
    Ok(())
}

fn decide(pod: &Value, node: &str) -> Option<End> {
    let is_finished = matches!(text(pod, "status.phase"), "Succeeded" | "Failed");
    if is_finished || pod["spec"]["nodeName"].as_str() != Some(node) {
        return None;
    }
    let owners = items(pod, "metadata.ownerReferences");
    let has_controller = owners.iter().any(|owner| owner["controller"].as_bool() == Some(true));
    let is_replaceable = has_controller && items(pod, "metadata.finalizers").is_empty();
    Some(if is_replaceable { End::Delete } else { End::Fail })
}

/// The condition is that of the collector, since the `podFailurePolicy` of a Job may ask for it.
fn mark_failed(pod: &mut Value, now: Timestamp) {
    let message = "the cluster was restored without this pod's node";
    let disruption = json!({
        "type": "DisruptionTarget", "status": "True", "reason": "DeletionByPodGC",
        "message": message,
    });
    let class = text(pod, "status.qosClass");
    let status = json!({"phase": "Failed", "message": message, "qosClass": class});
    pod["status"] = status;
    objects::condition::set(pod, disruption, now);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unfinished_pods_of_the_node_end_and_only_replaceable_ones_are_deleted() {
        for (node, phase, has_controller, finalizers, expected) in [
            ("former", "Running", true, json!([]), Some(End::Delete)),
            ("former", "Pending", false, json!([]), Some(End::Fail)),
            ("former", "Running", true, json!(["a.test/b"]), Some(End::Fail)),
            ("former", "Succeeded", true, json!([]), None),
            ("agent", "Running", true, json!([]), None),
        ] {
            let pod = json!({
                "metadata": {"ownerReferences": [{"controller": has_controller}], "finalizers": finalizers},
                "spec": {"nodeName": node},
                "status": {"phase": phase},
            });
            assert_eq!(decide(&pod, "former"), expected, "{pod}");
        }
    }
}
