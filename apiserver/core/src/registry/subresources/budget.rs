//! The decision of a PodDisruptionBudget about one eviction.

use jiff::Timestamp;
use objects::condition;
use objects::fields::{has, map, number, text};
use resources::Status;
use resources::status::{Reason, ResourceName, Target};
use serde_json::{Value, json};

use crate::clock::time_text;

/// Evictions that the disruption controller has not confirmed yet, as upstream. Further ones get 403.
const MAX_DISRUPTED_PODS: usize = 2000;
/// Time for the disruption controller to catch up with a changed budget.
const RETRY_SECONDS: u32 = 10;

/// False for pods that serve nobody, which no budget protects.
pub fn is_guarded(pod: &Value) -> bool {
    !matches!(text(pod, "status.phase"), "Pending" | "Succeeded" | "Failed")
        && !has(pod, "metadata.deletionTimestamp")
}

pub fn mark_evicted(pod: &mut Value, now: Timestamp) {
    let target = json!({"type": "DisruptionTarget", "status": "True",
        "reason": "EvictionByEvictionAPI", "message": "Eviction API: evicting"});
    condition::set(pod, target, now);
}

/// The budget with the pod's disruption taken from it; `None` if the pod may go without one.
pub fn disrupt(mut budget: Value, pod: &Value, now: Timestamp) -> Result<Option<Value>, Status> {
    let desired = number(&budget, "status.desiredHealthy");
    let is_met = desired > 0 && number(&budget, "status.currentHealthy") >= desired;
    let frees_unready = is_met || text(&budget, "spec.unhealthyPodEvictionPolicy") == "AlwaysAllow";
    if frees_unready && condition::find(pod, "Ready")["status"] != "True" {
        return Ok(None);
    }
    check(&budget)?;
    let left = number(&budget, "status.disruptionsAllowed") - 1;
    budget["status"]["disruptionsAllowed"] = left.into();
    budget["status"]["disruptedPods"][text(pod, "metadata.name")] = time_text(now).into();
    if left == 0 {
        let exhausted = json!({"type": "DisruptionAllowed", "status": "False",
            "reason": "InsufficientPods", "message": "",
            "observedGeneration": number(&budget, "status.observedGeneration")});
        condition::set(&mut budget, exhausted, now);
    }
    Ok(Some(budget))
}

fn check(budget: &Value) -> Result<(), Status> {
    let (name, status) = (text(budget, "metadata.name"), &budget["status"]);
    let refuse = |cause: &str| {
        let message = "Cannot evict pod as it would violate the pod's disruption budget.";
        let cause = format!("The disruption budget {name} {cause}");
        Status::new(429, Reason::TooManyRequests, message).with_cause("DisruptionBudget", "", cause)
    };
    if number(status, "observedGeneration") < number(budget, "metadata.generation") {
        return Err(refuse("is still being processed by the server.").retry_after(RETRY_SECONDS));
    }
    if map(status, "disruptedPods").is_some_and(|pods| pods.len() > MAX_DISRUPTED_PODS) {
        let resource = ResourceName { group: "policy", plural: "poddisruptionbudget" };
        let cause = format!(
            "DisruptedPods map too big - too many evictions not confirmed by PDB controller \
             (the limit is {MAX_DISRUPTED_PODS})"
        );
        return Err(Status::forbidden(Target::new(resource, name), cause.as_str()));
    }
    if number(status, "disruptionsAllowed") > 0 {
        return Ok(());
    }
    let (healthy, desired) = (number(status, "currentHealthy"), number(status, "desiredHealthy"));
    let allowed = condition::find(budget, "DisruptionAllowed");
    let closed = "does not allow evicting pods currently";
    Err(if allowed["reason"] == "SyncFailed" {
        refuse(&format!("{closed} because it failed sync: {}", text(allowed, "message")))
    } else if healthy <= desired {
        refuse(&format!("needs {desired} healthy pods and has {healthy} currently"))
    } else {
        refuse(closed)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_decides_by_its_status_and_the_pods_health() {
        for (ready, healthy, generation, policy, wanted) in [
            ("True", 3, 1, "", "0 left"),
            ("True", 2, 1, "AlwaysAllow", "needs 2 healthy pods and has 2 currently"),
            ("True", 3, 2, "", "is still being processed by the server."),
            ("False", 2, 1, "", "free"),
            ("False", 1, 1, "", "needs 2 healthy pods and has 1 currently"),
            ("False", 1, 1, "AlwaysAllow", "free"),
        ] {
            let pod = json!({"status": {"conditions": [{"type": "Ready", "status": ready}]}});
            let budget = json!({"metadata": {"generation": generation},
                "spec": {"unhealthyPodEvictionPolicy": policy},
                "status": {"observedGeneration": 1, "desiredHealthy": 2, "currentHealthy": healthy,
                    "disruptionsAllowed": i32::from(healthy > 2)}});
            let outcome = match disrupt(budget, &pod, Timestamp::UNIX_EPOCH) {
                Ok(None) => "free".to_owned(),
                Ok(Some(budget)) => format!("{} left", budget["status"]["disruptionsAllowed"]),
                Err(status) => status.details.unwrap().causes.remove(0).message,
            };
            assert!(outcome.ends_with(wanted), "{outcome}");
        }
    }

    #[test]
    fn unconfirmed_evictions_are_bounded() {
        let with = |count: usize| {
            let pods: Value = (0..count).map(|at| (format!("p{at}"), "")).collect();
            check(&json!({"status": {"disruptionsAllowed": 1, "disruptedPods": pods}}))
        };
        assert!(with(2000).is_ok());
        let refusal = with(2001).unwrap_err();
        assert_eq!(refusal.code, 403);
        assert!(refusal.message.ends_with("(the limit is 2000)"), "{}", refusal.message);
    }
}
