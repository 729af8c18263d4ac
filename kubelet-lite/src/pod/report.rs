//! Computes a pod's status from its state in the runtime. Pure; texts and rules are upstream's.

use std::collections::{BTreeMap, HashMap};

use super::actual::{self, Actual};
use super::plan::{DEADLINE_EXCEEDED, Plan, Stage, outcome};
use super::status::{
    Address, Condition, ContainerStatus, Phase, PodStatus, Running, State, Terminated,
};
use super::time::Time;
use super::types::{Container as Spec, Pod};
use crate::probe::results::ProbeResults;
use crate::runtime::{Container, ContainerState};

/// `state.waiting` of a container that could not be started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingReason {
    pub reason: &'static str,
    pub message: String,
}

#[derive(Clone, Copy)]
pub struct Input<'a> {
    pub pod: &'a Pod,
    pub actual: &'a Actual,
    pub plan: &'a Plan,
    pub probe_results: &'a ProbeResults,
    /// Containers that could not be started at the last try, by name.
    pub waiting_reasons: &'a HashMap<String, WaitingReason>,
    /// Termination messages by container id.
    pub messages: &'a BTreeMap<String, String>,
    pub start_time: Time,
    /// One of each family, separated by a comma.
    pub node_ip: &'a str,
    /// `coracle://`, before container ids.
    pub id_prefix: &'a str,
    pub back_off_seconds: &'a dyn Fn(&str) -> i64,
    pub now: Time,
}

/// The status that the API should have. Conditions of other owners are not in it: they are merged
/// by type and stay.
pub fn report(input: Input<'_>) -> PodStatus {
    let Input { pod, .. } = input;
    let old = &pod.status;
    let statuses = |specs: &[Spec]| -> Vec<ContainerStatus> {
        specs.iter().map(|spec| container_status(input, spec)).collect()
    };
    let ephemeral = pod.spec.ephemeral_containers.iter();
    let mut status = PodStatus {
        observed_generation: pod.metadata.generation,
        init_container_statuses: statuses(&pod.spec.init_containers),
        container_statuses: statuses(&pod.spec.containers),
        ephemeral_container_statuses: ephemeral.map(|spec| ephemeral_status(input, spec)).collect(),
        start_time: Some(input.start_time),
        qos_class: old.qos_class.clone().or_else(|| Some(super::qos::class(pod).to_owned())),
        host_ip: input.node_ip.split(',').next().map(str::to_owned),
        host_ips: input.node_ip.split(',').map(|ip| Address { ip: ip.to_owned() }).collect(),
        allocated_resources: super::totals::allocated(pod),
        resources: super::totals::in_force(pod),
        ..PodStatus::default()
    };
    let phase = phase(input, &status);
    status.phase = Some(phase);
    if let Some(failure) = &input.plan.failure {
        status.reason = Some(failure.reason.to_owned());
        status.message = Some(failure.message.clone().into_owned());
    } else if old.phase == Some(phase) || old.is_terminal() {
        // A reason from elsewhere (Evicted, DeadlineExceeded) stays with its phase.
        (status.reason, status.message) = (old.reason.clone(), old.message.clone());
    }
    set_addresses(input, &mut status);
    set_conditions(input, &mut status);
    if is_refused(input) {
        // As upstream. kubectl would show a container's reason in place of the pod's.
        status.init_container_statuses.clear();
        status.container_statuses.clear();
    }
    status
}

/// True if the node has failed the pod before anything of it ran.
fn is_refused(Input { pod, actual, plan, .. }: Input<'_>) -> bool {
    let old = &pod.status;
    let mut written = old.init_container_statuses.iter().chain(&old.container_statuses);
    actual.is_empty()
        && match &plan.failure {
            Some(failure) => {
                *failure != DEADLINE_EXCEEDED && written.all(|one| one.container_id.is_empty())
            }
            None => old.is_terminal() && written.next().is_none(),
        }
}

fn set_addresses(input: Input<'_>, status: &mut PodStatus) {
    let Input { pod, actual, .. } = input;
    let written = &pod.status.pod_ips;
    let ips: Vec<Address> = match actual.newest_sandbox() {
        // An ended pod keeps the address it had, as upstream.
        _ if actual.ready_sandbox().is_none() && !written.is_empty() => written.clone(),
        Some(_) if pod.spec.host_network => status.host_ips.clone(),
        // Ended or not: a short pod may end before its address is written.
        Some(sandbox) => sandbox.ips.iter().map(|ip| Address { ip: ip.clone() }).collect(),
        None => vec![],
    };
    status.pod_ip = ips.first().map(|address| address.ip.clone());
    status.pod_ips = ips;
}

