//! Decides what to do next for one pod. No clock, no runtime: every case is a row of a table test.
//!
//! ```text
//!            no sandbox ──► sandbox ──► init containers, in order ──► containers ──► all ended
//!  Run:          ▲             │ died                                                   │
//!                └─────────────┘                                                        ▼
//!  Stop:    containers ──► sidecars, last first ──► sandbox ──► (deleted?) erase from the API
//!  Erase:   the same, then every record is removed
//! ```
//!
//! The plan is level-triggered: it is computed from what the runtime lists, so that a kubelet that
//! restarts adopts what still runs, and it may be computed again at any time. It lists only what can
//! be done now; then the runtime is read again.

use std::borrow::Cow;

use super::actual::{self, Actual};
use super::backoff::BackOffs;
use super::rejection::rejection;
use super::status::Phase;
use super::time::{NANOS_PER_SECOND, Time};
use super::types::{Container as Spec, Pod};
use crate::probe::results::ProbeResults;
use crate::runtime::{Container, ContainerState, SandboxState};

/// Shortest time between SIGTERM and SIGKILL, also where a delete asks for less; as upstream.
pub const MIN_GRACE_SECONDS: i64 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The pod ends: deleted, past its deadline, or its work is done.
    PodEnds,
    Liveness,
    Startup,
    ImageChanged,
    Resized,
    /// The runtime does not know its state.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    CreateSandbox { attempt: u32 },
    StartContainer { name: String, attempt: u32 },
    StopContainer { id: String, name: String, grace_seconds: i64, cause: Cause },
    StopSandbox { id: String },
    RemoveContainer { id: String },
    RemoveSandbox { id: String },
}

impl Action {
    pub(super) fn stop(container: &Container, grace_seconds: i64, cause: Cause) -> Self {
        let (id, name) = (container.id.clone(), container.name.clone());
        Self::StopContainer { id, name, grace_seconds, cause }
    }
}

/// Stage of the pod once `actions` is empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stage {
    #[default]
    Run,
    /// Terminating; something may still run.
    Stopping,
    /// Nothing runs and nothing will.
    Stopped,
    /// Nothing is left in the runtime.
    Erased,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub actions: Vec<Action>,
    /// Time of the next plan if nothing changes, nanoseconds.
    pub wake: Option<i64>,
    /// Containers that wait for their restart.
    pub crash_loops: Vec<String>,
    pub stage: Stage,
    /// The pod fails for this reason, whatever the state of its containers.
    pub failure: Option<Failure>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub reason: &'static str,
    pub message: Cow<'static, str>,
}

pub const DEADLINE_EXCEEDED: Failure = Failure {
    reason: "DeadlineExceeded",
    message: Cow::Borrowed("Pod was active on the node longer than the specified deadline"),
};

#[derive(Clone, Copy)]
pub struct Input<'a> {
    pub pod: &'a Pod,
    /// The pod is not in the API any more.
    pub gone: bool,
    /// `status.startTime`.
    pub start_time: Time,
    pub actual: &'a Actual,
    pub crashes: &'a BackOffs,
    pub probe_results: &'a ProbeResults,
    /// Those that the node allows.
    pub unsafe_sysctls: &'a [super::sysctl::Pattern],
    pub now: i64,
}

pub fn plan(input: Input<'_>) -> Plan {
    let Input { pod, actual, .. } = input;
    if input.gone {
        return erase(input);
    }
    if pod.is_deleted() {
        return stop(input);
    }
    let deadline = deadline(pod, input.start_time);
    if deadline.is_some_and(|deadline| deadline <= input.now) {
        let plan = stop(input);
        // Not before its end: a pod that has failed counts in no quota, and is never evicted.
        let fails = plan.stage == Stage::Stopped && !pod.status.is_terminal();
        return Plan { failure: fails.then_some(DEADLINE_EXCEEDED), ..plan };
    }
    if pod.status.is_terminal() || outcome(pod, actual).is_some() {
        return stop(input);
    }
    if let Some(failure) = rejection(pod, input.unsafe_sysctls).filter(|_| actual.is_empty()) {
        return Plan { failure: Some(failure), ..stop(input) };
    }
    let mut plan = run(input);
    wake_at(&mut plan, deadline);
    plan
}

