//! `/configz`: the settings in force, of those that a KubeletConfiguration has.

use axum::Json;
use axum::extract::State;
use http::HeaderMap;
use serde_json::{Value, json};

use super::{Nodes, Refusal};
use crate::node::object::LEASE_SECONDS;
use crate::runtime::host::rotation::{MAX_FILE_BYTES, MAX_FILES};

pub(super) async fn configz(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
) -> Result<Json<Value>, Refusal> {
    let node = nodes.addressed(&headers)?;
    let mut config = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "enableServer": true,
        "enableDebuggingHandlers": true,
        "authentication": {"webhook": {"enabled": true}, "anonymous": {"enabled": false}},
        "authorization": {"mode": "Webhook"},
        "cgroupDriver": "cgroupfs",
        "configMapAndSecretChangeDetectionStrategy": "Watch",
        "containerLogMaxSize": format!("{}Mi", MAX_FILE_BYTES >> 20),
        "containerLogMaxFiles": MAX_FILES,
        "failSwapOn": false,
        "maxPods": node.capacity.pods,
        "nodeLeaseDurationSeconds": LEASE_SECONDS,
        "serializeImagePulls": false,
    });
    if let Some(dns) = &node.cluster_dns {
        config["clusterDNS"] = json!([dns.address]);
        config["clusterDomain"] = json!(dns.domain);
    }
    Ok(Json(json!({"kubeletconfig": config})))
}
