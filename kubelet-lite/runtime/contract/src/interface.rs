//! The `Runtime` trait and its plain types. Times are nanoseconds since the epoch, as in CRI.

use std::any::Any;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::host::processes::PodProcesses;
use crate::host::rotation::LogLimits;
use crate::{
    AppArmorProfile, Connection, Device, Dial, Features, Hook, HostPort, IdRange, Mount, Process,
    RuntimeKind, Stdio,
};

/// Configuration of a pod sandbox.
#[derive(Clone, Debug, Default)]
pub struct SandboxConfig {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    /// Counts sandboxes of one pod, from 0.
    pub attempt: u32,
    pub hostname: String,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    pub host_network: bool,
    pub host_pid: bool,
    pub host_ipc: bool,
    /// True if the pod's containers share one PID namespace.
    pub share_process_namespace: bool,
    /// Content of resolv.conf; the host's file is used if it is empty.
    pub dns: DnsConfig,
    pub sysctls: BTreeMap<String, String>,
    /// Directory of the containers' logs, with one subdirectory each.
    pub log_directory: PathBuf,
    /// Limits of the pod's own cgroup: the sum over its containers, where every one has a limit.
    pub resources: Resources,
    /// Most processes and threads of the whole pod.
    pub pids_limit: Option<u64>,
    /// Ports of the node that are forwarded to the pod.
    pub host_ports: Vec<HostPort>,
    /// Handler of the pod's RuntimeClass; empty for the default.
    pub handler: String,
    /// True if one of its containers is.
    pub privileged: bool,
    /// True if one of its containers adds the capability NET_ADMIN.
    pub administers_network: bool,
    /// Host ids of the pod's user namespace, if it has one.
    pub users: Option<IdRange>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsConfig {
    pub nameservers: Vec<String>,
    pub searches: Vec<String>,
    pub options: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SandboxState {
    Ready,
    #[default]
    NotReady,
}

#[derive(Clone, Debug, Default)]
pub struct Sandbox {
    pub id: String,
    pub name: String,
    pub namespace: String,
    pub uid: String,
    pub attempt: u32,
    pub state: SandboxState,
    pub created_at: i64,
    /// Pod addresses, the primary first; empty with the host's network.
    pub ips: Vec<String>,
}

/// cgroup limits; `None` is unlimited.
#[derive(Clone, Debug, Default)]
pub struct Resources {
    pub cpu_shares: Option<u64>,
    /// Microseconds of CPU per `cpu_period`.
    pub cpu_quota: Option<i64>,
    pub cpu_period: Option<u64>,
    pub memory_limit_bytes: Option<i64>,
    /// Swap beyond the memory limit, on cgroup v2.
    pub swap_bytes: Option<i64>,
    pub pids_limit: Option<i64>,
    pub oom_score_adj: Option<i32>,
    /// Bytes by the kernel's name for the size of a page, such as `2MB`.
    pub huge_page_limits: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Default)]
pub struct Security {
    pub privileged: bool,
    pub run_as_user: Option<i64>,
    pub run_as_group: Option<i64>,
    pub run_as_non_root: bool,
    pub supplemental_groups: Vec<i64>,
    /// `supplementalGroupsPolicy: Strict`: groups of the image's `/etc/group` are not added.
    pub strict_groups: bool,
    pub readonly_rootfs: bool,
    pub no_new_privs: bool,
    pub add_capabilities: Vec<String>,
    pub drop_capabilities: Vec<String>,
    /// Not applied to privileged containers, as in upstream.
    pub seccomp: SeccompProfile,
    /// `None` leaves it to the runtime.
    pub app_armor: Option<AppArmorProfile>,
    /// `procMount: Unmasked`.
    pub unmasked_proc: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum SeccompProfile {
    #[default]
    Unconfined,
    /// The runtime's own profile, the same as containerd's.
    RuntimeDefault,
    /// A JSON profile in the format of OCI or Docker; an absolute path on the node.
    Localhost(PathBuf),
}

#[derive(Clone, Debug, Default)]
pub struct ContainerConfig {
    pub name: String,
    /// True for an init container, which the hollow runtime ends at once.
    pub is_init: bool,
    /// Counts starts of this container in its pod, from 0 (the restart count).
    pub attempt: u32,
    /// Image reference as in the pod's spec; the image is present already. `Container::image` returns
    /// exactly this text: a container whose image differs from its pod's is replaced.
    pub image: String,
    /// Replaces the image's entrypoint when not empty.
    pub command: Vec<String>,
    /// Replaces the image's cmd when not empty.
    pub args: Vec<String>,
    pub working_dir: String,
    pub env: Vec<(String, String)>,
    pub mounts: Vec<Mount>,
    pub devices: Vec<Device>,
    /// Qualified names of the Container Device Interface, for a runtime that applies them.
    pub cdi_devices: Vec<String>,
    /// For the runtime `containers` alone: CRI has no field for them.
    pub hooks: Vec<Hook>,
    pub annotations: BTreeMap<String, String>,
    pub labels: BTreeMap<String, String>,
    /// CRI-format log file, inside the sandbox's log directory.
    pub log_path: PathBuf,
    pub log_limits: LogLimits,
    pub tty: bool,
    /// Standard input stays open without data; otherwise it is empty.
    pub stdin: bool,
    /// Standard input ends with that of the first client that attaches.
    pub stdin_once: bool,
    /// Name of a running container whose PID namespace it joins, unless empty.
    pub pid_target: String,
    /// Replaces the image's stop signal when not empty.
    pub stop_signal: String,
    pub resources: Resources,
    pub security: Security,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ContainerState {
    Created,
    Running,
    Exited,
    #[default]
    Unknown,
}

#[derive(Clone, Debug, Default)]
pub struct Container {
    pub id: String,
    pub sandbox_id: String,
    pub pod_uid: String,
    pub name: String,
    pub attempt: u32,
    pub image: String,
    /// Digest reference of the image it runs.
    pub image_ref: String,
    pub state: ContainerState,
    pub created_at: i64,
    pub started_at: i64,
    pub finished_at: i64,
    pub exit_code: i32,
    /// Signal that killed it, 0 for none.
    pub signal: i32,
    /// `Completed`, `Error`, `OOMKilled`, `ContainerCannotRun`, …; empty while it runs.
    pub reason: String,
    pub message: String,
    pub log_path: PathBuf,
}

#[derive(Clone, Debug, Default)]
pub struct Image {
    /// `sha256:…` of the image's config.
    pub id: String,
    pub tags: Vec<String>,
    pub digests: Vec<String>,
    pub size_bytes: u64,
    /// Numeric user from the image's config, if it names one.
    pub uid: Option<i64>,
    pub username: Option<String>,
    /// True if the runtime needs it, so that it is never collected.
    pub pinned: bool,
    /// True if the runtime knows that it came from an archive or a build.
    pub is_imported: bool,
    /// True if that is certain. Without it, an early release may have pulled the image and kept no account of that.
    pub is_users_own: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Processor time since the start.
    pub cpu_nanos: u64,
    /// The present rate, if the runtime knows it without a second sample.
    pub nano_cores: Option<u64>,
    pub memory_bytes: u64,
    /// Memory without the file cache that the kernel drops first.
    pub working_set_bytes: u64,
    /// Anonymous memory, if the runtime tells it.
    pub rss_bytes: Option<u64>,
}

/// The use of all pods together, in the terms of [`Runtime::bound_pods`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PodsUsage {
    /// Without the caches, which the kernel drops before it kills.
    pub memory_bytes: u64,
    /// Processes and threads.
    pub tasks: u64,
}

/// Output and exit code of a command in a container.
#[derive(Clone, Debug, Default)]
pub struct ExecOutput {
    pub exit_code: i32,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
}

/// A change in a pod. Carries no state: the receiver reads the pod anew.
#[derive(Clone, Debug)]
pub struct RuntimeEvent {
    pub pod_uid: String,
}

/// A failed runtime operation. The text is shown in the pod's status and events.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("image {image:?} is not present")]
    ImageNotFound { image: String },
    /// Becomes `ErrImagePull`, then `ImagePullBackOff`.
    #[error("failed to pull image {image:?}: {reason}")]
    ImagePull { image: String, reason: String },
    /// The same, where the registry may answer otherwise to other credentials.
    #[error("failed to pull image {image:?}: {reason}")]
    ImageAccess { image: String, reason: String },
    /// Becomes `InvalidImageName`.
    #[error("invalid image name {image:?}: {reason}")]
    InvalidImageName { image: String, reason: String },
    #[error("no such container {id}")]
    ContainerNotFound { id: String },
    #[error("no such sandbox {id}")]
    SandboxNotFound { id: String },
    /// Becomes `CreateContainerError`, `RunContainerError` or `FailedCreatePodSandBox`.
    #[error("{operation}: {reason}")]
    Failed { operation: &'static str, reason: String },
    #[error("the runtime of this node does not support {0}")]
    Unsupported(&'static str),
}

/// Credentials for a registry.
#[derive(Clone, PartialEq, Eq)]
pub struct PullAuth {
    pub username: String,
    pub password: String,
}

impl PullAuth {
    /// The user name by which Docker marks a password as an OAuth refresh token.
    pub const TOKEN_USER: &str = "<token>";
    /// The user name that marks a password as a bearer token for the registry itself: Docker's `registrytoken`.
    pub const BEARER_USER: &str = "<bearer>";
}

impl std::fmt::Debug for PullAuth {
    /// Passwords are never printed.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PullAuth").field("username", &self.username).finish_non_exhaustive()
    }
}

#[async_trait]
pub trait Runtime: Any + Send + Sync {
    /// One of `Containers`, `Cri` and `Hollow`.
    fn kind(&self) -> RuntimeKind;

