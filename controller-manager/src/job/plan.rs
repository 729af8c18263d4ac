//! The next step of one Job.

use std::collections::HashSet;
use std::sync::Arc;

use base::order::Order;
use client::light::Pod;
use jiff::Timestamp;
use serde_json::Value;

use super::object::{Job, Status, Uncounted};
use super::outcome::{FAILURE, Outcome, SUCCESS, deadline};
use super::pod::{self, Failures, finish_time, has_failed, index, is_tracked};
use super::policy::{Action, action};
use super::tally::{Streak, Tally};
use crate::clock::{stamp, until};
use crate::kit::{BURST, Requeue, earliest};
use crate::objects::{Light, Phase, PodExt};
use crate::replicaset::sort_for_deletion;

/// Uids in `uncountedTerminatedPods`: keeps the status under 20 KB.
const MAX_UNCOUNTED: usize = 500;

/// The writes, in the order in which they must happen.
#[derive(Debug, Default)]
pub struct Plan {
    pub status: Status,
    /// Pods that lose their finalizer.
    pub release: Vec<Arc<Pod>>,
    pub delete: Vec<Arc<Pod>>,
    pub create: Vec<Value>,
    /// Valid once the status is written.
    pub streak: Streak,
    pub requeue: Requeue,
}

pub fn plan(job: &Job, pods: &[Arc<Pod>], streak: Streak, now: Timestamp) -> Plan {
    let tally = Tally::of(job, pods);
    let outcome = Outcome::of(job, pods, &tally, now);
    let mut plan = Plan { status: job.status.clone(), streak, ..Plan::default() };
    plan.record_ended(job, pods, &tally, outcome.as_ref());
    if !job.spec.suspend || outcome.is_some() {
        plan.status.start_time.get_or_insert_with(|| stamp(now));
    }
    match &outcome {
        Some(outcome) => plan.finish(job, &tally, outcome, now),
        None if job.is_terminating() => {}
        None => {
            plan.requeue = deadline(job).and_then(|(start, seconds)| until(start, seconds, now));
            plan.record_suspension(job, now);
            plan.scale(job, &tally, now);
        }
    }
    plan.record_progress(job, &tally);
    plan
}

impl Plan {
    /// Counts the listed Pods that were released, and lists those that have ended since.
    fn record_ended(
        &mut self,
        job: &Job,
        pods: &[Arc<Pod>],
        tally: &Tally,
        outcome: Option<&Outcome>,
    ) {
        let mut tracked: Vec<&Arc<Pod>> = pods.iter().filter(|pod| is_tracked(pod)).collect();
        tracked.order_by_key(|pod| finish_time(pod));
        let mut listed = self.count_released(&tracked);
        let is_ending = outcome.is_some() || job.is_terminating();
        let is_failing = outcome.is_some_and(|outcome| outcome.kind == FAILURE);
        for pod in tracked {
            let index = index(job, pod);
            let retry = index.and_then(|index| tally.retries.get(&index));
            let is_held = retry.is_some_and(|held| held.uid() == pod.uid());
            let (succeeded, failed) = (pod.phase() == Phase::Succeeded, has_failed(job, pod));
            if listed.contains(pod.uid()) {
                self.release.push(pod.clone());
            } else if (is_ending || succeeded || failed && !is_held)
                && listed.count() < MAX_UNCOUNTED
            {
                self.release.push(pod.clone());
                self.streak.add(pod);
                let is_failure =
                    !succeeded && (failed || is_failing) && action(job, pod) != Action::Ignore;
                if succeeded && !job.is_indexed() {
                    listed.succeeded.push(pod.uid().to_owned());
                } else if is_failure && job.is_indexed() == index.is_some() {
                    listed.failed.push(pod.uid().to_owned());
                }
            }
        }
        self.status.uncounted_terminated_pods = Some(listed);
    }

    /// Returns the Pods that stay listed.
    fn count_released(&mut self, tracked: &[&Arc<Pod>]) -> Uncounted {
        let tracked: HashSet<&str> = tracked.iter().map(|pod| pod.uid()).collect();
        let released = |uids: &mut Vec<String>| {
            let before = uids.len();
            uids.retain(|uid| tracked.contains(uid.as_str()));
            before - uids.len()
        };
        let mut listed = self.status.uncounted_terminated_pods.take().unwrap_or_default();
        self.status.succeeded += released(&mut listed.succeeded);
        self.status.failed += released(&mut listed.failed);
        listed
    }

