//! The `/health` endpoint and the counters of health checks.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use http::header::CONTENT_TYPE;

use super::probes::{CHECKS, Check};
use super::{Host, Parameters, not_get, plain_text, values_of};
use crate::{AlarmKind, Embedded, Store};

/// Counters of health checks.
#[derive(Debug)]
pub(in crate::server) struct HealthCounts {
    pub succeeded: AtomicU64,
    pub failed: AtomicU64,
    /// For each of [`CHECKS`]: successes, failures, and the last result (-1: never ran).
    pub checks: [(AtomicU64, AtomicU64, AtomicI64); CHECKS.len()],
}

impl Default for HealthCounts {
    fn default() -> Self {
        let checks = std::array::from_fn(|_| (0.into(), 0.into(), (-1).into()));
        Self { succeeded: 0.into(), failed: 0.into(), checks }
    }
}

/// etcd's name of an alarm.
pub(in crate::server) fn alarm_name(kind: AlarmKind) -> &'static str {
    match kind {
        AlarmKind::NoSpace => "NOSPACE",
        AlarmKind::Corrupt => "CORRUPT",
    }
}

/// Healthy if a linearizable read succeeds, which needs a quorum. With `serializable=true` a local
/// read is enough; `exclude=NOSPACE` ignores that alarm.
pub(super) async fn serve(
    method: http::Method,
    State(host): State<Host>,
    parameters: Parameters,
) -> Response {
    if let Some(refusal) = not_get(&method) {
        return refusal;
    }
    // As in etcd, the first of several values counts.
    let asked = parameters.iter().find(|(name, _)| name == "serializable");
    let serializable = asked.is_some_and(|(_, value)| value == "true");
    let excluded: Vec<&str> = values_of(&parameters, "exclude").collect();
    let failure = unhealthy_reason(&host.store, &excluded, serializable).await;
    let count = if failure.is_none() { &host.counts.succeeded } else { &host.counts.failed };
    count.fetch_add(1, Ordering::Relaxed);
    let reason = serde_json::Value::from(failure.as_deref().unwrap_or_default());
    let body = format!("{{\"health\":\"{}\",\"reason\":{reason}}}", failure.is_none());
    match failure {
        None => ([(CONTENT_TYPE, "text/plain; charset=utf-8")], body).into_response(),
        Some(_) => plain_text(StatusCode::SERVICE_UNAVAILABLE, &body),
    }
}

/// The reason why the member is unhealthy, if it is.
async fn unhealthy_reason(
    store: &Embedded,
    excluded: &[&str],
    serializable: bool,
) -> Option<String> {
    let state = store.published.state.load_full();
    let mut alarms = state.side.alarms.iter().map(|alarm| alarm_name(alarm.kind));
    if let Some(alarm) = alarms.find(|alarm| !excluded.contains(alarm)) {
        return Some(format!("ALARM {alarm}"));
    }
    if !serializable && matches!(store.status().await, Ok(status) if status.leader == 0) {
        return Some("RAFT NO LEADER".to_owned());
    }
    let check = if serializable { Check::SerializableRead } else { Check::LinearizableRead };
    check.run(store).await.err().map(|reason| format!("RANGE ERROR:{reason}"))
}
