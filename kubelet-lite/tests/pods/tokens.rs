//! Refresh of projected service-account tokens.

use kubelet_lite::pod::time::Time;
use kubelet_lite::pod::types::Pod;
use kubelet_lite::volume::issued::Issued;
use serde_json::json;

use crate::cluster::Cluster;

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