/// An ephemeral container is never ready, and one that is lost does not come back.
fn ephemeral_status(input: Input<'_>, spec: &Spec) -> ContainerStatus {
    let mut status = container_status(input, spec);
    if status.last_state.terminated.is_some() {
        status.state = std::mem::take(&mut status.last_state);
    }
    ContainerStatus { ready: false, started: None, ..status }
}

fn container_status(input: Input<'_>, spec: &Spec) -> ContainerStatus {
    let Input { pod, actual, .. } = input;
    let written = pod.status.container(&spec.name);
    let mut status = ContainerStatus {
        name: spec.name.clone(),
        image: spec.image.clone(),
        restart_count: written.map_or(0, |written| written.restart_count),
        last_state: written.map(|written| written.last_state.clone()).unwrap_or_default(),
        started: Some(false),
        ..ContainerStatus::default()
    };
    let Some(container) = actual.newest(&spec.name) else {
        status.state = absent(input, spec, written, &mut status);
        return status;
    };
    status.restart_count = container.attempt;
    status.allocated_resources = spec.resources.requests.clone();
    status.resources = Some(spec.resources.clone());
    status.image_id = container.image_ref.clone();
    status.container_id = format!("{}{}", input.id_prefix, container.id);
    if let Some(previous) = actual.previous(&spec.name) {
        status.last_state = State::terminated(terminated(input, previous));
    }
    // An init container that has done its work counts as ready, and not before.
    let regular_init = actual::runs_before_others(pod, spec);
    match container.state {
        ContainerState::Running if actual.awaits_hook(container) => {
            status.state = State::waiting(creating(pod), "its postStart hook has not ended");
        }
        ContainerState::Running => {
            let started = input.probe_results.is_started(&container.id, spec);
            status.started = Some(started);
            // Probes decide in a terminating pod too, as upstream.
            let is_ready = input.probe_results.is_ready(&container.id, spec);
            status.ready = started && !regular_init && is_ready;
            let started_at = Some(Time::from_nanos(container.started_at));
            status.state = State { running: Some(Running { started_at }), ..State::default() };
        }
        ContainerState::Created => status.state = waiting_reason(input, spec),
        ContainerState::Exited | ContainerState::Unknown => {
            let ended = terminated(input, container);
            status.ready = regular_init && ended.exit_code == 0;
            let waits = input.waiting_reasons.contains_key(&spec.name)
                || input.plan.crash_loops.contains(&spec.name);
            if waits && input.plan.stage == Stage::Run {
                status.last_state = State::terminated(ended);
                status.state = waiting_or_crash_loop(input, spec);
            } else {
                status.state = State::terminated(ended);
            }
        }
    }
    status
}

/// State of a container without a record in the runtime.
fn absent(
    input: Input<'_>,
    spec: &Spec,
    written: Option<&ContainerStatus>,
    status: &mut ContainerStatus,
) -> State {
    let ended = matches!(input.plan.stage, Stage::Stopped | Stage::Erased)
        || input.pod.status.is_terminal();
    let Some(written) = written.filter(|written| !written.container_id.is_empty()) else {
        let is_given_up = ended && input.plan.stage != Stage::Run && input.pod.is_deleted();
        return if is_given_up && !is_behind_init(input, spec) {
            // It has not been started and never will be.
            not_located("")
        } else {
            waiting_reason(input, spec)
        };
    };
    status.container_id.clone_from(&written.container_id);
    status.image_id.clone_from(&written.image_id);
    if let Some(terminated) = &written.state.terminated {
        if !ended {
            status.last_state = State::terminated((**terminated).clone());
            return waiting_reason(input, spec);
        }
        status.ready = written.ready;
        return written.state.clone();
    }
    if ended {
        return not_located(&written.container_id);
    }
    status.last_state = not_located(&written.container_id);
    if written.state.running.is_none() {
        status.last_state.clone_from(&written.last_state);
    }
    waiting_reason(input, spec)
}