    fn record_progress(&mut self, job: &Job, tally: &Tally) {
        let ready = |pods: &[Arc<Pod>]| pods.iter().filter(|pod| pod.is_ready()).count();
        let status = &mut self.status;
        status.active = tally.active.len() - self.delete.len();
        status.ready = Some(ready(&tally.active) - ready(&self.delete));
        status.terminating = Some(tally.terminating.len() + self.delete.len());
        if job.is_indexed() {
            status.succeeded = tally.succeeded;
            status.completed_indexes = tally.completed_indexes.to_string();
            status.failed_indexes =
                job.spec.backoff_limit_per_index.map(|_| tally.failed_indexes.to_string());
        }
    }

    fn finish(&mut self, job: &Job, tally: &Tally, outcome: &Outcome, now: Timestamp) {
        let Outcome { kind, reason, message } = outcome;
        self.delete = tally.active.iter().take(BURST).cloned().collect();
        let is_quiet =
            tally.active.is_empty() && tally.terminating.is_empty() && self.release.is_empty();
        if job.status.conditions.holding(kind).is_none() {
            self.set_condition(kind, "True", reason, message, now);
        } else if is_quiet && *kind == SUCCESS {
            self.set_condition("Complete", "True", reason, message, now);
            self.status.completion_time = Some(stamp(now)).max(self.status.start_time.clone());
        } else if is_quiet {
            self.set_condition("Failed", "True", reason, message, now);
        }
    }

    fn record_suspension(&mut self, job: &Job, now: Timestamp) {
        let is_recorded = job.status.conditions.holding("Suspended").is_some();
        if job.spec.suspend && !is_recorded {
            self.set_condition("Suspended", "True", "JobSuspended", "Job suspended", now);
            self.status.start_time = None;
        } else if !job.spec.suspend && is_recorded {
            self.set_condition("Suspended", "False", "JobResumed", "Job resumed", now);
            self.status.start_time = Some(stamp(now));
        }
    }

    fn set_condition(
        &mut self,
        kind: &str,
        status: &str,
        reason: &str,
        message: &str,
        now: Timestamp,
    ) {
        self.status.conditions.set(kind, status, reason, message, now).last_probe_time =
            Some(stamp(now));
    }

    fn scale(&mut self, job: &Job, tally: &Tally, now: Timestamp) {
        let wanted = match job.spec.completions {
            _ if job.spec.suspend => 0,
            Some(completions) => {
                completions.saturating_sub(tally.succeeded).min(job.spec.parallelism)
            }
            // A work queue: the first success means that it is empty.
            None if tally.succeeded > 0 => tally.active.len(),
            None => job.spec.parallelism,
        };
        self.delete = excess(job, &tally.active, wanted, now);
        // Released first, so that they do not count as failures.
        self.release.extend(self.delete.iter().cloned());
        let awaited = if job.awaits_termination() { &tally.terminating[..] } else { &[] };
        let missing = wanted.saturating_sub(tally.active.len() + awaited.len()).min(BURST);
        if missing == 0 || !self.delete.is_empty() {
            return;
        }
        let delay = self.streak.delay(now).filter(|_| job.spec.backoff_limit_per_index.is_none());
        if delay.is_some() {
            self.requeue = earliest(self.requeue, delay);
        } else if job.is_indexed() {
            let mut taken = tally.completed_indexes.union(&tally.failed_indexes);
            tally
                .active
                .iter()
                .chain(awaited)
                .filter_map(|pod| index(job, pod))
                .for_each(|index| taken.insert(index));
            for index in taken.missing(job.spec.completions.unwrap_or(0)).take(missing) {
                self.start_index(job, index, tally.retries.get(&index), now);
            }
        } else {
            self.create = vec![pod::plain(job); missing];
        }
    }

    fn start_index(&mut self, job: &Job, index: usize, failed: Option<&Arc<Pod>>, now: Timestamp) {
        let failures = failed.map(|pod| Failures::after(job, pod)).unwrap_or_default();
        let streak =
            failed.map(|pod| Streak { failures: failures.total(), last: finish_time(pod) });
        match streak.and_then(|streak| streak.delay(now)) {
            None => self.create.push(pod::indexed(job, index, failures)),
            delay => self.requeue = earliest(self.requeue, delay),
        }
    }
}

/// Active Pods beyond the wanted number, and those without an index of their own.
fn excess(job: &Job, active: &[Arc<Pod>], wanted: usize, now: Timestamp) -> Vec<Arc<Pod>> {
    let mut pods = active.to_vec();
    sort_for_deletion(&mut pods, &[], now);
    let mut seen = HashSet::new();
    let (useful, mut excess): (Vec<_>, Vec<_>) = pods.into_iter().rev().partition(|pod| {
        !job.is_indexed() || index(job, pod).is_some_and(|index| seen.insert(index))
    });
    excess.extend(useful.into_iter().skip(wanted));
    excess.truncate(BURST);
    excess
}