    /// Name and version for `node.status.nodeInfo.containerRuntimeVersion`: `coracle://0.1.0`.
    fn version(&self) -> String;

    /// Creates and starts the sandbox: cgroup, namespaces, network, pause process.
    async fn run_pod_sandbox(&self, config: SandboxConfig) -> Result<Sandbox, Error>;

    /// Kills its processes and releases its address. Idempotent.
    async fn stop_pod_sandbox(&self, id: &str) -> Result<(), Error>;

    /// Removes it with its containers. Idempotent.
    async fn remove_pod_sandbox(&self, id: &str) -> Result<(), Error>;

    async fn list_pod_sandboxes(&self) -> Result<Vec<Sandbox>, Error>;

    async fn create_container(
        &self,
        sandbox_id: &str,
        config: ContainerConfig,
    ) -> Result<String, Error>;

    async fn start_container(&self, id: &str) -> Result<(), Error>;

    /// SIGTERM (or the image's stop signal), then SIGKILL after `timeout_seconds`. Returns once the
    /// container has ended. Idempotent.
    async fn stop_container(&self, id: &str, timeout_seconds: i64) -> Result<(), Error>;

    async fn remove_container(&self, id: &str) -> Result<(), Error>;

    /// Containers of every pod, or of one sandbox.
    async fn list_containers(&self, sandbox_id: Option<&str>) -> Result<Vec<Container>, Error>;

