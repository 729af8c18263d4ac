//! The pages on the secure port of the controller manager and of the scheduler.

use axum::Json;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use base::metrics::Slis;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use resources::Status;

pub const CONTROLLERS_PORT: u16 = 10257;
pub const SCHEDULER_PORT: u16 = 10259;
const CHECKS: [&str; 3] = ["healthz", "livez", "readyz"];

/// The gauge that is 1 while this replica holds the Lease `name`.
pub fn register_leading(metrics: &mut Registry, name: &str) -> Gauge {
    let leading = <Gauge>::default();
    let named = metrics.sub_registry_with_label(("name".into(), name.to_owned().into()));
    named.register("leader_election_master_status", "1 while this replica leads", leading.clone());
    leading
}

pub struct ComponentPages {
    metrics: Registry,
    slis: Slis,
}

impl ComponentPages {
    pub fn new(metrics: Registry) -> Self {
        let slis = Slis::default();
        // No kubelet probes a built-in part, and a check appears only once it has run.
        for endpoint in CHECKS {
            slis.record(endpoint, "ping", true);
        }
        Self { metrics, slis }
    }

    /// `verdict` is that of a [`Guard`](super::delegation::Guard).
    pub fn answer(&self, path: &str, verdict: Result<(), Status>) -> Response {
        if let Err(status) = verdict {
            let code = StatusCode::from_u16(status.code).unwrap_or(StatusCode::FORBIDDEN);
            return (code, Json(status.to_json())).into_response();
        }
        match path.strip_prefix('/').unwrap_or_default() {
            "metrics" => apiserver::component_metrics(&self.metrics),
            "metrics/slis" => {
                ([(CONTENT_TYPE, base::metrics::CONTENT_TYPE)], self.slis.page()).into_response()
            }
            endpoint if CHECKS.contains(&endpoint) => {
                self.slis.record(endpoint, "ping", true);
                "ok".into_response()
            }
            _ => {
                let text = "this port serves /healthz, /livez, /readyz, /metrics and /metrics/slis";
                (StatusCode::NOT_FOUND, text).into_response()
            }
        }
    }
}
