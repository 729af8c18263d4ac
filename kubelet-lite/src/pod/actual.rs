//! Observed state of one pod: its sandboxes and containers in the runtime.

use base::order::Order;

use super::restart_all::Restart;
use super::status::PodStatus;
use super::types::{Container as Spec, Pod, RestartPolicy};
use crate::runtime::{Container, ContainerState, Sandbox, SandboxState};

/// Sandboxes and containers of one pod, newest last in both.
#[derive(Clone, Debug, Default)]
pub struct Actual {
    pub sandboxes: Vec<Sandbox>,
    pub containers: Vec<Container>,
    pub restart: Option<Box<Restart>>,
    /// Id of the container whose postStart hook has not succeeded yet.
    pub in_post_start: Option<String>,
}

impl Actual {
    pub fn new(mut sandboxes: Vec<Sandbox>, mut containers: Vec<Container>) -> Self {
        sandboxes.order_by_key(|sandbox| (sandbox.attempt, sandbox.created_at));
        containers.order_by_key(|container| (container.attempt, container.created_at));
        Self { sandboxes, containers, restart: None, in_post_start: None }
    }

    /// The same in the light of the pod's restart rules.
    pub fn with_rules_of(self, pod: &Pod) -> Self {
        Self { restart: Restart::find(pod, &self), ..self }
    }

    /// True for a record from before a restart of all containers.
    pub fn is_superseded(&self, record: &Container) -> bool {
        self.restart.as_ref().is_some_and(|restart| restart.supersedes(record))
    }

    /// True if the container runs but does not count as started: it is neither probed nor reported as running.
    pub fn awaits_hook(&self, container: &Container) -> bool {
        self.in_post_start.as_ref() == Some(&container.id)
    }

    pub fn is_empty(&self) -> bool {
        self.sandboxes.is_empty() && self.containers.is_empty()
    }

    pub fn newest_sandbox(&self) -> Option<&Sandbox> {
        self.sandboxes.last()
    }

    /// The sandbox that containers are started in. Only the newest counts.
    pub fn ready_sandbox(&self) -> Option<&Sandbox> {
        self.newest_sandbox().filter(|sandbox| sandbox.state == SandboxState::Ready)
    }

    /// The newest record of a container, in whatever sandbox.
    pub fn newest(&self, name: &str) -> Option<&Container> {
        self.containers.iter().rev().find(|container| container.name == name)
    }

    /// The record before the newest.
    pub fn previous(&self, name: &str) -> Option<&Container> {
        self.containers.iter().rev().filter(|container| container.name == name).nth(1)
    }

    /// The newest record of a container in the newest sandbox.
    pub fn current(&self, name: &str) -> Option<&Container> {
        let sandbox = self.newest_sandbox()?;
        self.newest(name).filter(|container| {
            container.sandbox_id == sandbox.id && !self.is_superseded(container)
        })
    }

    pub fn running(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| is_alive(container))
    }

    /// The attempt number of the next start. A record that the runtime has lost still counts,
    /// through the status that was written when it was there.
    pub fn next_attempt(&self, name: &str, status: &PodStatus) -> u32 {
        let known = self.newest(name).map(|container| container.attempt.saturating_add(1));
        let written = status
            .container(name)
            .filter(|status| !status.container_id.is_empty())
            .map(|status| status.restart_count.saturating_add(1));
        known.or(written).unwrap_or(0)
    }
}

/// True if it may have processes: it runs, or its state is unknown.
pub fn is_alive(container: &Container) -> bool {
    matches!(container.state, ContainerState::Running | ContainerState::Unknown)
}

/// True if the spec has another image now.
pub fn is_outdated(container: &Container, spec: &Spec) -> bool {
    container.image != spec.image
}

pub fn is_sidecar(spec: &Spec) -> bool {
    spec.restart_policy == Some(RestartPolicy::Always)
}

/// True for an init container that is not a sidecar: the next containers wait for its end.
pub fn runs_before_others(pod: &Pod, spec: &Spec) -> bool {
    let is_init = pod.spec.init_containers.iter().any(|init| init.name == spec.name);
    is_init && !is_sidecar(spec)
}

/// True if an ended container is restarted. One that was created and never started always is, as
/// upstream.
pub fn restarts(pod: &Pod, spec: &Spec, container: &Container) -> bool {
    if container.state == ContainerState::Created || is_outdated(container, spec) {
        return true;
    }
    if spec.restart_policy_rules.iter().any(|rule| rule.exit_codes.contain(container.exit_code)) {
        return true;
    }
    match spec.restart_policy.unwrap_or(pod.spec.restart_policy) {
        RestartPolicy::Always => true,
        RestartPolicy::OnFailure => container.exit_code != 0,
        RestartPolicy::Never => false,
    }
}

/// True once one of the main containers has been started in the newest sandbox: init containers are
/// not run again in that sandbox.
pub fn is_initialised(pod: &Pod, actual: &Actual) -> bool {
    pod.spec.containers.iter().any(|spec| actual.current(&spec.name).is_some())
}