/// Terminal phase of the pod, if none of its containers will run again.
///
/// A container that never ran has not ended, also when its sandbox died under it.
pub fn outcome(pod: &Pod, actual: &Actual) -> Option<Phase> {
    if !actual::is_initialised(pod, actual) && failed_init(pod, actual) {
        return Some(Phase::Failed);
    }
    if pod.spec.containers.is_empty() {
        return None;
    }
    let mut phase = Phase::Succeeded;
    for spec in &pod.spec.containers {
        let container = actual.newest(&spec.name)?;
        let ended = container.state == ContainerState::Exited;
        if !ended || actual.is_superseded(container) || actual::restarts(pod, spec, container) {
            return None;
        }
        if container.exit_code != 0 {
            phase = Phase::Failed;
        }
    }
    Some(phase)
}

/// The containers that the plan starts, if each of them gets another image, was ready and will be so at once.
/// Otherwise none.
pub fn replacements<'a>(pod: &'a Pod, actual: &Actual, plan: &Plan) -> Vec<&'a Spec> {
    let replaced = |name: &str| {
        let (spec, old) = (pod.spec.container(name)?, actual.current(name)?);
        let has_probe = spec.readiness_probe.is_some() || spec.startup_probe.is_some();
        let was_ready = pod.status.container(name)?.ready;
        let is_ready_at_once = !has_probe && spec.post_start().is_none();
        (was_ready && is_ready_at_once && actual::is_outdated(old, spec)).then_some(spec)
    };
    let starts = plan.actions.iter().filter_map(|action| match action {
        Action::StartContainer { name, .. } => Some(replaced(name)),
        Action::CreateSandbox { .. }
        | Action::StopContainer { .. }
        | Action::StopSandbox { .. }
        | Action::RemoveContainer { .. }
        | Action::RemoveSandbox { .. } => None,
    });
    starts.collect::<Option<_>>().unwrap_or_default()
}

fn failed_init(pod: &Pod, actual: &Actual) -> bool {
    pod.spec.init_containers.iter().filter(|spec| !actual::is_sidecar(spec)).any(|spec| {
        actual.current(&spec.name).is_some_and(|container| {
            container.state == ContainerState::Exited
                && container.exit_code != 0
                && !actual::restarts(pod, spec, container)
        })
    })
}

/// The end of `activeDeadlineSeconds`, in nanoseconds.
pub fn deadline(pod: &Pod, start_time: Time) -> Option<i64> {
    let seconds = pod.spec.active_deadline_seconds?;
    Some(start_time.nanos().saturating_add(seconds.saturating_mul(NANOS_PER_SECOND)))
}

fn wake_at(plan: &mut Plan, at: Option<i64>) {
    plan.wake = plan.wake.into_iter().chain(at).min();
}

fn run(input: Input<'_>) -> Plan {
    let Input { pod, actual, .. } = input;
    let mut plan = Plan::default();
    if actual.ready_sandbox().is_none() {
        let dead = actual.newest_sandbox();
        plan.actions.extend(dead.map(|sandbox| Action::StopSandbox { id: sandbox.id.clone() }));
        let attempt = dead.map_or(0, |sandbox| sandbox.attempt.saturating_add(1));
        plan.actions.push(Action::CreateSandbox { attempt });
        return plan;
    }
    if let Some(plan) = actual.restart.as_ref().and_then(|restart| restart.plan(input)) {
        return plan;
    }
    let initialised = actual::is_initialised(pod, actual);
    let inits_done = run_inits(input, initialised, &mut plan);
    if initialised || inits_done {
        for spec in &pod.spec.containers {
            run_container(input, spec, &mut plan);
        }
    }
    for Spec { name, .. } in &pod.spec.ephemeral_containers {
        // They run once, also where the runtime has lost the record.
        if actual.next_attempt(name, &pod.status) == 0 {
            plan.actions.push(Action::StartContainer { name: name.clone(), attempt: 0 });
        }
    }
    tidy(input, &mut plan);
    plan
}

