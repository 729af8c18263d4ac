//! Credentials of private images.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::recorder::Recorder;

async fn secret(cluster: &Cluster, name: &str, password: &str) {
    let entry = json!({"username": "u", "password": password});
    let config = json!({"auths": {"https://index.docker.io/v1/": entry}}).to_string();
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
        "type": "kubernetes.io/dockerconfigjson", "stringData": {".dockerconfigjson": config}});
    cluster.create("/api/v1/namespaces/default/secrets", &secret).await;
}

fn spec(secrets: &[&str]) -> Value {
    let secrets: Vec<Value> = secrets.iter().map(|name| json!({"name": name})).collect();
    let container = json!({"name": "c", "image": "private:1", "imagePullPolicy": "IfNotPresent"});
    json!({"imagePullSecrets": secrets, "containers": [container]})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_private_image_runs_for_pods_with_its_secret_alone() {
    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let kubelet = cluster.kubelet().await;
    secret(&cluster, "wrong", "wrong").await;
    secret(&cluster, "right", "right").await;

    cluster.pod("first", json!({}), spec(&["wrong", "gone", "right"])).await;
    cluster.until_phase("first", "Running").await;
    let missing = cluster.until_event("first", "FailedToRetrieveImagePullSecret").await;
    assert!(missing.contains("(gone)"), "{missing}");

    // The image is on the node now, and stays private after a restart of the kubelet.
    kubelet.stop().await;
    let kubelet = cluster.kubelet().await;
    for (name, secrets) in [("without", &[][..]), ("denied", &["wrong"][..])] {
        cluster.pod(name, json!({}), spec(secrets)).await;
        let is_denied = |pod: &Value| {
            let waiting = &pod["status"]["containerStatuses"][0]["state"]["waiting"];
            waiting["message"].as_str().is_some_and(|message| message.contains("access denied"))
        };
        cluster.until_pod(name, "denied", is_denied).await;
    }
    cluster.pod("second", json!({}), spec(&["right"])).await;
    cluster.until_phase("second", "Running").await;
    let message = cluster.until_event("second", "Pulled").await;
    assert!(message.contains("already present on machine"), "{message}");
    kubelet.stop().await;
}
