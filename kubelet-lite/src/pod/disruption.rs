//! The end of a pod by the node's decision: eviction, shutdown, or the refusal of a new pod in either.

use std::sync::Arc;
use std::time::Duration;

use super::handle::Handle;
use super::plan::{self, Action, Failure, MIN_GRACE_SECONDS, Plan, Stage};
use super::qos;
use super::shared::Shared;
use super::status::Condition;
use super::time::{Time, holds_within};
use super::types::{Pod, RestartPolicy};
use crate::eviction;
use crate::node::observed::{Observed, Pressure};

/// `status.reason` of a pod that a shutdown has ended.
const SHUTDOWN_REASON: &str = "Terminated";

#[derive(Debug)]
pub struct Disruption {
    pub(super) failure: Failure,
    max_grace_seconds: i64,
    /// True if the pod is not at fault, which Jobs learn from the condition `DisruptionTarget`.
    pub(super) is_blameless: bool,
}

impl Disruption {
    pub fn at_once(reason: &'static str, message: String) -> Self {
        Self { is_blameless: false, ..Self::by_node(reason, message, 0) }
    }

    pub fn by_node(reason: &'static str, message: String, max_grace_seconds: i64) -> Self {
        Self {
            failure: Failure { reason, message: message.into() },
            max_grace_seconds,
            is_blameless: true,
        }
    }

    pub fn by_shutdown(max_grace_seconds: i64) -> Self {
        let message = "Pod was terminated in response to imminent node shutdown.";
        Self::by_node(SHUTDOWN_REASON, message.to_owned(), max_grace_seconds)
    }

    pub fn by_lost_sandbox() -> Self {
        let message =
            "Pod was terminated with its node or its sandbox, and its restartPolicy is Never.";
        Self::by_node(SHUTDOWN_REASON, message.to_owned(), 0)
    }

    pub fn is_shutdown(&self) -> bool {
        self.failure.reason == SHUTDOWN_REASON
    }

    /// True if the pod also loses its containers' files and logs.
    pub fn is_eviction(&self) -> bool {
        self.failure.reason == eviction::REASON
    }

    /// The time that the pod has to end.
    pub fn grace(&self, pod: &Pod) -> Duration {
        base::time::seconds(self.max_grace_seconds.min(pod.grace_seconds()).max(MIN_GRACE_SECONDS))
    }

    /// The pod fails only once nothing of it runs: its replacement may need the same volumes.
    pub(super) fn plan(&self, input: plan::Input<'_>) -> Plan {
        let plan = shorten(plan::stop(input), self.max_grace_seconds);
        let fails = plan.stage == Stage::Stopped && !input.pod.status.is_terminal();
        Plan { failure: fails.then(|| self.failure.clone()), ..plan }
    }

    pub(super) fn condition(&self, pod: &Pod, now: Time) -> Option<Condition> {
        self.is_blameless.then(|| Condition {
            kind: "DisruptionTarget".to_owned(),
            status: "True".to_owned(),
            observed_generation: pod.metadata.generation,
            last_transition_time: Some(now),
            reason: Some("TerminationByKubelet".to_owned()),
            message: Some(self.failure.message.to_string()),
        })
    }
}

/// True if a halt interrupts a task, which must not count as done if it answers SIGTERM with the exit code 0.
/// A pod whose `usual` plan ends it keeps that end, also while its sidecars still run.
pub(super) fn interrupts_task(usual: &Plan, input: plan::Input<'_>) -> bool {
    usual.stage == Stage::Run
        && input.pod.spec.restart_policy != RestartPolicy::Always
        && input.actual.running().next().is_some()
}

/// The plan of a [halted](Handle::halt) pod, in place of `usual`. Unless the pod ends anyway, it never counts as
/// stopped, and so keeps its phase and its volumes.
pub(super) fn halted(usual: Plan, input: plan::Input<'_>, max_grace_seconds: i64) -> Plan {
    let plan = match usual.stage {
        Stage::Run => Plan { stage: Stage::Stopping, ..plan::stop(input) },
        Stage::Stopping | Stage::Stopped | Stage::Erased => usual,
    };
    shorten(plan, max_grace_seconds)
}

fn shorten(mut plan: Plan, max_grace_seconds: i64) -> Plan {
    for action in &mut plan.actions {
        if let Action::StopContainer { grace_seconds, .. } = action {
            *grace_seconds = max_grace_seconds.min(*grace_seconds).max(MIN_GRACE_SECONDS);
        }
    }
    plan
}

/// The refusal of a new pod by a node in this state.
pub(super) fn refusal(pod: &Pod, node: &Observed) -> Option<Disruption> {
    if node.is_shutting_down {
        let message = "Pod was rejected as the node is shutting down.";
        return Some(Disruption::at_once("NodeShutdown", message.to_owned()));
    }
    let Pressure { memory, disk, pids } = node.pressure;
    let lacks_memory =
        memory && !pod.spec.tolerates_memory_pressure && qos::class(pod) == "BestEffort";
    if pod.is_critical() || !(lacks_memory || disk || pids) {
        return None;
    }
    let conditions = [(memory, "MemoryPressure"), (disk, "DiskPressure"), (pids, "PIDPressure")];
    let names: Vec<_> =
        conditions.iter().filter_map(|(holds, name)| holds.then_some(*name)).collect();
    let message = format!("Pod was rejected: The node had condition: [{}]. ", names.join(" "));
    Some(Disruption::at_once(eviction::REASON, message))
}

/// Waits until the pods have ended and their volumes are given back, or for `timeout`.
pub async fn ended(shared: &Shared, handles: &[Arc<Handle>], timeout: Duration) {
    let has_ended = |handle: &Arc<Handle>| {
        let pod = handle.pod();
        (pod.status.is_terminal() || handle.is_gone()) && !shared.layout.volumes(pod.uid()).exists()
    };
    if !holds_within(timeout, || std::future::ready(handles.iter().all(has_ended))).await {
        tracing::warn!("disrupted pods have not ended within {timeout:?}");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pressure_keeps_pods_out() {
        let memory = Pressure { memory: true, ..Pressure::default() };
        let disk = Pressure { disk: true, ..Pressure::default() };
        let burstable = json!({"containers": [{"resources": {"requests": {"cpu": "1"}}}]});
        let tolerating = |key: &str| json!({"tolerations": [{"key": key, "operator": "Exists"}]});
        for (spec, pressure, is_refused) in [
            (json!({}), Pressure::default(), false),
            (tolerating("other"), memory, true),
            (tolerating(""), memory, false),
            (burstable.clone(), memory, false),
            (burstable, disk, true),
            (json!({"priority": 2_000_000_000}), disk, false),
        ] {
            let pod = serde_json::from_value(json!({"spec": spec})).expect("a pod");
            let node = Observed { pressure, ..Observed::default() };
            assert_eq!(refusal(&pod, &node).is_some(), is_refused, "{spec} {pressure:?}");
        }
    }
}