/// Advances the init containers by one step. True once all are done.
fn run_inits(input: Input<'_>, initialised: bool, plan: &mut Plan) -> bool {
    for spec in &input.pod.spec.init_containers {
        let sidecar = actual::is_sidecar(spec);
        if initialised && !sidecar {
            continue;
        }
        let current = input.actual.current(&spec.name);
        let through = current.is_some_and(|container| match container.state {
            ContainerState::Running => {
                sidecar
                    && !input.actual.awaits_hook(container)
                    && input.probe_results.is_started(&container.id, spec)
            }
            ContainerState::Exited => !sidecar && container.exit_code == 0,
            ContainerState::Created | ContainerState::Unknown => false,
        });
        if sidecar || !through {
            run_container(input, spec, plan);
        }
        if !through && !initialised {
            return false;
        }
    }
    true
}

/// Starts, restarts or stops one container in the ready sandbox.
fn run_container(input: Input<'_>, spec: &Spec, plan: &mut Plan) {
    let Input { pod, actual, .. } = input;
    let start = || Action::StartContainer {
        name: spec.name.clone(),
        attempt: actual.next_attempt(&spec.name, &pod.status),
    };
    let Some(container) = actual.newest(&spec.name) else {
        plan.actions.push(start());
        return;
    };
    let is_init = pod.spec.init_containers.iter().any(|init| init.name == spec.name);
    if actual.current(&spec.name).is_none() {
        // Its sandbox died under it: one that was running counts as killed.
        if is_init
            || actual.is_superseded(container)
            || actual::is_alive(container)
            || actual::restarts(pod, spec, container)
        {
            plan.actions.push(start());
        }
        return;
    }
    match container.state {
        ContainerState::Running => {
            let stop = |cause| Action::stop(container, probe_grace(pod, spec, cause), cause);
            plan.actions.extend(reason_to_stop(input, spec, container).map(stop));
        }
        ContainerState::Unknown => {
            plan.actions.push(Action::stop(container, grace(pod), Cause::Unknown))
        }
        ContainerState::Created => plan.actions.push(start()),
        ContainerState::Exited if actual::restarts(pod, spec, container) => {
            let ended = container.finished_at.max(container.created_at);
            match input.crashes.due(&spec.name, ended).filter(|due| *due > input.now) {
                Some(due) => {
                    plan.crash_loops.push(spec.name.clone());
                    wake_at(plan, Some(due));
                }
                None => plan.actions.push(start()),
            }
        }
        ContainerState::Exited => {}
    }
}

fn reason_to_stop(input: Input<'_>, spec: &Spec, container: &Container) -> Option<Cause> {
    if actual::is_outdated(container, spec) {
        return Some(Cause::ImageChanged);
    }
    if input.probe_results.has_failed_startup(&container.id) {
        return Some(Cause::Startup);
    }
    input.probe_results.has_failed_liveness(&container.id).then_some(Cause::Liveness)
}

/// Seconds before SIGKILL when the whole pod ends.
fn grace(pod: &Pod) -> i64 {
    pod.grace_seconds().max(MIN_GRACE_SECONDS)
}

