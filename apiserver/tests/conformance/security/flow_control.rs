//! Priority and fairness in the chain.

use apiserver::access::Access;
use axum::body::Body;
use bytes::Bytes;
use futures::poll;
use http::Method;
use serde_json::json;

use super::setup::start;

const API: &str = "/apis/flowcontrol.apiserver.k8s.io/v1";

#[tokio::test]
async fn a_full_level_queues_then_rejects_and_leaves_other_levels_alone() {
    let world = start(Access { seats: Some(1), ..Access::default() }).await;
    let queuing = json!({"queues": 1, "handSize": 1, "queueLengthLimit": 1});
    let patch = json!({"spec": {"limited": {"limitResponse": {"queuing": queuing}}}});
    let levels = format!("{API}/prioritylevelconfigurations");
    let level = world.patch(&format!("{levels}/global-default"), "merge", &patch).await.expect(200);
    world.get(&levels).await.expect(200);

    let jane = [("impersonate-user".parse().unwrap(), "jane")];
    let endless = Body::from_stream(futures::stream::pending::<std::io::Result<Bytes>>());
    let whoami = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    let mut seated = Box::pin(world.ask(Method::POST, whoami, &jane, endless));
    let mut queued = Box::pin(world.ask(Method::GET, "/version", &jane, ""));
    assert!(poll!(&mut seated).is_pending() && poll!(&mut queued).is_pending());
    let rejected = world.ask(Method::GET, "/version", &jane, "").await;
    rejected.refusal(429);
    assert_eq!(rejected.headers["retry-after"], "1");
    let uid = level["metadata"]["uid"].as_str().unwrap();
    assert_eq!(rejected.headers["x-kubernetes-pf-prioritylevel-uid"], uid);
    assert_eq!(world.ask(Method::GET, "/livez", &jane, "").await.code, 200);
    drop(seated);
    queued.await.expect(200);
    let metrics = world.get("/metrics").await.text;
    assert!(metrics.contains("priority_level=\"global-default\",reason=\"queue-full\"} 1\n"));
    assert!(metrics.contains("current_executing_requests{priority_level=\"global-default\"} 0\n"));
}
