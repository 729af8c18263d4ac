//! Scripts know a failure by Kubernetes' word for it, also where a rule has found the missing object behind it.

use serde_json::Value;

use crate::fields::{condition, elements, text};
use crate::spec::statuses;
use crate::{Kind, Problem, State, excerpt};

pub fn prefer_upstream(problem: &mut Problem, state: &State) {
    let Some(subject) = &problem.object else { return };
    let Some(object) = state.find(subject) else { return };
    if let Some(reason) = upstream(subject.kind, object, &problem.reason) {
        problem.reason = excerpt(reason);
    }
}

fn upstream<'a>(kind: Kind, object: &'a Value, own: &str) -> Option<&'a str> {
    match (kind, own.strip_suffix("NotFound")?) {
        (Kind::Pod, "Secret" | "ConfigMap" | "Key" | "PersistentVolumeClaim") => {
            Some(of_pod(object))
        }
        (Kind::Pod, "Node") => Some("Pending"),
        _ => {
            let parents = elements(&object["status"]["parents"]).iter();
            let mut conditions = parents.flat_map(|parent| elements(&parent["conditions"]));
            conditions.find(|it| it["type"] == "ResolvedRefs" && it["status"] == "False")?["reason"]
                .as_str()
        }
    }
}

fn of_pod(pod: &Value) -> &str {
    if text(pod, "/spec/nodeName").is_empty() {
        return condition(pod, "PodScheduled")["reason"].as_str().unwrap_or("Pending");
    }
    let mut reasons = statuses(pod).map(|status| text(status, "/state/waiting/reason"));
    let told = reasons.find(|it| !matches!(*it, "" | "ContainerCreating" | "PodInitializing"));
    // A sandbox is made after the volumes.
    let has_volumes = crate::spec::holds(pod, "PodReadyToStartContainers");
    told.unwrap_or(if has_volumes { "CreateContainerConfigError" } else { "FailedMount" })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_missing_object_has_the_reason_of_the_first_release() {
        let waiting = |reason: &str| {
            let status = json!({"state": {"waiting": {"reason": reason}}});
            json!({"spec": {"nodeName": "a"}, "status": {"containerStatuses": [status]}})
        };
        let failed = |kind: &str, reason: &str| json!({"conditions": [{"type": kind, "status": "False", "reason": reason}]});
        let unplaced = json!({"status": failed("PodScheduled", "Unschedulable")});
        let route = json!({"status": {"parents": [failed("ResolvedRefs", "BackendNotFound")]}});
        let config = "CreateContainerConfigError";
        for (kind, object, own, expected) in [
            (Kind::Pod, waiting(config), "SecretNotFound", Some(config)),
            (Kind::Pod, waiting("ContainerCreating"), "KeyNotFound", Some("FailedMount")),
            (Kind::Pod, unplaced, "PersistentVolumeClaimNotFound", Some("Unschedulable")),
            (Kind::HttpRoute, route, "ServiceNotFound", Some("BackendNotFound")),
            (Kind::Ingress, json!({}), "ServiceNotFound", None),
        ] {
            assert_eq!(upstream(kind, &object, own), expected);
        }
    }
}