/// `terminationGracePeriodSeconds` of the failed probe wins over the pod's.
fn probe_grace(pod: &Pod, spec: &Spec, cause: Cause) -> i64 {
    let probe = match cause {
        Cause::Liveness => spec.liveness_probe.as_ref(),
        Cause::Startup => spec.startup_probe.as_ref(),
        Cause::PodEnds | Cause::ImageChanged | Cause::Unknown | Cause::Resized => None,
    };
    let own = probe.and_then(|probe| probe.termination_grace_period_seconds);
    own.map_or_else(|| grace(pod), |seconds| seconds.max(MIN_GRACE_SECONDS))
}

/// Garbage collection: container records beyond the last two, and old sandboxes once every container
/// has been started in the new one.
fn tidy(input: Input<'_>, plan: &mut Plan) {
    let Input { pod, actual, .. } = input;
    for spec in pod.spec.all_containers() {
        let records = actual.containers.iter().rev().filter(|record| record.name == spec.name);
        let old = records.skip(2).filter(|record| !actual::is_alive(record));
        let old = old.filter(|record| !actual.restart.iter().any(|restart| restart.needs(record)));
        plan.actions.extend(old.map(|record| Action::RemoveContainer { id: record.id.clone() }));
    }
    if !pod.spec.containers.iter().all(|spec| actual.current(&spec.name).is_some()) {
        return;
    }
    let old = actual.sandboxes.split_last().map_or(&[][..], |(_, old)| old);
    for sandbox in old {
        if sandbox.state == SandboxState::Ready {
            plan.actions.push(Action::StopSandbox { id: sandbox.id.clone() });
        }
        plan.actions.push(Action::RemoveSandbox { id: sandbox.id.clone() });
    }
}

/// Ends containers first, then sidecars from the last to the first, then sandboxes. Records stay,
/// for status and logs.
pub(super) fn stop(input: Input<'_>) -> Plan {
    let Input { pod, actual, .. } = input;
    let is_sidecar = |name: &str| pod.spec.init_containers.iter().any(|spec| spec.name == name);
    // A pod leaves the API only when no grace is left; a static pod has never been there.
    let grace = if input.gone && !pod.is_static { MIN_GRACE_SECONDS } else { grace(pod) };
    let end = |container: &Container| Action::stop(container, grace, Cause::PodEnds);
    let others = actual.running().filter(|container| !is_sidecar(&container.name));
    let mut actions: Vec<Action> = others.map(end).collect();
    if actions.is_empty() {
        let running = |spec: &Spec| actual.running().find(|container| container.name == spec.name);
        actions.extend(pod.spec.init_containers.iter().rev().find_map(running).map(end));
    }
    if actions.is_empty() {
        let ready = actual.sandboxes.iter().filter(|box_| box_.state == SandboxState::Ready);
        actions.extend(ready.map(|sandbox| Action::StopSandbox { id: sandbox.id.clone() }));
    }
    let stage = if actions.is_empty() { Stage::Stopped } else { Stage::Stopping };
    Plan { actions, stage, ..Plan::default() }
}

/// Ends all containers at once, for a pod whose grace period is over.
pub(super) fn stop_all(actual: &Actual) -> Vec<Action> {
    actual.running().map(|one| Action::stop(one, MIN_GRACE_SECONDS, Cause::PodEnds)).collect()
}

fn erase(input: Input<'_>) -> Plan {
    let mut plan = stop(input);
    if plan.stage != Stage::Stopped {
        return plan;
    }
    let sandboxes = &input.actual.sandboxes;
    let orphans =
        input.actual.containers.iter().filter(|container| {
            !sandboxes.iter().any(|sandbox| sandbox.id == container.sandbox_id)
        });
    plan.actions.extend(orphans.map(|orphan| Action::RemoveContainer { id: orphan.id.clone() }));
    plan.actions
        .extend(sandboxes.iter().map(|sandbox| Action::RemoveSandbox { id: sandbox.id.clone() }));
    plan.stage = if plan.actions.is_empty() { Stage::Erased } else { Stage::Stopping };
    plan
}

#[cfg(test)]
#[path = "plan_test.rs"]
mod tests;