/// True for a main container of a pod whose initialisation has not ended. It has not run, so it stays waiting.
fn is_behind_init(input: Input<'_>, spec: &Spec) -> bool {
    let Input { pod, .. } = input;
    !pod.spec.init_containers.is_empty()
        && pod.spec.containers.iter().any(|main| main.name == spec.name)
        && !pod.status.condition("Initialized").is_some_and(Condition::is_true)
}

fn not_located(container_id: &str) -> State {
    State::terminated(Terminated { container_id: container_id.to_owned(), ..Terminated::unknown() })
}

fn waiting_reason(input: Input<'_>, spec: &Spec) -> State {
    if let Some(waiting_reason) = input.waiting_reasons.get(&spec.name) {
        return State::waiting(waiting_reason.reason, &waiting_reason.message);
    }
    State::waiting(creating(input.pod), "")
}

/// The reason of a container that waits without a fault.
pub fn creating(pod: &Pod) -> &'static str {
    if pod.spec.init_containers.is_empty() { "ContainerCreating" } else { "PodInitializing" }
}

fn waiting_or_crash_loop(input: Input<'_>, spec: &Spec) -> State {
    if !input.plan.crash_loops.contains(&spec.name) {
        return waiting_reason(input, spec);
    }
    let pod = input.pod;
    let delay = base::duration::format(base::time::seconds((input.back_off_seconds)(&spec.name)));
    let message = format!(
        "back-off {delay} restarting failed container={} pod={}_{}({})",
        spec.name,
        pod.name(),
        pod.namespace(),
        pod.uid()
    );
    State::waiting("CrashLoopBackOff", &message)
}

fn terminated(input: Input<'_>, container: &Container) -> Terminated {
    let reason = match (container.reason.as_str(), container.exit_code) {
        ("", 0) => "Completed",
        ("", _) => "Error",
        (reason, _) => reason,
    };
    let message = input.messages.get(&container.id).unwrap_or(&container.message);
    let time = |nanos: i64| (nanos > 0).then(|| Time::from_nanos(nanos));
    Terminated {
        exit_code: container.exit_code,
        reason: reason.to_owned(),
        message: message.clone(),
        started_at: time(container.started_at),
        finished_at: time(container.finished_at),
        container_id: format!("{}{}", input.id_prefix, container.id),
    }
}

fn phase(input: Input<'_>, status: &PodStatus) -> Phase {
    let Input { pod, actual, .. } = input;
    if let Some(old) = pod.status.phase.filter(|phase| phase.is_terminal()) {
        return old;
    }
    if input.plan.failure.is_some() {
        return Phase::Failed;
    }
    if let Some(outcome) = outcome(pod, actual) {
        // Sidecars still run: the pod has not ended.
        return if input.plan.stage == Stage::Stopped { outcome } else { begun(status) };
    }
    if input.plan.stage == Stage::Stopped && pod.is_deleted() {
        return ended_by_delete(status);
    }
    begun(status)
}

/// Terminal phase of a deleted pod, as upstream: Failed unless every container exited with 0.
fn ended_by_delete(status: &PodStatus) -> Phase {
    let good = status
        .container_statuses
        .iter()
        .all(|status| status.state.terminated.as_ref().is_some_and(|ended| ended.exit_code == 0));
    if good && !status.container_statuses.is_empty() { Phase::Succeeded } else { Phase::Failed }
}

/// Running once every container has been started; one that waits for a restart has been.
fn begun(status: &PodStatus) -> Phase {
    let begun = status.container_statuses.iter().all(|container| {
        container.state.waiting.is_none() || container.last_state.terminated.is_some()
    });
    if begun && !status.container_statuses.is_empty() { Phase::Running } else { Phase::Pending }
}

fn set_conditions(input: Input<'_>, status: &mut PodStatus) {
    let Input { pod, actual, .. } = input;
    let phase = status.phase.unwrap_or_default();
    let sandbox = actual.ready_sandbox();
    let has_sandbox = sandbox.is_some_and(|box_| pod.spec.host_network || !box_.ips.is_empty());
    let containers = containers_ready(pod, status, phase);
    let ready = match &containers {
        ConditionState { good: true, .. } => readiness_gates(pod),
        bad => bad.clone(),
    };
    let conditions = [
        ("PodReadyToStartContainers", ConditionState::plain(has_sandbox)),
        ("Initialized", initialised(pod, status, phase)),
        ("Ready", ready),
        ("ContainersReady", containers),
        ("PodScheduled", ConditionState::plain(true)),
    ];
    status.conditions =
        conditions.into_iter().map(|(kind, state)| condition(input, kind, state)).collect();
    if super::restart_all::has_rule(pod) {
        let restarts = actual.restart.as_ref().is_some_and(|restart| restart.began_at.is_none());
        let state = match restarts && input.plan.stage == Stage::Run {
            true => ConditionState::reason(true, "RestartAllContainersStarted"),
            false => ConditionState::plain(false),
        };
        status.conditions.push(condition(input, "AllContainersRestarting", state));
    }
}

