//! Creating, starting, stopping and removing containers.

use std::path::Path;
use std::time::Duration;

use super::bundle::Creation;
use super::cgroup;
use super::client::ShimError;
use super::directory::{ContainerDirectory, ContainerRecord, SandboxRecord};
use super::pod::{Pod, PodContainer};
use super::protocol::{
    CONFINING_SHIM, HOOKING_SHIM, Phase, Reply, Request, STAGING_SHIM, StartContainer, Status,
};
use super::state::{Containers, blocking, failed, now, random_id};
use crate::image::{ImageRecord, Store};
use runtime_contract::{ContainerConfig, Error, Mount, Propagation};

pub(super) const CREATE: &str = "create container";
const START: &str = "start container";
const STOP: &str = "stop container";
const REMOVE: &str = "remove container";
/// Time for a container to exit after SIGKILL. One that takes longer hangs in the kernel.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);
/// Exit code of a container that could not be started.
const START_FAILED: i32 = 128;

impl Containers {
    pub(crate) async fn create(
        &self,
        sandbox_id: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        let pod = self.find_pod(sandbox_id)?;
        if pod.state().record.shim_version < oldest_shim(&config) {
            // It would run the container with more privileges than configured.
            self.stop_sandbox(sandbox_id).await?;
            return Err(failed(CREATE)(
                "the pod's shim is of an earlier version of coracle: the pod is started anew",
            ));
        }
        let (pod_record, pause) = {
            let state = pod.state();
            let pause = state.pause.filter(|_| state.is_ready());
            let pause = pause.ok_or_else(|| failed(CREATE)("the pod's sandbox is not ready"))?;
            (state.record.clone(), pause)
        };
        let image = self.find_image(&config.image).await?;
        let image = image.ok_or_else(|| Error::ImageNotFound { image: config.image.clone() })?;
        let id = random_id();
        let creation = Creation {
            store: self.store.clone(),
            record: ContainerRecord {
                id: id.clone(),
                name: config.name.clone(),
                attempt: config.attempt,
                image: config.image.clone(),
                image_ref: image.digests.first().unwrap_or(&image.id).clone(),
                created_at: now(),
                log_path: config.log_path.clone(),
                log_limits: config.log_limits,
                tty: config.tty,
                stdin: config.stdin,
                pid_target: pid_target(&pod, &config.pid_target)?,
                stdin_once: config.stdin_once,
                oom_score_adj: config.resources.oom_score_adj,
                stop_signal: nix::libc::SIGTERM,
                cgroup: format!("{}/{id}", pod_record.cgroup),
                copied_bytes: 0,
            },
            directory: pod.directory.container(&id),
            sandbox: pod.directory.clone(),
            available: self.available.clone(),
            rootless: self.rootless.clone(),
            image,
            config,
            pod: pod_record,
            pause,
        };
        let record = blocking(CREATE, move || creation.run()).await?;
        let uid = pod.update(|state| {
            let entry = PodContainer {
                record,
                status: Status { container: id.clone(), ..Status::default() },
                lost: false,
            };
            state.containers.insert(id.clone(), entry);
            state.record.uid.clone()
        });
        self.events.changed(&uid);
        Ok(id)
    }

    pub(crate) async fn start(&self, id: &str) -> Result<(), Error> {
        let pod = self.find_container(id)?;
        let (request, shim) = {
            let state = pod.state();
            let Some(entry) = state.containers.get(id) else {
                return Err(Error::ContainerNotFound { id: id.to_owned() });
            };
            if entry.is_running() {
                return Ok(());
            }
            let shim = state.shim.clone().filter(|_| state.is_ready());
            let shim = shim.ok_or_else(|| failed(START)("the pod's sandbox is not ready"))?;
            (start_request(&pod, &state.record, &entry.record), shim)
        };
        let reply = shim.call(Request::Start(request)).await;
        let uid = pod.state().record.uid.clone();
        let result = match reply {
            Ok(Reply::Started { pid }) => {
                pod.update(|state| {
                    // Its exit event may have come before this reply.
                    let entry = state.containers.get_mut(id);
                    if let Some(entry) = entry.filter(|m| m.status.phase == Phase::Created) {
                        entry.status.phase = Phase::Running;
                        entry.status.pid = pid;
                        entry.status.started_at = now();
                    }
                });
                Ok(())
            }
            Ok(_) => Err(failed(START)(ShimError::UnexpectedReply)),
            Err(error) => {
                let reason = error.to_string();
                pod.update(|state| {
                    let entry = state.containers.get_mut(id);
                    if let Some(entry) = entry.filter(|m| m.status.phase == Phase::Created) {
                        entry.status.phase = Phase::Exited;
                        entry.status.started_at = now();
                        entry.status.finished_at = now();
                        entry.status.exit_code = START_FAILED;
                        entry.status.start_error = Some(reason.clone());
                    }
                });
                Err(failed(START)(reason))
            }
        };
        self.events.changed(&uid);
        result
    }

