//! The decision that a Job has succeeded or failed.

use std::sync::Arc;

use client::light::Pod;
use jiff::Timestamp;

use super::Job;
use super::pod::{has_failed, statuses};
use super::policy::{Action, action, success_rule};
use super::tally::Tally;
use crate::clock::until;

pub const SUCCESS: &str = "SuccessCriteriaMet";
pub const FAILURE: &str = "FailureTarget";

pub struct Outcome {
    /// [`SUCCESS`] or [`FAILURE`].
    pub kind: &'static str,
    pub reason: String,
    pub message: String,
}

impl Outcome {
    fn new(kind: &'static str, reason: &str, message: &str) -> Self {
        Self { kind, reason: reason.to_owned(), message: message.to_owned() }
    }

    /// A recorded outcome is final. Otherwise failure takes precedence.
    pub fn of(job: &Job, pods: &[Arc<Pod>], tally: &Tally, now: Timestamp) -> Option<Self> {
        for kind in [SUCCESS, FAILURE] {
            if let Some(recorded) = job.status.conditions.holding(kind) {
                return Some(Self::new(kind, &recorded.reason, &recorded.message));
            }
        }
        for pod in pods.iter().filter(|pod| has_failed(job, pod)) {
            if let Action::FailJob { message } = action(job, pod) {
                return Some(Self::new(FAILURE, "PodFailurePolicy", &message));
            }
        }
        if let Some((reason, message)) = exceeded_limit(job, tally, now) {
            return Some(Self::new(FAILURE, reason, message));
        }
        if let Some(rule) = success_rule(job, &tally.completed_indexes) {
            return Some(Self::new(
                SUCCESS,
                "SuccessPolicy",
                &format!("Matched rules at index {rule}"),
            ));
        }
        let is_complete =
            tally.active.is_empty() && tally.succeeded >= job.spec.completions.unwrap_or(1);
        is_complete.then(|| {
            Self::new(SUCCESS, "CompletionsReached", "Reached expected number of succeeded pods")
        })
    }
}

/// Start and length of `activeDeadlineSeconds`, while it runs.
pub fn deadline(job: &Job) -> Option<(Timestamp, i64)> {
    if job.spec.suspend || job.status.conditions.holding("Suspended").is_some() {
        return None;
    }
    Some((job.status.start_time.as_ref()?.0, job.spec.active_deadline_seconds?))
}

fn exceeded_limit(
    job: &Job,
    tally: &Tally,
    now: Timestamp,
) -> Option<(&'static str, &'static str)> {
    let spec = &job.spec;
    let running = tally.active.iter().chain(&tally.terminating);
    let restarts: usize = running
        .filter(|pod| pod.spec.restart_policy.as_deref() == Some("OnFailure"))
        .flat_map(|pod| statuses(pod))
        .map(|status| usize::try_from(status.restart_count).unwrap_or(0))
        .sum();
    let lost = tally.failed_indexes.count();
    if tally.failed > spec.backoff_limit || restarts >= spec.backoff_limit.max(1) {
        Some(("BackoffLimitExceeded", "Job has reached the specified backoff limit"))
    } else if deadline(job).is_some_and(|(start, seconds)| until(start, seconds, now).is_none()) {
        Some(("DeadlineExceeded", "Job was active longer than specified deadline"))
    } else if spec.max_failed_indexes.is_some_and(|max| lost > max) {
        Some((
            "MaxFailedIndexesExceeded",
            "Job has exceeded the specified maximal number of failed indexes",
        ))
    } else if lost > 0 && Some(lost + tally.succeeded) >= spec.completions {
        Some(("FailedIndexes", "Job has failed indexes"))
    } else {
        None
    }
}
