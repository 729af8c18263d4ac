//! The readiness of workloads. The server judges their former states by it, and the client their present ones. Pure.

use apiserver_core::registry::is_deleting;
use objects::fields::{at, flag, items, number, text};
use objects::selector::LabelSelector;
use serde_json::Value;

/// The groups and resources whose objects run until they are stopped.
pub(super) const WORKLOADS: [(&str, &str); 6] = [
    ("apps", "deployments"),
    ("apps", "statefulsets"),
    ("apps", "daemonsets"),
    ("apps", "replicasets"),
    ("", "replicationcontrollers"),
    ("", "pods"),
];

#[derive(Clone, Copy)]
pub struct Workload<'a> {
    pub resource: &'a str,
    pub state: &'a Value,
}

#[derive(Debug, Default)]
pub struct Unready {
    pub reason: String,
    /// The UID of the object whose events may tell more.
    pub uid: String,
    /// True if no controller or scheduler has looked at it.
    pub is_unattended: bool,
    /// The names of the pods that it waits for.
    pub pods: Vec<String>,
}

impl Workload<'_> {
    pub(super) fn desired(self) -> i64 {
        match self.resource {
            "pods" => 1,
            "daemonsets" => number(self.state, "status.desiredNumberScheduled"),
            _ => number(self.state, "spec.replicas"),
        }
    }

    /// `None` for a pod.
    pub fn selector(self) -> Option<LabelSelector> {
        let selector = at(self.state, "spec.selector");
        match self.resource {
            "pods" => None,
            "replicationcontrollers" => LabelSelector::from_map(selector).ok(),
            _ => LabelSelector::from_object(selector).ok(),
        }
    }

    /// `None` if it is ready. Its `pods` count too if they are known, since its status lags behind their deletion.
    pub fn unready(self, pods: Option<&[Value]>) -> Option<Unready> {
        if self.resource == "pods" {
            return unready_pod(self.state);
        }
        let status = |field| number(&self.state["status"], field);
        let uid = text(self.state, "metadata.uid").to_owned();
        if status("observedGeneration") < number(self.state, "metadata.generation") {
            let reason = "no controller has acted on it".to_owned();
            return Some(Unready { reason, uid, is_unattended: true, pods: Vec::new() });
        }
        let [mut ready, updated, total] = match self.resource {
            "daemonsets" => ["numberReady", "updatedNumberScheduled", "currentNumberScheduled"],
            _ => ["readyReplicas", "updatedReplicas", "replicas"],
        }
        .map(status);
        let active = || pods.into_iter().flatten().filter(|pod| is_active(pod));
        if pods.is_some() {
            ready = ready.min(active().map(|pod| i64::from(is_ready(pod))).sum());
        }
        let desired = self.desired();
        let reason = if ready < desired {
            format!("{ready} of {desired} pods are ready")
        } else if self.rolls_out() && updated < total {
            format!("{updated} of {total} pods are up to date")
        } else {
            return None;
        };
        let awaited = pods.into_iter().flatten().filter(|pod| self.waits_for(pod));
        let awaited = awaited.map(|pod| text(pod, "metadata.name").to_owned()).collect();
        let faulty = active().find_map(|pod| Some((text(pod, "metadata.name"), unready_pod(pod)?)));
        if let Some((name, pod)) = faulty {
            return Some(Unready {
                reason: format!("{reason}; pod {name}: {}", pod.reason),
                pods: awaited,
                ..pod
            });
        }
        let reason = match text(condition(self.state, "ReplicaFailure"), "message") {
            "" => reason,
            failure => format!("{reason}; {failure}"),
        };
        Some(Unready { reason, uid, is_unattended: false, pods: awaited })
    }

    /// True for a pod that is not ready, or that has to end before its successor is created.
    fn waits_for(self, pod: &Value) -> bool {
        if is_deleting(pod) {
            return self.resource == "statefulsets"
                || text(self.state, "spec.strategy.type") == "Recreate";
        }
        is_active(pod) && !is_ready(pod)
    }

    /// True if its controller replaces all pods of an earlier template.
    pub fn rolls_out(self) -> bool {
        matches!(self.resource, "deployments" | "statefulsets" | "daemonsets")
            && !flag(self.state, "spec.paused")
            && text(self.state, "spec.updateStrategy.type") != "OnDelete"
            && number(self.state, "spec.updateStrategy.rollingUpdate.partition") == 0
    }
}

