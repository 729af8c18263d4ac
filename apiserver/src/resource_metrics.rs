//! `metrics.k8s.io` without a metrics-server, for `kubectl top` and autoscalers.
//!
//! Nothing is scraped in the background: a request asks the kubelets that it concerns for their summaries.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use apiserver_core::api_service::own_metrics::{GROUP, VERSION, discovery};
use apiserver_core::request::{Path, Query, ResourcePath};
use apiserver_core::response::Reply;
use apiserver_core::state::State;
use apiserver_external::outbound::relay;
use axum::Json;
use axum::body::Body;
use axum::response::IntoResponse;
use base::order::CollectOrdered;
use futures::StreamExt;
use http::{HeaderMap, Method, Request, Uri};
use objects::fields::{entry, has, items, number, text, text_or};
use objects::selector::LabelSelector;
use resources::Status;
use serde_json::{Value, json};

use crate::connect::NODE_HEADER;

/// Kubelets that are asked at a time, and the time after which one is left out.
const AT_ONCE: usize = 32;
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_SUMMARY_BYTES: usize = 16 << 20;

pub async fn serve(state: &State, method: Method, uri: Uri) -> Reply {
    let query = Query::parse(uri.query());
    let answer = match Path::parse(uri.path()) {
        _ if method != Method::GET => return Err(Status::method_not_allowed()),
        Path::Resource(path) if path.is_watched(&query) => return Err(Status::method_not_allowed()),
        Path::Resource(path) if path.subresource.is_empty() => {
            measure(state, &path, &query).await?
        }
        Path::Other => discovery(),
        Path::Resource(_) => return Err(Status::no_such_resource()),
    };
    Ok(Json(answer).into_response())
}

async fn measure(state: &State, path: &ResourcePath, query: &Query) -> Result<Value, Status> {
    let (kind, node_field) = match path.plural.as_str() {
        "pods" => ("PodMetrics", "spec.nodeName"),
        "nodes" if path.namespace.is_empty() => ("NodeMetrics", "metadata.name"),
        _ => return Err(Status::no_such_resource()),
    };
    let objects = match path.name.as_str() {
        "" => select(state, path, query)?,
        name => vec![state.registry.read_core(&path.plural, &path.namespace, name).await?],
    };
    let nodes: BTreeSet<String> =
        objects.iter().map(|object| text(object, node_field).to_owned()).collect_set();
    let asked = futures::stream::iter(nodes).map(|node: String| async move {
        let summary = tokio::time::timeout(TIMEOUT, summary(state, &node)).await;
        (node, summary.ok().flatten().unwrap_or_default())
    });
    let summaries: BTreeMap<String, Value> = asked.buffer_unordered(AT_ONCE).collect().await;
    let mut measured = objects
        .iter()
        .filter_map(|object| metrics(kind, object, &summaries[text(object, node_field)]));
    if path.name.is_empty() {
        return Ok(
            json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": format!("{kind}List"),
            "metadata": {}, "items": Value::from_iter(measured)}),
        );
    }
    let message = format!("{}.{GROUP} {:?} not found", kind.to_lowercase(), path.name);
    measured.next().ok_or(Status::new(404, resources::status::Reason::NotFound, message))
}

fn select(state: &State, path: &ResourcePath, query: &Query) -> Result<Vec<Value>, Status> {
    if query.get("fieldSelector").is_some() {
        return Err(Status::bad_request("fieldSelector is not supported for metrics: use labels"));
    }
    let selector = LabelSelector::parse(query.get("labelSelector").unwrap_or_default());
    let selector = selector.map_err(|error| Status::bad_request(error.to_string()))?;
    let kind = state.registry.resource("", &path.plural).ok_or_else(Status::no_such_resource)?;
    let entries = match path.namespace.as_str() {
        "" => kind.cache.snapshot(0).objects.values().cloned().collect(),
        namespace => kind.cached_in(namespace),
    };
    let selected = entries
        .iter()
        .filter(|entry| entry.is_lost() || selector.matches(|label| entry.label(label)));
    Ok(selected.filter_map(|entry| entry.object().transpose()).collect::<Result<_, _>>()?)
}

async fn summary(state: &State, node: &str) -> Option<Value> {
    let kubelet =
        state.kubelets.of(&state.registry.read_core("nodes", "", node).await.ok()?).ok()?;
    let request = Request::get("/stats/summary?only_cpu_and_memory=true").header(NODE_HEADER, node);
    let response = relay(&kubelet, request.body(Body::empty()).ok()?, HeaderMap::new()).await;
    let body =
        response.inspect_err(|error| tracing::debug!(node, %error, "no summary")).ok()?.into_body();
    serde_json::from_slice(&axum::body::to_bytes(body, MAX_SUMMARY_BYTES).await.ok()?).ok()
}

/// `None` unless the node, or every running container of the pod, has been measured.
fn metrics(kind: &str, object: &Value, summary: &Value) -> Option<Value> {
    let (own, time) = (&object["metadata"], &summary["node"]["cpu"]["time"]);
    let mut metrics = json!({
        "apiVersion": format!("{GROUP}/{VERSION}"), "kind": kind,
        "metadata": {"name": own["name"], "namespace": own["namespace"], "labels": own["labels"],
            "creationTimestamp": time},
        // A stock kubelet does not name its window.
        "timestamp": time, "window": text_or(summary, "window", "10s"),
    });
    objects::object::drop_nulls(&mut metrics);
    if kind == "NodeMetrics" {
        metrics["usage"] = usage(&summary["node"])?;
        return Some(metrics);
    }
    let uid = entry(own, "annotations", "kubernetes.io/config.mirror").unwrap_or(text(own, "uid"));
    let is_own = |pod: &&Value| {
        text(pod, "podRef.uid") == uid && pod["podRef"]["namespace"] == own["namespace"]
    };
    let containers = items(items(summary, "pods").iter().find(is_own)?, "containers").iter();
    let containers: Option<Vec<Value>> =
        containers.map(|one| Some(json!({"name": one["name"], "usage": usage(one)?}))).collect();
    metrics["containers"] = containers.filter(|containers| !containers.is_empty())?.into();
    Some(metrics)
}

fn usage(stats: &Value) -> Option<Value> {
    let (cpu, memory) =
        (number(stats, "cpu.usageNanoCores"), number(stats, "memory.workingSetBytes"));
    has(stats, "cpu.usageNanoCores")
        .then(|| json!({"cpu": format!("{cpu}n"), "memory": format!("{}Ki", memory / 1024)}))
}
