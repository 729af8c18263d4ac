//! Creating, starting, stopping and removing containers.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::capability::{self, Capabilities};
use super::client::ShimError;
use super::device;
use super::directory::{ContainerDirectory, ContainerRecord, SandboxDirectory, SandboxRecord};
use super::host_namespaces::HostNamespaces;
use super::pod::{Pod, PodContainer};
use super::protocol::{CONFINING_SHIM, Phase, Reply, Request, StartContainer, Status};
use super::rootfs::{self, MountError};
use super::rootless::Rootless;
use super::spec::{ContainerSpec, PodNamespaces, command_line, environment};
use super::state::{Containers, blocking, failed, now, random_id};
use super::user::{Accounts, UserRequest};
use super::{cgroup, seccomp, signal, volume};
use crate::image::{ImageConfig, ImageRecord, Store};
use crate::runtime::{ContainerConfig, Error, Mount};

const CREATE: &str = "create container";
const START: &str = "start container";
const STOP: &str = "stop container";
const REMOVE: &str = "remove container";
/// Time for a container to exit after SIGKILL. One that takes longer hangs in the kernel.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);
/// Exit code of a container that could not be started.
const START_FAILED: i32 = 128;

/// Everything that creating a container needs, for a blocking thread.
struct Creation {
    store: Store,
    image: ImageRecord,
    config: ContainerConfig,
    pod: SandboxRecord,
    pause: i32,
    available: Capabilities,
    rootless: Option<Rootless>,
    directory: ContainerDirectory,
    sandbox: SandboxDirectory,
    record: ContainerRecord,
}

impl Containers {
    pub(crate) async fn create(
        &self,
        sandbox_id: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        let pod = self.find_pod(sandbox_id)?;
        if pod.state().record.shim_version < CONFINING_SHIM {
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
                tty: config.tty,
                stdin: config.stdin,
                pid_target: pid_target(&pod, &config.pid_target)?,
                stdin_once: config.stdin_once,
                oom_score_adj: config.resources.oom_score_adj,
                stop_signal: nix::libc::SIGTERM,
                cgroup: format!("{}/{}", pod_record.cgroup, &id[..16]),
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
        blocking("look up image", move || match store.find(&image) {
            Err(crate::image::Error::Reference(error)) => {
                Err(Error::InvalidImageName { image, reason: error.to_string() })
            }
            other => other.map_err(failed("look up image")),
        })
        .await
    }
}

/// Removes a container's files and its hold on the image. Idempotent.
fn remove_files(directory: &ContainerDirectory, store: &Store, id: &str) -> Result<(), Error> {
    super::sandbox::remove_tree(directory.path())?;
    store.release(id).map_err(failed(REMOVE))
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
        tty: record.tty,
        stdin: record.stdin,
        oom_score_adj: record.oom_score_adj,
        cgroup: record.cgroup.clone(),
        shares_pids: sandbox.shares_pids || sandbox.host_pid || record.pid_target.is_some(),
    }
}

impl Creation {
    /// Leaves nothing behind when it fails.
    fn run(mut self) -> Result<ContainerRecord, Error> {
        match self.create() {
            Ok(()) => Ok(self.record),
            Err(error) => {
                let _ = remove_files(&self.directory, &self.store, &self.record.id);
                Err(error)
            }
        }
    }

    fn create(&mut self) -> Result<(), Error> {
        let image_config = self.store.config(&self.image).map_err(failed(CREATE))?;
        self.record.stop_signal = stop_signal(&self.config.stop_signal, &image_config.stop_signal);
        std::fs::create_dir_all(self.directory.path()).map_err(failed(CREATE))?;
        self.directory.save(&self.record).map_err(failed(CREATE))?;
        let layers = self.store.acquire(&self.image, &self.record.id).map_err(failed(CREATE))?;
        self.mount_rootfs(&layers)?;
        let spec = self.spec(&image_config)?;
        self.directory.save_config(&spec).map_err(failed(CREATE))
    }

    fn mount_rootfs(&self, layers: &[PathBuf]) -> Result<(), Error> {
        match rootfs::mount_overlay(&self.directory, layers) {
            Ok(()) => Ok(()),
            Err(MountError::OverlayRefused(errno)) => {
                tracing::warn!(%errno, "no overlayfs: the image is copied for each container");
                let target = self.directory.rootfs();
                self.store.copy_tree(&self.image, &target).map_err(failed(CREATE))
            }
            Err(error) => Err(failed(CREATE)(error)),
        }
    }

