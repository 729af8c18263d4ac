//! Pods of a Job: their construction, and the marks that they carry.

use client::light::{ContainerStatus, Pod};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::Job;
use super::policy::{Action, action};
use crate::kit::from_template;
use crate::kit::json::list;
use crate::objects::{Light, Phase, PodExt};

pub const FINALIZER: &str = "batch.kubernetes.io/job-tracking";
const INDEX: &str = "batch.kubernetes.io/job-completion-index";
const FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED_FAILURES: &str = "batch.kubernetes.io/job-index-ignored-failure-count";
const INDEX_VARIABLE: &str = "JOB_COMPLETION_INDEX";

/// Longest `generateName` that the server does not cut.
const MAX_PREFIX: usize = 58;

pub fn is_tracked(pod: &Pod) -> bool {
    pod.has_finalizer(FINALIZER)
}

/// The Pod's completion index, if the Job has that index.
pub fn index(job: &Job, pod: &Pod) -> Option<usize> {
    let index = pod.annotation(INDEX)?.parse().ok()?;
    (job.is_indexed() && index < job.spec.completions?).then_some(index)
}

pub fn has_failed(job: &Job, pod: &Pod) -> bool {
    pod.phase() == Phase::Failed
        || pod.is_terminating() && !pod.is_finished() && !job.awaits_termination()
}

pub fn statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status.container_statuses.iter().chain(&pod.status.init_container_statuses)
}

/// The best evidence of the time when the Pod ended.
pub fn finish_time(pod: &Pod) -> Timestamp {
    let exits = statuses(pod)
        .filter_map(|status| Some(status.state.terminated.as_ref()?.finished_at.as_ref()?.0));
    let meta = &pod.metadata;
    let unready = pod.condition("Ready").filter(|ready| ready.status == "False");
    let grace = meta.deletion_grace_period_seconds.unwrap_or(0).saturating_neg();
    exits
        .max()
        .filter(|_| pod.is_finished())
        .or_else(|| Some(unready?.last_transition_time.as_ref()?.0))
        .or_else(|| Some(base::time::add_seconds(meta.deletion_timestamp.as_ref()?.0, grace)))
        .or_else(|| Some(meta.creation_timestamp.as_ref()?.0))
        .unwrap_or_default()
}

/// Failures of one index. Each Pod carries those of its predecessors.
#[derive(Clone, Copy, Debug, Default)]
pub struct Failures {
    pub counted: usize,
    ignored: usize,
}

impl Failures {
    /// The failures up to and including this failed Pod.
    pub fn after(job: &Job, pod: &Pod) -> Self {
        let before = |key| {
            pod.annotation(key).and_then(|count| count.parse::<u32>().ok()).unwrap_or(0) as usize
        };
        let is_ignored = action(job, pod) == Action::Ignore;
        Self {
            counted: before(FAILURES) + usize::from(!is_ignored),
            ignored: before(IGNORED_FAILURES) + usize::from(is_ignored),
        }
    }

    pub fn total(self) -> usize {
        self.counted + self.ignored
    }
}

pub fn plain(job: &Job) -> Value {
    let mut pod = from_template(job, job.spec.template.value());
    let finalizers = list(&mut pod["metadata"]["finalizers"]);
    finalizers.retain(|name| name != FINALIZER);
    finalizers.push(FINALIZER.into());
    pod
}

pub fn indexed(job: &Job, index: usize, failures: Failures) -> Value {
    let mut pod = plain(job);
    let suffix = format!("-{index}-");
    let name: String = job.name().chars().take(MAX_PREFIX - suffix.len()).collect();
    let meta = &mut pod["metadata"];
    meta["generateName"] = (name + &suffix).into();
    meta["labels"][INDEX] = index.to_string().into();
    meta["annotations"][INDEX] = index.to_string().into();
    if job.spec.backoff_limit_per_index.is_some() {
        meta["annotations"][FAILURES] = failures.counted.to_string().into();
    }
    if failures.ignored > 0 {
        meta["annotations"][IGNORED_FAILURES] = failures.ignored.to_string().into();
    }
    pod["spec"]["hostname"] = format!("{}-{index}", job.name()).into();
    let source = json!({"fieldRef": {"fieldPath": format!("metadata.labels['{INDEX}']")}});
    for field in ["initContainers", "containers"] {
        for container in pod["spec"][field].as_array_mut().into_iter().flatten() {
            let variables = list(&mut container["env"]);
            if !variables.iter().any(|variable| variable["name"] == INDEX_VARIABLE) {
                variables.push(json!({"name": INDEX_VARIABLE, "valueFrom": source}));
            }
        }
    }
    pod
}
