//! Namespaces that a pod shares with the host.

use super::directory::SandboxRecord;

/// They do not belong to the pod: a sysctl in them would change the node, and without root the kernel mounts no
/// file system of theirs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HostNamespaces {
    pub network: bool,
    pub ipc: bool,
    pub pid: bool,
}

impl HostNamespaces {
    pub(crate) fn of(pod: &SandboxRecord) -> Self {
        Self { network: pod.network.is_none(), ipc: pod.host_ipc, pid: pod.host_pid }
    }
}
