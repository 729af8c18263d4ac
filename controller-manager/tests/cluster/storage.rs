//! Tests of storage that is in use.

use kube::api::DeleteParams;
use serde_json::{Value, json};

use crate::harness::Cluster;

const CLAIMS: &str = "v1/persistentvolumeclaims";

fn claim(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
        "spec": {"accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}}}})
}

#[tokio::test]
async fn a_claim_stays_while_a_pod_mounts_it() {
    let cluster = Cluster::start().await;
    cluster.create(claim("data")).await;
    cluster
        .create(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "user"},
            "spec": {"nodeName": "elsewhere", "containers": [{"name": "a", "image": "hello"}],
                "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}}))
        .await;
    cluster.delete(CLAIMS, "data", &DeleteParams::default()).await;
    // The controller handles objects in order: once this one is gone, it has seen the first.
    cluster.create(claim("free")).await;
    cluster.delete(CLAIMS, "free", &DeleteParams::default()).await;
    cluster.until(CLAIMS, "free", "no claim", Value::is_null).await;
    assert!(cluster.get(CLAIMS, "data").await["metadata"]["deletionTimestamp"].is_string());
    cluster.delete("v1/pods", "user", &DeleteParams::default().grace_period(0)).await;
    cluster.until(CLAIMS, "data", "no claim", Value::is_null).await;
}
