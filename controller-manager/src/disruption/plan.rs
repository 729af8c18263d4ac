//! The status of a budget, from its pods.

use std::sync::Arc;

use client::light::Pod;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::object::{Budget, Status};
use crate::clock::until;
use crate::deployment::bounds::{Rounding, scaled};
use crate::kit::{Requeue, earliest};
use crate::objects::Light;

/// Seconds after which an announced deletion is no longer expected, as upstream.
pub const DELETION_TIMEOUT: i64 = 120;

pub struct Plan {
    pub status: Status,
    /// Time until the next entry of `disruptedPods` expires.
    pub recheck: Requeue,
    /// Pods that were evicted and yet not deleted.
    pub overdue: Vec<Arc<Pod>>,
}

/// True if the budget is relative to the replicas of the pods' controllers.
pub fn needs_scale(budget: &Budget) -> bool {
    budget.spec.max_unavailable.is_some()
        || matches!(budget.spec.min_available, Some(IntOrString::String(_)))
}

/// `scale` is the sum of those replicas, or 0 if it is not needed.
pub fn plan(budget: &Budget, pods: &[Arc<Pod>], scale: i64, now: Timestamp) -> Plan {
    let total = i32::try_from(scale).unwrap_or(i32::MAX);
    let share = |amount| i64::from(scaled(Some(amount), total, Rounding::Up));
    let (expected, desired) = match (&budget.spec.max_unavailable, &budget.spec.min_available) {
        (Some(most), _) => (scale, (scale - share(most)).max(0)),
        (None, Some(least @ IntOrString::String(_))) => (scale, share(least)),
        (None, Some(least)) => (pods.len() as i64, share(least)),
        (None, None) => (0, 0),
    };
    let mut status = Status {
        observed_generation: budget.metadata.generation,
        expected_pods: Some(expected),
        desired_healthy: Some(desired),
        conditions: budget.status.conditions.clone(),
        ..Status::default()
    };
    let (mut healthy, mut recheck, mut overdue) = (0, None, Vec::new());
    for pod in pods.iter().filter(|pod| !pod.is_terminating()) {
        if let Some(evicted) = budget.status.disrupted_pods.get(pod.name())
            && let Ok(time) = evicted.parse()
        {
            if let Some(left) = until(time, DELETION_TIMEOUT, now) {
                status.disrupted_pods.insert(pod.name().to_owned(), evicted.clone());
                recheck = earliest(recheck, Some(left));
                continue;
            }
            overdue.push(pod.clone());
        }
        healthy += i64::from(pod.is_ready());
    }
    status.current_healthy = Some(healthy);
    let allowed = if expected > 0 { (healthy - desired).max(0) } else { 0 };
    let reason = if allowed > 0 { "SufficientPods" } else { "InsufficientPods" };
    Plan { status: allowing(status, allowed, reason, "", now), recheck, overdue }
}

/// The status with a number of allowed disruptions, and the condition that explains it.
pub fn allowing(
    mut status: Status,
    allowed: i64,
    reason: &str,
    message: &str,
    now: Timestamp,
) -> Status {
    status.disruptions_allowed = Some(allowed);
    let holds = if allowed > 0 { "True" } else { "False" };
    let condition = status.conditions.set("DisruptionAllowed", holds, reason, message, now);
    condition.observed_generation = status.observed_generation;
    status
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn healthy_pods_beyond_the_desired_ones_may_go() {
        let pods = ["a", "b", "c"].map(|name| {
            let pod = json!({"metadata": {"name": name},
                "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
            Arc::new(serde_json::from_str(&pod.to_string()).unwrap())
        });
        for (spec, scale, evicted, wanted) in [
            (json!({"minAvailable": 2}), 0, None, 1),
            (json!({"minAvailable": 2}), 0, Some("1969-12-31T23:59:00Z"), 0),
            (json!({"minAvailable": 2}), 0, Some("1969-12-31T23:50:00Z"), 1),
            (json!({"minAvailable": 2}), 0, Some("9999-12-30T22:00:00Z"), 0),
            (json!({"minAvailable": "34%"}), 3, None, 1),
            (json!({"maxUnavailable": "34%"}), 3, None, 2),
            (json!({"maxUnavailable": 1}), 4, None, 0),
            (json!({"maxUnavailable": 1}), 0, None, 0),
        ] {
            let status = json!({"disruptedPods": {"a": evicted.unwrap_or_default()}});
            let budget = serde_json::from_value(json!({"spec": spec, "status": status})).unwrap();
            let status = plan(&budget, &pods, scale, Timestamp::UNIX_EPOCH).status;
            assert_eq!(status.disruptions_allowed, Some(wanted), "{spec} {evicted:?}");
        }
    }
}