    /// Sandboxes and containers of one pod, by its uid. Called far more often than the lists: a
    /// runtime with many pods should not go through all of them.
    async fn pod(&self, uid: &str) -> Result<(Vec<Sandbox>, Vec<Container>), Error> {
        let mut sandboxes = self.list_pod_sandboxes().await?;
        sandboxes.retain(|sandbox| sandbox.uid == uid);
        let mut containers = Vec::new();
        for sandbox in &sandboxes {
            containers.extend(self.list_containers(Some(&sandbox.id)).await?);
        }
        Ok((sandboxes, containers))
    }

    /// Runs a command in a running container and waits for its exit, for `timeout` at most.
    async fn exec_sync(
        &self,
        id: &str,
        _command: &[String],
        _timeout: std::time::Duration,
    ) -> Result<ExecOutput, Error> {
        let reason = format!("container {id}: {} cannot exec yet", self.version());
        Err(Error::Failed { operation: "exec", reason })
    }

    /// Starts a command in a running container.
    async fn exec(
        &self,
        _id: &str,
        _command: Vec<String>,
        _stdio: Stdio,
    ) -> Result<Process, Error> {
        Err(Error::Unsupported("exec"))
    }

    /// The streams of a container's first process from now on. Its exit code is not reported.
    async fn attach(&self, _id: &str, _stdio: Stdio) -> Result<Process, Error> {
        Err(Error::Unsupported("attach"))
    }

    /// Connects to a port of `localhost` in a sandbox.
    async fn connect(&self, _sandbox_id: &str, _port: u16) -> Result<Box<dyn Connection>, Error> {
        Err(Error::Unsupported("port forwarding"))
    }