pub(super) fn condition<'a>(object: &'a Value, name: &str) -> &'a Value {
    let mut conditions = items(object, "status.conditions").iter();
    conditions.find(|condition| condition["type"] == name).unwrap_or(&Value::Null)
}

pub(super) fn is_active(pod: &Value) -> bool {
    !is_deleting(pod) && !matches!(text(pod, "status.phase"), "Succeeded" | "Failed")
}

pub(super) fn is_ready(pod: &Value) -> bool {
    condition(pod, "Ready")["status"] == "True"
}

fn unready_pod(pod: &Value) -> Option<Unready> {
    if is_ready(pod) || text(pod, "status.phase") == "Succeeded" {
        return None;
    }
    let containers = ["status.initContainerStatuses", "status.containerStatuses"];
    let waiting =
        containers.iter().flat_map(|path| items(pod, path)).map(|it| &it["state"]["waiting"]);
    let mut causes = waiting.chain([condition(pod, "PodScheduled"), condition(pod, "Ready")]);
    let cause = causes.find(|cause| !text(cause, "reason").is_empty()).unwrap_or(&Value::Null);
    let reason = match (text(cause, "reason"), text(cause, "message")) {
        ("", _) => text(pod, "status.phase").to_owned(),
        (reason, "") => reason.to_owned(),
        (reason, message) => format!("{reason}: {message}"),
    };
    Some(Unready {
        reason,
        uid: text(pod, "metadata.uid").to_owned(),
        is_unattended: text(pod, "spec.nodeName").is_empty()
            && items(pod, "status.conditions").is_empty(),
        pods: vec![text(pod, "metadata.name").to_owned()],
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_workload_is_ready_by_its_status_and_its_pods() {
        let ready = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        let leaving = json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}, "status": ready["status"]});
        let crashing = json!({"metadata": {"name": "a"},
            "status": {"containerStatuses": [{"state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}});
        for (observed, updated, is_paused, pod, expected) in [
            (2, 1, false, &ready, ""),
            (1, 1, false, &ready, "no controller has acted on it"),
            (2, 0, false, &ready, "0 of 1 pods are up to date"),
            (2, 0, true, &ready, ""),
            (2, 1, false, &leaving, "0 of 1 pods are ready"),
            (2, 1, false, &crashing, "0 of 1 pods are ready; pod a: CrashLoopBackOff"),
        ] {
            let state = json!({"metadata": {"generation": 2}, "spec": {"replicas": 1, "paused": is_paused},
                "status": {"observedGeneration": observed, "replicas": 1, "readyReplicas": 1, "updatedReplicas": updated}});
            let workload = Workload { resource: "deployments", state: &state };
            let unready = workload.unready(Some(std::slice::from_ref(pod)));
            assert_eq!(unready.unwrap_or_default().reason, expected);
        }
    }

    #[test]
    fn a_workload_waits_for_an_ending_pod_only_if_that_delays_the_next() {
        let pods = [
            json!({"metadata": {"name": "ending", "deletionTimestamp": "2026-01-01T00:00:00Z"}}),
            json!({"metadata": {"name": "starting"}}),
            json!({"metadata": {"name": "evicted"}, "status": {"phase": "Failed"}}),
        ];
        for (resource, strategy, expected) in [
            ("statefulsets", "", "ending starting"),
            ("deployments", "Recreate", "ending starting"),
            ("deployments", "RollingUpdate", "starting"),
        ] {
            let state = json!({"spec": {"replicas": 2, "strategy": {"type": strategy}}});
            let workload = Workload { resource, state: &state };
            let unready = workload.unready(Some(pods.as_slice())).expect("no pod is ready");
            assert_eq!(unready.pods.join(" "), expected, "{resource} {strategy}");
        }
    }
}
