//! The next step of one StatefulSet: fill the ordinals, then remove excess Pods, then update.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::light::Pod;
use jiff::Timestamp;

use super::object::{StatefulSet, Status};
use crate::deployment::bounds::{Rounding, scaled};
use crate::kit::BURST;
use crate::objects::{Light, Phase, PodExt};
use crate::revision::REVISION_LABEL;

/// A step for one ordinal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Create(usize),
    Delete(usize),
}

pub struct State<'a> {
    pub set: &'a StatefulSet,
    pub pods: &'a BTreeMap<usize, Arc<Pod>>,
    pub current_revision: &'a str,
    pub update_revision: &'a str,
    pub now: Timestamp,
}

impl State<'_> {
    pub fn plan(&self) -> Vec<Step> {
        let wanted = self.set.ordinals();
        let mut excess = self.pods.keys().copied().filter(|ordinal| !wanted.contains(ordinal));
        if !self.set.is_ordered() {
            let repairs = wanted.clone().filter_map(|ordinal| self.repair(ordinal));
            let removals = excess.rev().filter_map(|ordinal| self.delete(ordinal));
            return repairs.chain(removals).chain(self.update()).take(BURST).collect();
        }
        if let Some(first) = wanted.clone().find(|ordinal| !self.is_healthy(*ordinal)) {
            return self.repair(first).into_iter().collect();
        }
        let Some(last) = excess.next_back() else { return self.update() };
        let may_go = self.is_healthy(last) || excess.all(|ordinal| self.is_healthy(ordinal));
        self.delete(last).filter(|_| may_go).into_iter().collect()
    }

    fn repair(&self, ordinal: usize) -> Option<Step> {
        match self.pods.get(&ordinal) {
            None => Some(Step::Create(ordinal)),
            Some(pod) => self.delete(ordinal).filter(|_| pod.is_finished()),
        }
    }

    fn delete(&self, ordinal: usize) -> Option<Step> {
        (!self.pods.get(&ordinal)?.is_terminating()).then_some(Step::Delete(ordinal))
    }

    /// Deletes outdated Pods from the highest ordinal down. Unavailable ones cost no budget.
    fn update(&self) -> Vec<Step> {
        let (spec, wanted) = (&self.set.spec, self.set.ordinals());
        if spec.update_strategy.kind == "OnDelete" {
            return Vec::new();
        }
        let limit = spec.update_strategy.rolling_update.max_unavailable.as_ref();
        let limit = scaled(limit, spec.replicas as i32, Rounding::Down).max(1) as usize;
        let healthy =
            self.pods.range(wanted.clone()).filter(|(ordinal, _)| self.is_healthy(**ordinal));
        let budget = limit.saturating_sub(spec.replicas - healthy.count());
        let outdated = self.pods.range(wanted).rev().filter(|(ordinal, pod)| {
            **ordinal >= self.set.partition()
                && pod.is_active()
                && pod.label(REVISION_LABEL) != Some(self.update_revision)
        });
        let (serving, broken): (Vec<usize>, Vec<usize>) =
            outdated.map(|(ordinal, _)| *ordinal).partition(|ordinal| self.is_healthy(*ordinal));
        broken.into_iter().chain(serving.into_iter().take(budget)).map(Step::Delete).collect()
    }

    fn is_healthy(&self, ordinal: usize) -> bool {
        self.pods.get(&ordinal).is_some_and(|pod| !pod.is_terminating() && self.is_available(pod))
    }

    fn is_available(&self, pod: &Pod) -> bool {
        pod.phase() == Phase::Running && pod.is_available(self.set.spec.min_ready_seconds, self.now)
    }

    pub fn status(&self, collisions: Option<i32>) -> Status {
        let count =
            |holds: &dyn Fn(&Pod) -> bool| self.pods.values().filter(|pod| holds(pod)).count();
        let at = |revision: &str| {
            count(&|pod| !pod.is_terminating() && pod.label(REVISION_LABEL) == Some(revision))
        };
        let ready = count(&|pod| pod.phase() == Phase::Running && pod.is_ready());
        let updated = at(self.update_revision);
        let is_complete = [self.pods.len(), ready, updated] == [self.set.spec.replicas; 3];
        let current = if is_complete { self.update_revision } else { self.current_revision };
        Status {
            observed_generation: self.set.metadata.generation,
            replicas: self.pods.len(),
            ready_replicas: ready,
            available_replicas: count(&|pod| self.is_available(pod)),
            current_replicas: at(current),
            updated_replicas: updated,
            current_revision: current.to_owned(),
            update_revision: self.update_revision.to_owned(),
            collision_count: collisions.or(Some(0)),
        }
    }
}