    /// The way from this process to the addresses of pods and of other hosts.
    fn dialer(&self) -> Dial {
        crate::dial_directly
    }

    /// Changes the limits of a sandbox, and of its containers by name.
    async fn resize(
        &self,
        _sandbox_id: &str,
        _pod: Resources,
        _containers: BTreeMap<String, Resources>,
    ) -> Result<(), Error> {
        Err(Error::Unsupported("resizing"))
    }

    /// `None` if the sandbox has no processes.
    async fn processes(&self, _sandbox_id: &str) -> Result<Option<PodProcesses>, Error> {
        Ok(None)
    }

    /// Limits all pods together, also those to come. After a failure the caller tries again: a limit of memory
    /// is not set while the pods use more.
    async fn bound_pods(&self, _limits: Resources) -> Result<(), Error> {
        Ok(())
    }

    /// `None` if no cgroup holds all pods. Reads a few files.
    fn pods_usage(&self) -> Option<PodsUsage> {
        None
    }

    /// `None` unless the node has a cgroup of its own, with its processes and all its pods. Reads a few files.
    fn node_cgroup_usage(&self) -> Option<Usage> {
        None
    }

    /// Usage of a sandbox or a container, if it is measured. Blocking.
    fn usage(&self, _id: &str) -> Option<Usage> {
        None
    }

    /// Further figures of a sandbox or a container, if they are measured. Blocking.
    fn statistics(&self, _id: &str) -> Option<crate::Statistics> {
        None
    }

    /// Series about the runtime's own work, in Prometheus' text format.
    fn metrics(&self) -> String {
        String::new()
    }

    /// Creates a directory with the files of an image that is present, completely or not at all.
    async fn copy_image(&self, _image: &str, _target: &Path) -> Result<(), Error> {
        Err(Error::Unsupported("image volumes"))
    }

    /// True if seccomp profiles are applied. A pod that asks for one is refused otherwise.
    fn applies_seccomp(&self) -> bool {
        false
    }

    /// Features by runtime handler; the empty name is the default one.
    fn handlers(&self) -> BTreeMap<String, Features> {
        BTreeMap::new()
    }

    fn features(&self, handler: &str) -> Features {
        self.handlers().remove(handler).unwrap_or_default()
    }

    /// `Some` if the kubelet is to offer a CRI socket for this runtime.
    fn inspector(&self) -> Option<&dyn crate::Inspector> {
        None
    }

    /// The reason for which pods cannot be started now, if there is one.
    fn fault(&self) -> Option<String> {
        None
    }

    /// A path on the file system of the images, unless that is the kubelet's.
    async fn image_directory(&self) -> Option<PathBuf> {
        None
    }

    /// True if the runtime resolves `cdi_devices` itself.
    fn applies_cdi(&self) -> bool {
        false
    }

    /// Disk space of a container's changes to its image, if it is measured.
    async fn writable_layer_bytes(&self, _id: &str) -> Option<u64> {
        None
    }

    /// Messages about settings of a new sandbox that its network may not honour.
    fn network_warnings(&self, _sandbox_id: &str) -> Vec<String> {
        Vec::new()
    }

    /// Names of the resources whose limits have no effect on containers.
    fn unenforced_limits(&self) -> &'static [&'static str] {
        &[]
    }

    /// A container's log in CRI format, if it is not in the file at `log_path`.
    fn log(&self, _container: &Container) -> Option<Bytes> {
        None
    }

    async fn image_status(&self, image: &str) -> Result<Option<Image>, Error>;

    /// A text that changes when the name comes to stand for another image. `None` if the runtime cannot tell now.
    async fn image_stamp(&self, image: &str) -> Option<String> {
        Some(self.image_status(image).await.ok()?.map(|image| image.id).unwrap_or_default())
    }

    async fn pull_image(&self, image: &str, auth: Option<PullAuth>) -> Result<Image, Error>;

    async fn list_images(&self) -> Result<Vec<Image>, Error>;

    async fn remove_image(&self, image: &str) -> Result<(), Error>;

    /// Subscribes to changes from now on.
    fn subscribe(&self) -> mpsc::Receiver<RuntimeEvent>;

    /// Removes every pod and releases the runtime's resources (mounts, interfaces, cgroups).
    async fn shutdown(&self) -> Result<(), Error>;
}
