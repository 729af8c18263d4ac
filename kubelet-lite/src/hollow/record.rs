//! One hollow pod: its sandbox, and the runs of its containers.

use std::net::Ipv4Addr;

use super::run::Run;
use crate::pod::status::ContainerStatus;
use crate::pod::time::Time;
use crate::pod::types::Pod;
use crate::runtime::{Container, Sandbox, SandboxState};

/// Begins the runtime's version, and so the ids of containers in a status.
pub const SCHEME: &str = "hollow://";

pub struct Record {
    pub name: Box<str>,
    pub namespace: Box<str>,
    pub attempt: u32,
    pub is_ready: bool,
    pub created_at: i64,
    pub address: Option<Ipv4Addr>,
    pub runs: Vec<Run>,
}

impl Record {
    /// The pod as its status tells it, without an address. `None` unless it has begun on a hollow node.
    pub fn of_status(pod: &Pod) -> Option<Self> {
        let status = &pod.status;
        let all = status.init_container_statuses.iter().chain(&status.container_statuses);
        let all = all.chain(&status.ephemeral_container_statuses);
        let started: Vec<_> = all.filter(|one| !one.container_id.is_empty()).collect();
        let is_hollow = started.iter().all(|one| one.container_id.starts_with(SCHEME));
        let has_begun = status.pod_ip.is_some() || !started.is_empty();
        (is_hollow && has_begun).then(|| Self {
            name: pod.name().into(),
            namespace: pod.namespace().into(),
            attempt: 0,
            is_ready: !status.is_terminal(),
            created_at: status.start_time.map_or(0, Time::nanos),
            address: None,
            runs: started.into_iter().flat_map(runs_of).collect(),
        })
    }

    pub fn sandbox(&self, uid: &str) -> Sandbox {
        Sandbox {
            id: sandbox_id(uid, self.attempt),
            name: self.name.to_string(),
            namespace: self.namespace.to_string(),
            uid: uid.to_owned(),
            attempt: self.attempt,
            state: if self.is_ready { SandboxState::Ready } else { SandboxState::NotReady },
            created_at: self.created_at,
            ips: self.address.iter().map(Ipv4Addr::to_string).collect(),
        }
    }

    pub fn containers(&self, uid: &str) -> Vec<Container> {
        let describe = |run: &Run| Container {
            id: container_id(uid, &run.name, run.attempt),
            sandbox_id: sandbox_id(uid, self.attempt),
            pod_uid: uid.to_owned(),
            ..run.describe()
        };
        self.runs.iter().map(describe).collect()
    }

    pub fn catch_up(&mut self, now: i64) {
        self.runs.iter_mut().for_each(|run| run.catch_up(now));
    }
}

/// The last two runs of a container. One that waits for its restart has the latest in `lastState`.
fn runs_of(status: &ContainerStatus) -> Vec<Run> {
    let ContainerStatus { name, image, state, restart_count: attempt, .. } = status;
    let last = |attempt: u32| {
        let ended = status.last_state.terminated.as_ref()?;
        Some(Run::ended(name, image, attempt, ended))
    };
    let latest = if let Some(running) = &state.running {
        let started_at = running.started_at.map_or(0, Time::nanos);
        let mut run = Run::new(name, image, *attempt, started_at);
        run.start(started_at);
        run
    } else if let Some(ended) = &state.terminated {
        Run::ended(name, image, *attempt, ended)
    } else {
        return Vec::from_iter(last(*attempt));
    };
    attempt.checked_sub(1).and_then(last).into_iter().chain([latest]).collect()
}

fn sandbox_id(uid: &str, attempt: u32) -> String {
    format!("{uid}_{attempt}")
}

/// The uid and attempt in the id of a sandbox.
pub fn split_sandbox_id(id: &str) -> Option<(&str, u32)> {
    let (uid, attempt) = id.rsplit_once('_')?;
    Some((uid, attempt.parse().ok()?))
}

/// Container names have no underscore, so the id can be split again.
pub fn container_id(uid: &str, name: &str, attempt: u32) -> String {
    format!("{uid}_{name}_{attempt}")
}

/// The uid, name and attempt in the id of a container.
pub fn split_container_id(id: &str) -> Option<(&str, &str, u32)> {
    let (rest, attempt) = split_sandbox_id(id)?;
    let (uid, name) = rest.rsplit_once('_')?;
    Some((uid, name, attempt))
}
