//! `/configz`: the settings in force, of those that a KubeletConfiguration has.

use axum::Json;
use axum::extract::State;
use http::HeaderMap;
use objects::quantity::{Format, Quantity};
use serde_json::{Value, json};

use super::{Nodes, Refusal};
use crate::eviction::{Amount, Policy};
use crate::node::object::LEASE_SECONDS;

pub(super) async fn configz(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
) -> Result<Json<Value>, Refusal> {
    let node = nodes.addressed(&headers)?;
    let policy = &node.policy;
    let idle_timeout = base::duration::format(policy.stream_idle_timeout.unwrap_or_default());
    let mut config = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "enableServer": true,
        "enableDebuggingHandlers": true,
        "enableSystemLogHandler": policy.system_logs.is_some(),
        "authentication": {"webhook": {"enabled": !policy.refuses_tokens}, "anonymous": {"enabled": false}},
        "authorization": {"mode": "Webhook"},
        "cgroupDriver": "cgroupfs",
        "configMapAndSecretChangeDetectionStrategy": "Watch",
        "containerLogMaxSize": quantity(policy.log_limits.file_bytes),
        "containerLogMaxFiles": policy.log_limits.files,
        "eventRecordQPS": policy.event_rate.map_or(0, |rate| rate.per_second.get()),
        "evictionHard": hard_thresholds(&node.eviction),
        "evictionPressureTransitionPeriod": base::duration::format(node.eviction.transition_period),
        "failSwapOn": false,
        "maxPods": node.capacity.pods,
        "nodeLeaseDurationSeconds": LEASE_SECONDS,
        "podLogsDir": node.pod_logs.clone().unwrap_or_else(|| node.layout.logs()).to_string_lossy(),
        "podPidsLimit": policy.pod_pids_limit.map_or(json!(-1), Value::from),
        "seccompDefault": policy.seccomp_default,
        "serializeImagePulls": false,
        "streamingConnectionIdleTimeout": idle_timeout,
    });
    if !policy.unsafe_sysctls.is_empty() {
        config["allowedUnsafeSysctls"] =
            policy.unsafe_sysctls.iter().map(|one| one.as_str()).collect();
    }
    if let Some(dns) = &node.cluster_dns {
        config["clusterDNS"] = json!([dns.address]);
        config["clusterDomain"] = json!(dns.domain);
    }
    Ok(Json(json!({"kubeletconfig": config})))
}

/// -1 stands for no limit.
fn quantity(amount: u64) -> String {
    Quantity::new(i64::try_from(amount).unwrap_or(-1), Format::BinarySi).to_string()
}

fn hard_thresholds(policy: &Policy) -> Value {
    let hard = policy.thresholds.iter().filter(|threshold| threshold.grace_period.is_none());
    hard.map(|threshold| match threshold.minimum {
        Amount::Absolute(amount) => (threshold.signal.name(), quantity(amount)),
        Amount::Percent(percent) => (threshold.signal.name(), format!("{percent}%")),
    })
    .collect()
}
