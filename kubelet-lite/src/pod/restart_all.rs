//! The restart rule `RestartAllContainers`: the pod begins again in its sandbox. Pure.
//!
//! The runtime's records are the only state. The new life begins when the pod's first container is
//! created after the exit that matched; all records from before that are superseded.

use super::actual::{self, Actual};
use super::plan::{Action, Cause, Input, MIN_GRACE_SECONDS, Plan, outcome};
use super::types::{Container as Spec, Pod};
use crate::runtime::{Container, ContainerState};

const ACTION: &str = "RestartAllContainers";

/// The latest restart of a pod.
#[derive(Clone, Debug)]
pub struct Restart {
    trigger: Container,
    /// Creation time of the first container of the new life.
    pub began_at: Option<i64>,
}

pub fn has_rule(pod: &Pod) -> bool {
    let mut rules = pod.spec.all_containers().flat_map(|spec| &spec.restart_policy_rules);
    rules.any(|rule| rule.action == ACTION)
}

impl Restart {
    pub fn find(pod: &Pod, actual: &Actual) -> Option<Box<Self>> {
        let first = pod.spec.all_containers().next().filter(|_| has_rule(pod))?;
        let records = || actual.containers.iter();
        let spec = |record: &Container| pod.spec.container(&record.name);
        // Sidecars that are stopped because the work is done do not count.
        let workers = records().filter(|record| !spec(record).is_some_and(actual::is_sidecar));
        let done_at = outcome(pod, actual).and(workers.map(|record| record.finished_at).max());
        let trigger = records()
            .filter(|record| done_at.is_none_or(|done_at| record.finished_at <= done_at))
            .filter(|record| spec(record).is_some_and(|spec| triggers(spec, record)))
            .max_by_key(|record| record.finished_at)?;
        let starts = records().filter(|record| record.name == first.name);
        let began_at = starts.map(|record| record.created_at).find(|at| *at > trigger.finished_at);
        Some(Box::new(Self { trigger: trigger.clone(), began_at }))
    }

    pub fn supersedes(&self, record: &Container) -> bool {
        self.began_at.is_none_or(|began_at| record.created_at < began_at)
    }

    /// True for the two records by which the restart is known.
    pub fn needs(&self, record: &Container) -> bool {
        record.id == self.trigger.id || Some(record.created_at) == self.began_at
    }

    /// Stops the old life and backs off. `None` once the new one may go on.
    pub fn plan(&self, input: Input<'_>) -> Option<Plan> {
        let old = input.actual.running().filter(|record| self.supersedes(record));
        let stop = |record: &Container| Action::stop(record, MIN_GRACE_SECONDS, Cause::PodEnds);
        let actions: Vec<Action> = old.map(stop).collect();
        if !actions.is_empty() {
            return Some(Plan { actions, ..Plan::default() });
        }
        let Container { name, finished_at, .. } = &self.trigger;
        let due = input.crashes.due(name, *finished_at).filter(|due| *due > input.now)?;
        let wait = Plan { wake: Some(due), crash_loops: vec![name.clone()], ..Plan::default() };
        self.began_at.is_none().then_some(wait)
    }
}

/// The first rule that matches decides.
fn triggers(spec: &Spec, record: &Container) -> bool {
    let mut rules = spec.restart_policy_rules.iter();
    let rule = rules.find(|rule| rule.exit_codes.contain(record.exit_code));
    record.state == ContainerState::Exited && rule.is_some_and(|rule| rule.action == ACTION)
}
