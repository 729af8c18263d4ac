//! Refresh of projected service-account tokens.

use std::sync::Arc;

use kubelet_lite::pod::time::Time;
use kubelet_lite::pod::types::Pod;
use kubelet_lite::rest::{PatchKind, patch_request};
use kubelet_lite::volume::issued::Issued;
use serde_json::json;

use crate::cluster::{Cluster, pod_path};
use crate::recorder::Recorder;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_is_replaced_before_it_expires_and_kept_if_that_fails() {
    let cluster = Cluster::hollow().await;
    let client = cluster.kubelet().await.node.client;
    let sources = json!([{"serviceAccountToken": {"path": "t", "expirationSeconds": 1000}}]);
    let spec = json!({"volumes": [{"name": "v", "projected": {"sources": sources}}]});
    cluster.pod("p", json!({}), spec).await;
    let pod = cluster.until_phase("p", "Running").await;
    let mut pod: Pod = serde_json::from_value(pod).expect("a pod");
    let mut issued = Issued::default();
    let mut token_at = async |pod: &Pod, now| {
        let outcome = issued.refresh(&client, pod, Time(now)).await;
        let issue = issued.current.values().next().unwrap_or_else(|| panic!("{outcome:?}"));
        (issue.files[0].1.clone(), outcome.is_ok())
    };
    let (first, _) = token_at(&pod, 0).await;
    assert_eq!(token_at(&pod, 799).await, (first.clone(), true));
    let (second, _) = token_at(&pod, 800).await;
    assert_ne!(second, first);
    pod.metadata.name = Some("unknown".to_owned());
    assert_eq!(token_at(&pod, 1600).await, (second, false));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_other_fault_of_a_running_pod_holds_its_token_back() {
    const MAPS: &str = "/api/v1/namespaces/default/configmaps";
    // A projected volume is a tmpfs.
    tests::require_root();
    let runtime = Arc::new(Recorder::new());
    let cluster = Cluster::with(runtime.clone()).await;
    let mut kubelet = cluster.kubelet().await;
    cluster.create(MAPS, &json!({"metadata": {"name": "m"}})).await;
    let sources = json!([{"downwardAPI": {}}, {"serviceAccountToken": {"path": "t"}}]);
    let volumes = json!([{"name": "m", "configMap": {"name": "m"}}, {"name": "v", "projected": {"sources": sources}}]);
    cluster.pod("p", json!({}), json!({"volumes": volumes})).await;
    cluster.until_phase("p", "Running").await;
    let file = runtime.config("c").mounts[1].host_path.join("t");
    let token = || std::fs::read(&file).expect("a token");

    // A kubelet fetches the tokens of the pods that it adopts.
    for fault in ["a missing ConfigMap", "too many references"] {
        kubelet.stop().await;
        let before = token();
        if fault == "a missing ConfigMap" {
            cluster.delete(&format!("{MAPS}/m"), json!({})).await;
        } else {
            let from = Vec::from_iter(
                (0..1024).map(|at| json!({"configMapRef": {"name": format!("m{at}")}})),
            );
            let patch = json!({"spec": {"ephemeralContainers": [{"name": "e", "image": "i:1", "envFrom": from}]}});
            let path = format!("{}/ephemeralcontainers", pod_path("p"));
            let patch = patch_request(&path, PatchKind::Strategic, &patch).expect("a request");
            cluster.admin.request_text(patch).await.expect("patched");
        }
        kubelet = cluster.kubelet().await;
        cluster.until_pod("p", &format!("renewed after {fault}"), |_| token() != before).await;
    }
}
