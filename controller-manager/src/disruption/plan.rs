//! The status of a budget, from its pods.

use std::sync::Arc;

use client::light::Pod;
use jiff::{SignedDuration, Timestamp};
use objects::condition;
use objects::fields::{at, text};
use serde_json::{Value, json};

use crate::objects::{Budget, Light};

/// Time after which an announced deletion is no longer expected, as upstream.
pub const DELETION_TIMEOUT: SignedDuration = SignedDuration::from_mins(2);

pub struct Plan {
    pub status: Value,
    /// Time until the next entry of `disruptedPods` expires.
    pub recheck: Option<SignedDuration>,
    /// Pods that were evicted and yet not deleted.
    pub overdue: Vec<Arc<Pod>>,
}

/// True if the budget is relative to the replicas of the pods' controllers.
pub fn needs_scale(budget: &Budget) -> bool {
    !budget.spec["maxUnavailable"].is_null() || budget.spec["minAvailable"].is_string()
}

/// `scale` is the sum of those replicas, or 0 if it is not needed.
pub fn plan(budget: &Budget, pods: &[Arc<Pod>], scale: i64, now: Timestamp) -> Plan {
    let (expected, desired) =
        match (at(&budget.spec, "maxUnavailable"), at(&budget.spec, "minAvailable")) {
            (Some(most), _) => (scale, (scale - share(most, scale)).max(0)),
            (None, Some(least)) if least.is_string() => (scale, share(least, scale)),
            (None, Some(least)) => (pods.len() as i64, share(least, 0)),
            (None, None) => (0, 0),
        };
    let mut status = json!({"observedGeneration": budget.metadata.generation,
        "expectedPods": expected, "desiredHealthy": desired,
        "conditions": budget.status["conditions"]});
    let (mut healthy, mut waits, mut overdue) = (0, Vec::new(), Vec::new());
    for pod in pods.iter().filter(|pod| !pod.is_terminating()) {
        let evicted = &budget.status["disruptedPods"][pod.name()];
        if let Ok(time) = text(evicted, "").parse() {
            let left = DELETION_TIMEOUT - now.duration_since(time);
            if left.is_positive() {
                status["disruptedPods"][pod.name()] = evicted.clone();
                waits.push(left);
                continue;
            }
            overdue.push(pod.clone());
        }
        healthy += i64::from(pod.is_ready());
    }
    status["currentHealthy"] = healthy.into();
    let allowed = if expected > 0 { (healthy - desired).max(0) } else { 0 };
    let reason = if allowed > 0 { "SufficientPods" } else { "InsufficientPods" };
    let status = allowing(status, allowed, reason, "", now);
    Plan { status, recheck: waits.into_iter().min(), overdue }
}

/// The status with a number of allowed disruptions, and the condition that explains it.
pub fn allowing(
    mut status: Value,
    allowed: i64,
    reason: &str,
    message: &str,
    now: Timestamp,
) -> Value {
    status["disruptionsAllowed"] = allowed.into();
    let mut explanation = json!({"type": "DisruptionAllowed", "reason": reason, "message": message,
        "status": if allowed > 0 { "True" } else { "False" },
        "observedGeneration": status["observedGeneration"]});
    objects::object::drop_nulls(&mut explanation);
    let mut budget = json!({"status": status});
    condition::set(&mut budget, explanation, now);
    budget["status"].take()
}

/// A number, or a percentage of `total` rounded up.
fn share(amount: &Value, total: i64) -> i64 {
    let percent = text(amount, "").trim_end_matches('%').parse::<u8>().unwrap_or_default();
    amount.as_i64().unwrap_or((i64::from(percent) * total + 99) / 100)
}

#[cfg(test)]
mod tests {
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
            (json!({"minAvailable": "34%"}), 3, None, 1),
            (json!({"maxUnavailable": "34%"}), 3, None, 2),
            (json!({"maxUnavailable": 1}), 4, None, 0),
            (json!({"maxUnavailable": 1}), 0, None, 0),
        ] {
            let status = json!({"disruptedPods": {"a": evicted}});
            let budget = Budget { spec, status, ..Budget::default() };
            let status = plan(&budget, &pods, scale, Timestamp::UNIX_EPOCH).status;
            assert_eq!(status["disruptionsAllowed"], wanted, "{} {evicted:?}", budget.spec);
        }
    }
}