    fn spec(&self, image: &ImageConfig) -> Result<serde_json::Value, Error> {
        let (config, security) = (&self.config, &self.config.security);
        let rootfs = self.directory.rootfs();
        let request = UserRequest {
            image_user: &image.user,
            run_as_user: security.run_as_user,
            run_as_group: security.run_as_group,
            supplemental_groups: &security.supplemental_groups,
            strict_groups: security.strict_groups,
        };
        let mut identity = Accounts::read(&rootfs).resolve(&request).map_err(failed(CREATE))?;
        if security.run_as_non_root && identity.uid == 0 {
            return Err(failed(CREATE)("container has runAsNonRoot and image will run as root"));
        }
        if let Some(rootless) = &self.rootless {
            rootless
                .confine(&mut identity, &security.supplemental_groups)
                .map_err(failed(CREATE))?;
        }
        let args = command_line(&image.entrypoint, &image.cmd, &config.command, &config.args);
        if args.is_empty() {
            return Err(failed(CREATE)("no command specified"));
        }
        let capabilities = capability::granted(
            security.privileged,
            &security.add_capabilities,
            &security.drop_capabilities,
            &self.available,
        )
        .map_err(failed(CREATE))?;
        if !security.privileged {
            let filter = seccomp::filter(&security.seccomp, &capabilities);
            if let Some(filter) = filter.map_err(failed(CREATE))? {
                self.directory.save_seccomp(&filter).map_err(failed(CREATE))?;
            }
        }
        let volumes = volume::mounts(&rootfs, image.volumes.keys(), &config.mounts)
            .map_err(|error| failed(CREATE)(format!("volumes of the image: {error}")))?;
        let mounts: Vec<Mount> = config.mounts.iter().cloned().chain(volumes).collect();
        let cwd = [config.working_dir.as_str(), image.working_dir.as_str(), "/"];
        let cwd = cwd.into_iter().find(|cwd| !cwd.is_empty()).unwrap_or("/");
        rootfs::create_directory(&rootfs, Path::new(cwd))
            .map_err(|error| failed(CREATE)(format!("working directory {cwd:?}: {error}")))?;
        let (shm, resolv_conf) = (self.sandbox.shm(), self.sandbox.resolv_conf());
        let hostname = self.sandbox.hostname();
        let devices = match security.privileged {
            true => device::of_host(),
            false => vec![],
        };
        let spec = ContainerSpec {
            rootfs: &rootfs,
            readonly_rootfs: security.readonly_rootfs,
            env: environment(
                &image.env,
                &self.pod.hostname,
                &identity.home,
                config.tty,
                &config.env,
            ),
            args,
            cwd,
            identity: &identity,
            capabilities: &capabilities,
            privileged: security.privileged,
            no_new_privs: security.no_new_privs,
            namespaces: PodNamespaces {
                pause: self.pause,
                host_network: self.pod.network.is_none(),
                host_ipc: self.pod.host_ipc,
                host_pid: self.pod.host_pid,
                shares_pids: self.pod.shares_pids,
                pid_target: self.record.pid_target,
            },
            shm: match self.pod.host_ipc {
                true => Path::new("/dev/shm"),
                false => &shm,
            },
            etc: &[("/etc/resolv.conf", &resolv_conf), ("/etc/hostname", &hostname)],
            mounts: &mounts,
            resources: &config.resources,
            cgroup: &self.record.cgroup,
            unified: cgroup::is_unified(),
            hierarchies: &cgroup::hierarchy_names(),
            counts_swap: cgroup::counts_swap(&self.pod.cgroup),
            devices: &devices,
        };
        let mut config = spec.to_json();
        if let Some(rootless) = &self.rootless {
            rootless.adapt(&mut config, HostNamespaces::of(&self.pod));
        }
        Ok(config)
    }
}

/// The pod's stop signal, else the image's. One that is unknown must not keep the image from running.
fn stop_signal(of_pod: &str, of_image: &str) -> i32 {
    let requested = [of_pod, of_image].into_iter().find(|signal| !signal.is_empty());
    let number = requested.and_then(signal::number);
    if let (Some(signal), None) = (requested, number) {
        tracing::warn!(signal, "unknown stop signal: the container is stopped with SIGTERM");
    }
    number.unwrap_or(nix::libc::SIGTERM)
}

/// Reads what [`Creation`] and the shim have written.
pub(crate) fn load_container(directory: &ContainerDirectory) -> Option<PodContainer> {
    let record = directory.load()?;
    let status = directory
        .status()
        .unwrap_or_else(|| Status { container: record.id.clone(), ..Status::default() });
    Some(PodContainer { record, status, lost: false })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pods_stop_signal_comes_first_and_an_unknown_one_is_sigterm() {
        for (of_pod, of_image, expected) in [
            ("", "", 15),
            ("", "SIGRTMIN+3", 37),
            ("SIGUSR1", "SIGQUIT", 10),
            ("", "SIGNOTHING", 15),
        ] {
            assert_eq!(stop_signal(of_pod, of_image), expected, "{of_pod:?} {of_image:?}");
        }
    }
}
