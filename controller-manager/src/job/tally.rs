//! The progress of a Job: its status together with the Pods that have ended since.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use client::backoff::{Bounds, exponential};
use client::light::Pod;
use jiff::Timestamp;

use super::Job;
use super::indexes::Indexes;
use super::pod::{Failures, finish_time, has_failed, index, is_tracked};
use super::policy::{Action, action};
use crate::clock::until;
use crate::objects::{Light, Phase, PodExt};

/// Delay of a failed Pod's replacement, as upstream.
const BACKOFF: Bounds = Bounds { base: Duration::from_secs(10), max: Duration::from_secs(600) };

pub struct Tally {
    pub active: Vec<Arc<Pod>>,
    pub terminating: Vec<Arc<Pod>>,
    pub succeeded: usize,
    pub failed: usize,
    pub completed_indexes: Indexes,
    pub failed_indexes: Indexes,
    /// With `backoffLimitPerIndex`: the last failed Pod of each index that awaits a replacement. It
    /// keeps its finalizer until then, because it alone knows the index's failures.
    pub retries: HashMap<usize, Arc<Pod>>,
}

impl Tally {
    pub fn of(job: &Job, pods: &[Arc<Pod>]) -> Self {
        let status = &job.status;
        let listed = status.uncounted_terminated_pods.clone().unwrap_or_default();
        let parse = |text: &str| Indexes::parse(text, job.spec.completions.unwrap_or(0));
        let (active, terminating) =
            pods.iter().filter(|pod| !pod.is_finished()).cloned().partition(|pod| pod.is_active());
        let mut tally = Self {
            active,
            terminating,
            succeeded: status.succeeded + listed.succeeded.len(),
            failed: status.failed + listed.failed.len(),
            completed_indexes: parse(&status.completed_indexes),
            failed_indexes: parse(status.failed_indexes.as_deref().unwrap_or_default()),
            retries: HashMap::new(),
        };
        for pod in pods.iter().filter(|pod| is_tracked(pod) && !listed.contains(pod.uid())) {
            tally.add(job, pod);
        }
        if job.is_indexed() {
            tally.succeeded = tally.completed_indexes.count();
        }
        let done = tally.completed_indexes.union(&tally.failed_indexes);
        tally.retries.retain(|index, _| !done.contains(*index));
        for replaced in tally.active.iter().filter_map(|pod| index(job, pod)) {
            tally.retries.remove(&replaced);
        }
        tally
    }

    fn add(&mut self, job: &Job, pod: &Arc<Pod>) {
        let index = index(job, pod);
        if job.is_indexed() && index.is_none() {
            return;
        }
        if pod.phase() == Phase::Succeeded {
            self.succeeded += 1;
            if let Some(index) = index.filter(|index| !self.failed_indexes.contains(*index)) {
                self.completed_indexes.insert(index);
            }
        } else if has_failed(job, pod) {
            self.failed += usize::from(action(job, pod) != Action::Ignore);
            if let Some(index) = index.filter(|index| !self.completed_indexes.contains(*index)) {
                self.add_index_failure(job, index, pod);
            }
        }
    }

    fn add_index_failure(&mut self, job: &Job, index: usize, pod: &Arc<Pod>) {
        let Some(limit) = job.spec.backoff_limit_per_index else { return };
        let failures = Failures::after(job, pod);
        if failures.counted > limit || action(job, pod) == Action::FailIndex {
            self.failed_indexes.insert(index);
        } else if self
            .retries
            .get(&index)
            .is_none_or(|known| Failures::after(job, known).total() < failures.total())
        {
            self.retries.insert(index, pod.clone());
        }
    }
}

/// Failures since the last success. Kept in memory only, as upstream.
#[derive(Clone, Copy, Debug, Default)]
pub struct Streak {
    pub failures: usize,
    pub last: Timestamp,
}

impl Streak {
    pub fn add(&mut self, ended: &Pod) {
        self.failures = if ended.phase() == Phase::Succeeded { 0 } else { self.failures + 1 };
        self.last = finish_time(ended);
    }

    /// Time left until the next Pod may be created.
    pub fn delay(self, now: Timestamp) -> Option<Duration> {
        let doublings = u32::try_from(self.failures.checked_sub(1)?).unwrap_or(u32::MAX);
        until(self.last, exponential(BACKOFF, doublings).as_secs() as i64, now)
    }
}
