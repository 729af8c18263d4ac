//! Routes of the kubelet's API, as upstream's, and those for backups and rotations.

use std::sync::Arc;

use axum::Router;
use axum::extract::FromRef;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, post};
use tokio::sync::watch;

use super::{
    Refusal, certificates, configz, listeners, local_volumes, logs, metrics, pod_network, pods,
    stats, streams, system_logs,
};
use crate::kubelet::NodeHandle;
use crate::pod::handle::Handle;

/// The nodes that one server serves.
#[derive(Clone)]
pub struct Nodes(Arc<[NodeHandle]>);

/// Nodes that can be replaced while the server runs. Each request sees one set.
#[derive(Clone)]
pub struct LiveNodes(watch::Sender<Nodes>);

impl LiveNodes {
    pub fn get(&self) -> Nodes {
        self.0.borrow().clone()
    }

    pub fn set(&self, nodes: Nodes) {
        self.0.send_replace(nodes);
    }
}

impl From<Nodes> for LiveNodes {
    fn from(nodes: Nodes) -> Self {
        Self(watch::Sender::new(nodes))
    }
}

impl FromRef<LiveNodes> for Nodes {
    fn from_ref(live: &LiveNodes) -> Self {
        live.get()
    }
}

impl Nodes {
    pub fn new(nodes: Vec<NodeHandle>) -> Self {
        Self(nodes.into())
    }

    pub fn iter(&self) -> impl Iterator<Item = &NodeHandle> {
        self.0.iter()
    }

    /// The node that the apiserver's proxy names, or else the first.
    pub(super) fn addressed(&self, headers: &HeaderMap) -> Result<&NodeHandle, Refusal> {
        let name = headers.get("x-coracle-node");
        let node = self.iter().find(|node| name.is_none_or(|name| *name == node.name));
        node.ok_or((StatusCode::NOT_FOUND, "this server has no such node".to_owned()))
    }

    /// The pod of that name, and its node.
    pub fn find(&self, namespace: &str, name: &str) -> Option<(&NodeHandle, Arc<Handle>)> {
        self.iter().find_map(|node| Some((node, node.pods.find(namespace, name)?)))
    }
}

pub fn router(nodes: impl Into<LiveNodes>) -> Router {
    let nodes: LiveNodes = nodes.into();
    let command = get(streams::command).post(streams::command);
    let port_forward = get(streams::port_forward).post(streams::port_forward);
    Router::new()
        .route("/healthz", get(metrics::healthz))
        .route("/healthz/{check}", get(|| async { "ok" }))
        .route("/pods", get(pods::list))
        .route("/pods/", get(pods::list))
        .route("/runningpods", get(pods::running))
        .route("/runningpods/", get(pods::running))
        .route("/metrics", get(metrics::metrics))
        .route("/metrics/resource", get(stats::resource_metrics))
        .route("/metrics/cadvisor", get(stats::cadvisor_metrics))
        .route("/metrics/ingress", get(metrics::ingress))
        .route("/metrics/probes", get(metrics::probes))
        .route("/metrics/slis", get(metrics::slis))
        .route("/logs", get(system_logs::serve))
        .route("/logs/", get(system_logs::serve))
        .route("/logs/{*path}", get(system_logs::serve))
        .route("/stats/summary", get(stats::summary))
        .route("/stats/listeners", get(listeners::listeners))
        .route("/stats/outcomes", get(super::outcomes::report))
        .route("/configz", get(configz::configz))
        .route("/certificates", get(certificates::certificates))
        .route("/podNetwork/{source}/{targets}", get(pod_network::probe))
        .route("/containerLogs/{namespace}/{pod}/{container}", get(logs::logs))
        .route("/exec/{namespace}/{pod}/{container}", command.clone())
        .route("/exec/{namespace}/{pod}/{uid}/{container}", command.clone())
        .route("/attach/{namespace}/{pod}/{container}", command.clone())
        .route("/attach/{namespace}/{pod}/{uid}/{container}", command)
        .route("/portForward/{namespace}/{pod}", port_forward.clone())
        .route("/portForward/{namespace}/{pod}/{uid}", port_forward)
        .route("/localVolumes/{name}/check", post(local_volumes::check))
        .route("/localVolumes/{name}/measure", post(local_volumes::measure))
        .route("/localVolumes/{name}/save", post(local_volumes::save))
        .route("/localVolumes/{name}/saveFromBin", post(local_volumes::save_from_bin))
        .route("/localVolumes/{name}/restore", post(local_volumes::restore))
        .route("/run/{*rest}", any(|| not_yet("run")))
        .fallback(|| async { (StatusCode::NOT_FOUND, "404 page not found\n") })
        .with_state(nodes)
}

async fn not_yet(what: &str) -> Response {
    let message = format!("{what} is not supported by this kubelet yet");
    let status = serde_json::json!({
        "apiVersion": "v1", "kind": "Status", "metadata": {}, "status": "Failure",
        "message": message, "reason": "NotImplemented", "code": 501,
    });
    (StatusCode::NOT_IMPLEMENTED, axum::Json(status)).into_response()
}