    /// Sends the stop signal, waits for `grace`, then sends SIGKILL.
    pub(crate) async fn stop(&self, id: &str, grace: Duration) -> Result<(), Error> {
        let Ok(pod) = self.find_container(id) else {
            return Ok(());
        };
        let (stop_signal, shim) = {
            let state = pod.state();
            match state.containers.get(id).filter(|entry| entry.is_running()) {
                Some(entry) => (entry.record.stop_signal, state.shim.clone()),
                None => return Ok(()),
            }
        };
        let Some(shim) = shim else {
            return Ok(()); // Containers do not outlive their shim.
        };
        let signals = [(stop_signal, grace), (nix::libc::SIGKILL, KILL_TIMEOUT)];
        for (signal, timeout) in signals {
            if timeout.is_zero() {
                continue;
            }
            let container = id.to_owned();
            match shim.call(Request::Signal { container, signal }).await {
                Ok(_) | Err(ShimError::Refused(_) | ShimError::Disconnected) => {}
                Err(error) => return Err(failed(STOP)(error)),
            }
            if pod.wait_for_exit(id, timeout).await {
                return Ok(());
            }
        }
        Err(failed(STOP)(format!(
            "container {id} did not exit within {} s of SIGKILL",
            KILL_TIMEOUT.as_secs()
        )))
    }

    pub(crate) async fn remove(&self, id: &str) -> Result<(), Error> {
        let Ok(pod) = self.find_container(id) else {
            return Ok(());
        };
        self.stop(id, Duration::ZERO).await?;
        let (directory, store, own) =
            (pod.directory.container(id), self.store.clone(), id.to_owned());
        let state = pod.directory.path().join("state").join(id);
        let cgroup = pod.state().containers.get(id).map(|entry| entry.record.cgroup.clone());
        blocking(REMOVE, move || {
            if let Some(cgroup) = cgroup {
                cgroup::remove(&cgroup).map_err(failed(REMOVE))?;
            }
            remove_files(&directory, &store, &own)?;
            let _ = std::fs::remove_dir_all(state); // Part of the sandbox, and removed with it.
            Ok(())
        })
        .await?;
        pod.update(|state| state.containers.remove(id));
        Ok(())
    }

    pub(crate) async fn find_image(&self, name: &str) -> Result<Option<ImageRecord>, Error> {
        let (store, image) = (self.store.clone(), name.to_owned());
        blocking("look up image", move || match store.find_for_pod(&image) {
            Err(crate::image::Error::Reference(error)) => {
                Err(Error::InvalidImageName { image, reason: error.to_string() })
            }
            other => other.map_err(failed("look up image")),
        })
        .await
    }
}

/// Removes a container's files and its hold on the image. Idempotent.
pub(super) fn remove_files(
    directory: &ContainerDirectory,
    store: &Store,
    id: &str,
) -> Result<(), Error> {
    super::sandbox::remove_tree(directory.path())?;
    store.release(id).map_err(failed(REMOVE))
}

fn oldest_shim(config: &ContainerConfig) -> u32 {
    if !config.hooks.is_empty() {
        return HOOKING_SHIM;
    }
    let is_plain = |mount: &Mount| {
        mount.propagation == Propagation::None && mount.container_path != Path::new("/dev")
    };
    match config.devices.is_empty() && config.mounts.iter().all(is_plain) {
        true => CONFINING_SHIM,
        false => STAGING_SHIM,
    }
}

fn pid_target(pod: &Pod, name: &str) -> Result<Option<i32>, Error> {
    let state = pod.state();
    match state.containers.values().find(|entry| entry.is_running() && entry.record.name == name) {
        None if !name.is_empty() => {
            Err(failed(CREATE)(format!("target container {name} is not running")))
        }
        target => Ok(target.map(|entry| entry.status.pid)),
    }
}

fn start_request(pod: &Pod, sandbox: &SandboxRecord, record: &ContainerRecord) -> StartContainer {
    StartContainer {
        container: record.id.clone(),
        bundle: pod.directory.container(&record.id).path().to_owned(),
        log_path: record.log_path.clone(),
        log_limits: record.log_limits,
        tty: record.tty,
        stdin: record.stdin,
        oom_score_adj: record.oom_score_adj,
        cgroup: record.cgroup.clone(),
        shares_pids: sandbox.shares_pids || sandbox.host_pid || record.pid_target.is_some(),
    }
}

/// Reads what [`Creation`] and the shim have written.
pub(crate) fn load_container(directory: &ContainerDirectory) -> Option<PodContainer> {
    let record = directory.load()?;
    let status = directory
        .status()
        .unwrap_or_else(|| Status { container: record.id.clone(), ..Status::default() });
    Some(PodContainer { record, status, lost: false })
}
