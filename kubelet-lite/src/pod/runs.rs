//! The memory of containers that must not run again.
//!
//! The runtime's records end with a stop of the node or with the power, and the API may not have heard of a start. So a
//! container with the restart policy `Never` gets a synced file before it starts. Where the runtime has no record,
//! that file or the pod's status stands in for one, and the usual plan then starts nothing twice.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::actual::{self, Actual};
use super::plan;
use super::status::{ContainerStatus, Terminated};
use super::time::Time;
use super::types::{Container as Spec, Pod, RestartPolicy};
use crate::checkpoint::{self, blocking};
use crate::layout::Layout;
use crate::runtime::{Container, ContainerState};

/// The last start of a container.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Run {
    pub id: String,
    pub attempt: u32,
    /// `None` unless the node has seen the container end.
    pub exit: Option<Terminated>,
}

impl Run {
    fn from_status(status: &ContainerStatus) -> Option<Self> {
        let (_, id) = status.container_id.split_once("://")?;
        let exit = status.state.terminated.as_deref().cloned();
        let has_started = exit.is_some() || status.state.running.is_some();
        has_started.then(|| Self { id: id.to_owned(), attempt: status.restart_count, exit })
    }

    fn to_record(&self, pod: &Pod, spec: &Spec) -> Container {
        let exit = self.exit.clone().unwrap_or_else(Terminated::unknown);
        let written = pod.status.container(&spec.name);
        Container {
            id: self.id.clone(),
            name: spec.name.clone(),
            attempt: self.attempt,
            image: spec.image.clone(),
            image_ref: written.map(|status| status.image_id.clone()).unwrap_or_default(),
            state: ContainerState::Exited,
            started_at: exit.started_at.map_or(0, Time::nanos),
            finished_at: exit.finished_at.map_or(0, Time::nanos),
            exit_code: exit.exit_code,
            reason: exit.reason,
            message: exit.message,
            ..Container::default()
        }
    }
}

/// A static pod has to run again, since nothing would replace it.
pub fn runs_once(pod: &Pod, spec: &Spec) -> bool {
    !pod.is_static && spec.restart_policy.unwrap_or(pod.spec.restart_policy) == RestartPolicy::Never
}

/// Reads the runs of the containers that are not in a ready sandbox, by their names.
pub async fn recall(
    layout: &Layout,
    pod: &Pod,
    actual: &Actual,
) -> Result<HashMap<String, Run>, checkpoint::Error> {
    let mut runs = HashMap::new();
    for spec in pod.spec.all_containers() {
        if actual.ready_sandbox().is_some() && actual.current(&spec.name).is_some() {
            continue;
        }
        let mut known = Vec::new();
        if runs_once(pod, spec) {
            known.extend(read(layout, pod.uid(), &spec.name).await?);
        }
        known.extend(pod.status.container(&spec.name).and_then(Run::from_status));
        let latest = known.into_iter().max_by_key(|run| (run.attempt, run.exit.is_some()));
        runs.extend(latest.map(|run| (spec.name.clone(), run)));
    }
    Ok(runs)
}

/// Adds a record for each main container that the runtime has forgotten, and that does not restart.
///
/// Returns true if the pod has to fail: it never restarts, and has lost its sandbox in the middle of its work. Upstream
/// makes no second sandbox for it either.
pub fn restore(pod: &Pod, actual: &mut Actual, runs: &HashMap<String, Run>) -> bool {
    let has_begun = |spec: &Spec| runs_once(pod, spec) && runs.contains_key(&spec.name);
    let is_over = pod.spec.restart_policy == RestartPolicy::Never
        && actual.ready_sandbox().is_none()
        && pod.spec.all_containers().any(has_begun);
    for spec in &pod.spec.containers {
        let Some(run) = runs.get(&spec.name) else { continue };
        // After a loss of power, the runtime may know of the creation alone.
        let is_forgotten = actual
            .newest(&spec.name)
            .is_none_or(|known| known.state == ContainerState::Created && known.id == run.id);
        let is_interrupted = is_over && run.exit.is_none();
        let record = run.to_record(pod, spec);
        if is_forgotten && !is_interrupted && !actual::restarts(pod, spec, &record) {
            actual.containers.retain(|known| known.id != run.id);
            actual.containers.push(record);
        }
    }
    is_over && plan::outcome(pod, actual).is_none()
}

/// Adds the exit of a container to its file, if it has one.
pub async fn keep_exit(layout: &Layout, container: &Container) -> Result<(), checkpoint::Error> {
    let Container { pod_uid, name, .. } = container;
    let run = read(layout, pod_uid, name).await?;
    let Some(mut run) = run.filter(|run| run.id == container.id && run.exit.is_none()) else {
        return Ok(());
    };
    run.exit = Some(Terminated {
        exit_code: container.exit_code,
        reason: container.reason.clone(),
        started_at: Some(Time::from_nanos(container.started_at)),
        finished_at: Some(Time::from_nanos(container.finished_at)),
        ..Terminated::default()
    });
    checkpoint::write(layout.run_record(pod_uid, name), &run).await
}

async fn read(layout: &Layout, uid: &str, name: &str) -> Result<Option<Run>, checkpoint::Error> {
    let path = layout.run_record(uid, name);
    blocking(move || checkpoint::read(&path)).await
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::pod::status::Phase;

    #[test]
    fn what_has_run_counts_although_the_runtime_has_forgotten_it() {
        // The policies of pod and main container; the container that has run, and its exit code; the result.
        for (policy, own_policy, name, exit_code, must_fail, outcome) in [
            ("Never", None, "sidecar", None, false, None),
            ("Never", None, "init", Some(0), true, None),
            ("Never", None, "main", None, true, None),
            ("Never", None, "main", Some(0), false, Some(Phase::Succeeded)),
            ("Never", None, "main", Some(1), false, Some(Phase::Failed)),
            ("Never", Some("Always"), "main", None, false, None),
            ("OnFailure", None, "main", None, false, None),
            ("OnFailure", None, "main", Some(0), false, Some(Phase::Succeeded)),
            ("Always", None, "main", Some(0), false, None),
            ("Always", Some("Never"), "main", None, false, Some(Phase::Failed)),
        ] {
            let spec = json!({
                "restartPolicy": policy,
                "initContainers": [{"name": "sidecar", "restartPolicy": "Always"}, {"name": "init"}],
                "containers": [{"name": "main", "restartPolicy": own_policy}],
            });
            let pod: Pod = serde_json::from_value(json!({"spec": spec})).expect("a pod");
            let exit = exit_code.map(|exit_code| Terminated { exit_code, ..Terminated::default() });
            let runs = [(name.to_owned(), Run { id: "1".to_owned(), attempt: 0, exit })].into();
            let mut actual = Actual::default();
            assert_eq!(restore(&pod, &mut actual, &runs), must_fail, "{spec} {runs:?}");
            assert_eq!(plan::outcome(&pod, &actual), outcome, "{spec} {runs:?}");
        }
    }
}
