//! Tests of storage that is in use.

use kube::api::DeleteParams;
use serde_json::{Value, json};

use crate::harness::{Cluster, name};

const CLAIMS: &str = "v1/persistentvolumeclaims";

pub fn claim(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
        "spec": {"accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}}}})
}

/// A Pod that mounts the claim `data`.
fn user(name: &str, node: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
        "spec": {"nodeName": node, "containers": [{"name": "a", "image": "hello"}],
            "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}})
}

#[tokio::test]
async fn a_claim_stays_while_a_pod_mounts_it() {
    let cluster = Cluster::start().await;
    cluster.create(claim("data")).await;
    cluster.create(user("user", "elsewhere")).await;
    cluster.delete(CLAIMS, "data", &DeleteParams::default()).await;
    // The controller handles objects in order: once this one is gone, it has seen the first.
    cluster.create(claim("free")).await;
    cluster.delete(CLAIMS, "free", &DeleteParams::default()).await;
    cluster.until(CLAIMS, "free", "no claim", Value::is_null).await;
    assert!(cluster.get(CLAIMS, "data").await["metadata"]["deletionTimestamp"].is_string());
    cluster.delete("v1/pods", "user", &DeleteParams::default().grace_period(0)).await;
    cluster.until(CLAIMS, "data", "no claim", Value::is_null).await;
}

#[tokio::test]
async fn an_exclusive_volume_moves_once_its_node_has_let_go() {
    const ATTACHMENTS: &str = "storage.k8s.io/v1/volumeattachments";
    let cluster = Cluster::start().await;
    cluster.create(claim("data")).await;
    cluster
        .create(json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv"},
            "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
                "csi": {"driver": "d", "volumeHandle": "h"}}}))
        .await;
    let add_node_with_pod = async |name: &str| {
        let managed = json!({"volumes.kubernetes.io/controller-managed-attach-detach": "true"});
        let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "annotations": managed}});
        cluster.create(node).await;
        cluster.create(user(name, name)).await;
    };
    let only_on = |node: &'static str| move |all: &[Value]| matches!(all, [one] if one["spec"]["nodeName"] == node);
    add_node_with_pod("a").await;
    let first = name(&cluster.until_list(ATTACHMENTS, "on a", only_on("a")).await[0]);
    cluster
        .merge_subresource(ATTACHMENTS, &first, "status", json!({"status": {"attached": true}}))
        .await;
    let volume = "kubernetes.io/csi/d^h";
    cluster
        .merge_subresource("v1/nodes", "a", "status", json!({"status": {"volumesInUse": [volume]}}))
        .await;
    cluster
        .until("v1/nodes", "a", "listed", |node| {
            node["status"]["volumesAttached"][0]["name"] == volume
        })
        .await;

    cluster.delete("v1/pods", "a", &DeleteParams::default().grace_period(0)).await;
    add_node_with_pod("b").await;
    cluster.until_event("b", "a refusal", |_, message| message.starts_with("Multi-Attach")).await;
    assert!(only_on("a")(&cluster.list(ATTACHMENTS).await));
    cluster
        .merge_subresource("v1/nodes", "a", "status", json!({"status": {"volumesInUse": null}}))
        .await;
    cluster.until_list(ATTACHMENTS, "on b", only_on("b")).await;
}
