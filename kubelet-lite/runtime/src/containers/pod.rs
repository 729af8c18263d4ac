//! State of one pod in the runtime's memory.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

use super::client::ShimClient;
use super::directory::{ContainerRecord, SandboxDirectory, SandboxRecord};
use super::protocol::{ExitEvent, Phase, Status};
use runtime_contract::{Container, ContainerState, Sandbox, SandboxState};

/// Exit code of a container whose exit was not observed, as in containerd.
const UNKNOWN_EXIT: i32 = 255;

/// A sandbox with its containers, as read from its directory and updated by the shim's events.
#[derive(Debug)]
pub(crate) struct Pod {
    pub(crate) directory: SandboxDirectory,
    /// Held while the sandbox is created, stopped or removed: one of these at a time.
    pub(crate) lifecycle: tokio::sync::Mutex<()>,
    state: Mutex<PodState>,
    version: watch::Sender<u64>,
}

#[derive(Debug)]
pub(crate) struct PodState {
    pub(crate) record: SandboxRecord,
    pub(crate) shim: Option<Arc<ShimClient>>,
    pub(crate) pause: Option<i32>,
    pub(crate) containers: BTreeMap<String, PodContainer>,
    /// Exit codes of commands that are waited for; `None` while they run.
    pub(crate) execs: HashMap<u64, Option<i32>>,
}

#[derive(Clone, Debug)]
pub(crate) struct PodContainer {
    pub(crate) record: ContainerRecord,
    pub(crate) status: Status,
    /// True if its exit was not observed.
    pub(crate) lost: bool,
}

impl Pod {
    pub(crate) fn new(directory: SandboxDirectory, record: SandboxRecord) -> Self {
        Self {
            directory,
            lifecycle: tokio::sync::Mutex::new(()),
            state: Mutex::new(PodState {
                record,
                shim: None,
                pause: None,
                containers: BTreeMap::new(),
                execs: HashMap::new(),
            }),
            version: watch::Sender::new(0),
        }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, PodState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the state and wakes the tasks that wait for a change.
    pub(crate) fn update<T>(&self, change: impl FnOnce(&mut PodState) -> T) -> T {
        let result = change(&mut self.state());
        self.version.send_modify(|version| *version += 1);
        result
    }

    /// Waits until `ready` returns a value, for `timeout` at most.
    pub(crate) async fn wait_for<T>(
        &self,
        timeout: Duration,
        mut ready: impl FnMut(&mut PodState) -> Option<T>,
    ) -> Option<T> {
        let mut changes = self.version.subscribe();
        let waiting = async {
            loop {
                if let Some(value) = ready(&mut self.state()) {
                    return value;
                }
                // Cannot fail: `self` holds the sender.
                let _ = changes.changed().await;
            }
        };
        tokio::time::timeout(timeout, waiting).await.ok()
    }

    /// Waits for a container's exit. False if it still runs after `timeout`.
    pub(crate) async fn wait_for_exit(&self, id: &str, timeout: Duration) -> bool {
        let ended = |state: &mut PodState| {
            let runs = state.containers.get(id).is_some_and(PodContainer::is_running);
            (!runs).then_some(())
        };
        self.wait_for(timeout, ended).await.is_some()
    }

    /// Id for a new command whose exit is waited for. Random: commands of an earlier runtime may still run.
    pub(crate) fn expect_exec(&self) -> u64 {
        let exec = rand::random();
        self.state().execs.insert(exec, None);
        exec
    }

    pub(crate) fn apply(&self, end: ExitEvent) {
        self.update(|state| match end {
            ExitEvent::Container(status) => {
                if let Some(entry) = state.containers.get_mut(&status.container) {
                    entry.status = status;
                }
            }
            ExitEvent::Exec { exec, exit_code } => {
                if let Some(code) = state.execs.get_mut(&exec) {
                    *code = Some(exit_code);
                }
            }
            ExitEvent::Pause => state.pause = None,
        });
    }

    /// Marks the pod as without a shim; exits of its containers can no longer be observed.
    pub(crate) fn lose_shim(&self, now: i64) {
        self.update(|state| {
            state.shim = None;
            state.pause = None;
            for entry in state.containers.values_mut() {
                entry.lose(now);
            }
        });
    }
}

impl PodState {
    pub(crate) fn is_ready(&self) -> bool {
        self.record.ready && !self.record.stopped && self.pause.is_some() && self.shim.is_some()
    }

