//! `/pods` and `/runningpods`: the pods of this process's nodes, as the API and as the runtime have them.

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use serde_json::{Value, json};

use super::{Nodes, Refusal, stats};
use crate::node::usage::PodSample;
use crate::rest;

/// Read from the API: the kubelet keeps only the fields of a pod that it uses.
pub(super) async fn list(State(nodes): State<Nodes>) -> Result<Json<Value>, (StatusCode, String)> {
    let mut items = Vec::new();
    for node in nodes.iter() {
        let path = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{}", node.name);
        let mut list: Value = rest::get(&node.client, &path)
            .await
            .map_err(|error| (StatusCode::BAD_GATEWAY, error.to_string()))?;
        if let Some(Value::Array(more)) = list.get_mut("items").map(Value::take) {
            items.extend(more);
        }
    }
    Ok(pod_list(items))
}

/// As upstream's, each has only its identity and the containers that run.
pub(super) async fn running(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
) -> Result<Json<Value>, Refusal> {
    let sample = stats::sample(nodes.addressed(&headers)?).await?;
    let pod = |PodSample { sandbox, containers }: &PodSample| {
        let containers = containers.iter().map(|one| json!({"name": one.name, "image": one.image}));
        json!({
            "metadata": {"name": sandbox.name, "namespace": sandbox.namespace, "uid": sandbox.uid},
            "spec": {"containers": Value::from_iter(containers)},
        })
    };
    Ok(pod_list(sample.pods.iter().map(pod).collect()))
}

fn pod_list(items: Vec<Value>) -> Json<Value> {
    Json(json!({"apiVersion": "v1", "kind": "PodList", "metadata": {}, "items": items}))
}