#[derive(Clone)]
struct ConditionState {
    good: bool,
    reason: &'static str,
    message: String,
}

impl ConditionState {
    fn plain(good: bool) -> Self {
        Self { good, reason: "", message: String::new() }
    }

    fn reason(good: bool, reason: &'static str) -> Self {
        Self { good, reason, message: String::new() }
    }
}

fn condition(input: Input<'_>, kind: &str, state: ConditionState) -> Condition {
    let status = if state.good { "True" } else { "False" };
    let old = input.pod.status.condition(kind).filter(|old| old.status == status);
    let text = |text: String| Some(text).filter(|text| !text.is_empty());
    Condition {
        kind: kind.to_owned(),
        status: status.to_owned(),
        observed_generation: input.pod.metadata.generation,
        last_transition_time: old.and_then(|old| old.last_transition_time).or(Some(input.now)),
        reason: text(state.reason.to_owned()),
        message: text(state.message),
    }
}

fn containers_ready(pod: &Pod, status: &PodStatus, phase: Phase) -> ConditionState {
    match phase {
        Phase::Succeeded => return ConditionState::reason(false, "PodCompleted"),
        Phase::Failed => return ConditionState::reason(false, "PodFailed"),
        Phase::Pending | Phase::Running | Phase::Unknown => {}
    }
    let sidecars = pod.spec.init_containers.iter().zip(&status.init_container_statuses);
    let sidecars = sidecars.filter(|(spec, _)| actual::is_sidecar(spec)).map(|(_, status)| status);
    let unready: Vec<&str> = sidecars
        .chain(&status.container_statuses)
        .filter(|container| !container.ready)
        .map(|container| container.name.as_str())
        .collect();
    if unready.is_empty() {
        return ConditionState::plain(true);
    }
    let message = format!("containers with unready status: [{}]", unready.join(" "));
    ConditionState { good: false, reason: "ContainersNotReady", message }
}

fn readiness_gates(pod: &Pod) -> ConditionState {
    let bad: Vec<String> = pod
        .spec
        .readiness_gates
        .iter()
        .filter_map(|gate| {
            let kind = &gate.condition_type;
            match pod.status.condition(kind) {
                None => Some(format!(
                    "corresponding condition of pod readiness gate \"{kind}\" does not exist."
                )),
                Some(condition) if !condition.is_true() => Some(format!(
                    "the status of pod readiness gate \"{kind}\" is not \"True\", but {}",
                    condition.status
                )),
                Some(_) => None,
            }
        })
        .collect();
    let reason = if bad.is_empty() { "" } else { "ReadinessGatesNotReady" };
    ConditionState { good: bad.is_empty(), reason, message: bad.join(", ") }
}

fn initialised(pod: &Pod, status: &PodStatus, phase: Phase) -> ConditionState {
    if phase == Phase::Succeeded {
        return ConditionState::reason(true, "PodCompleted");
    }
    // Once a main container has been started, initialisation is over.
    let begun = status
        .container_statuses
        .iter()
        .any(|container| container.state.running.is_some() || !container.container_id.is_empty());
    let waiting: Vec<&str> = pod
        .spec
        .init_containers
        .iter()
        .zip(&status.init_container_statuses)
        .filter(|(spec, status)| {
            let done =
                if actual::is_sidecar(spec) { status.started == Some(true) } else { status.ready };
            !done && !begun
        })
        .map(|(spec, _)| spec.name.as_str())
        .collect();
    if waiting.is_empty() {
        return ConditionState::plain(true);
    }
    let message = format!("containers with incomplete status: [{}]", waiting.join(" "));
    ConditionState { good: false, reason: "ContainersNotInitialized", message }
}

#[cfg(test)]
#[path = "report_test.rs"]
mod tests;