    pub(crate) fn sandbox(&self) -> Sandbox {
        let record = &self.record;
        let network = record.network.iter();
        Sandbox {
            id: record.id.clone(),
            name: record.name.clone(),
            namespace: record.namespace.clone(),
            uid: record.uid.clone(),
            attempt: record.attempt,
            state: match self.is_ready() {
                true => SandboxState::Ready,
                false => SandboxState::NotReady,
            },
            created_at: record.created_at,
            ips: network.flat_map(|network| network.addresses()).collect(),
        }
    }

    pub(crate) fn containers(&self) -> impl Iterator<Item = Container> {
        self.containers.values().map(|entry| entry.container(&self.record))
    }
}

impl PodContainer {
    pub(crate) fn is_running(&self) -> bool {
        self.status.phase == Phase::Running
    }

    /// Marks a running container as exited with an unknown result.
    pub(crate) fn lose(&mut self, now: i64) {
        if self.is_running() {
            self.status.phase = Phase::Exited;
            self.status.exit_code = UNKNOWN_EXIT;
            self.status.finished_at = now;
            self.lost = true;
        }
    }

    fn container(&self, pod: &SandboxRecord) -> Container {
        let (record, status) = (&self.record, &self.status);
        Container {
            id: record.id.clone(),
            sandbox_id: pod.id.clone(),
            pod_uid: pod.uid.clone(),
            name: record.name.clone(),
            attempt: record.attempt,
            image: record.image.clone(),
            image_ref: record.image_ref.clone(),
            state: match status.phase {
                Phase::Created => ContainerState::Created,
                Phase::Running => ContainerState::Running,
                Phase::Exited => ContainerState::Exited,
            },
            created_at: record.created_at,
            started_at: status.started_at,
            finished_at: status.finished_at,
            exit_code: status.exit_code,
            signal: status.signal,
            reason: self.reason().to_owned(),
            message: status.start_error.clone().unwrap_or_default(),
            log_path: record.log_path.clone(),
        }
    }

    /// containerd's reasons, which `kubectl describe` shows.
    fn reason(&self) -> &'static str {
        let status = &self.status;
        match status.phase {
            Phase::Created | Phase::Running => "",
            Phase::Exited if self.lost => "Unknown",
            Phase::Exited if status.start_error.is_some() => "StartError",
            Phase::Exited if status.oom_killed => "OOMKilled",
            Phase::Exited if status.exit_code == 0 => "Completed",
            Phase::Exited => "Error",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(status: Status) -> PodContainer {
        PodContainer { record: ContainerRecord::default(), status, lost: false }
    }

    #[test]
    fn exits_have_reasons() {
        let exited = |exit_code, oom_killed, start_error: Option<&str>| {
            let status = Status {
                phase: Phase::Exited,
                exit_code,
                oom_killed,
                start_error: start_error.map(str::to_owned),
                ..Status::default()
            };
            entry(status).reason()
        };
        assert_eq!(exited(0, false, None), "Completed");
        assert_eq!(exited(3, false, None), "Error");
        assert_eq!(exited(137, true, None), "OOMKilled");
        assert_eq!(exited(0, true, None), "OOMKilled");
        assert_eq!(exited(128, false, Some("no such file")), "StartError");
    }

    #[test]
    fn only_a_running_container_is_lost() {
        let mut running = entry(Status { phase: Phase::Running, ..Status::default() });
        running.lose(9);
        assert_eq!((running.reason(), running.status.exit_code), ("Unknown", UNKNOWN_EXIT));
        assert_eq!(running.status.finished_at, 9);
        let mut exited = entry(Status { phase: Phase::Exited, ..Status::default() });
        exited.lose(9);
        assert_eq!(exited.reason(), "Completed");
    }
}
