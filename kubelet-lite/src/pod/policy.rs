//! A node's settings for all of its containers.

use std::time::Duration;

use client::EventRate;

use super::credentials::NodeCredentials;
use super::image_gc::ImageGc;
use super::qos;
use super::types::{Container, Pod};
use crate::runtime::Resources;
use crate::runtime::host::rotation::LogLimits;

#[derive(Clone, Debug, Default)]
pub struct Policy {
    pub images: ImageGc,
    pub credentials: NodeCredentials,
    /// Swap space that pods may share: the machine's with `LimitedSwap`, else none.
    pub swap_bytes: u64,
    /// True if containers without a seccomp profile get `RuntimeDefault`.
    pub seccomp_default: bool,
    /// Most processes and threads in one pod.
    pub pod_pids_limit: Option<u64>,
    /// Sysctls that pods may set beyond the safe ones.
    pub unsafe_sysctls: Vec<super::sysctl::Pattern>,
    /// Time without traffic after which exec, attach and port forwarding end.
    pub stream_idle_timeout: Option<Duration>,
    pub event_rate: Option<EventRate>,
    pub log_limits: LogLimits,
    /// True if the kubelet's server takes only client certificates.
    pub refuses_tokens: bool,
    /// The directory that `/logs/` serves.
    pub system_logs: Option<std::path::PathBuf>,
}

impl Policy {
    /// cgroup settings of a container on a machine with `memory` bytes.
    pub fn resources(&self, pod: &Pod, container: &Container, memory: i64) -> Resources {
        let resources = qos::container_resources(pod, container, memory);
        let request = qos::listed(&container.resources.requests, "memory");
        let class = pod.spec.priority_class_name.as_deref().unwrap_or_default();
        let swaps = qos::class(pod) == "Burstable"
            && !(pod.is_static || class.starts_with("system-"))
            && resources.memory_limit_bytes != Some(request);
        // Its part of the swap space is its part of the memory.
        let part = i128::from(request.min(memory)) * i128::from(self.swap_bytes);
        let part = i64::try_from(part / i128::from(memory.max(1))).unwrap_or(0);
        Resources { swap_bytes: Some(if swaps { part } else { 0 }), ..resources }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_ordinary_burstable_containers_swap() {
        let some = json!({"memory": "250"});
        for (swap_bytes, class, resources, expected) in [
            (400, "", json!({"requests": some}), 100),
            (0, "", json!({"requests": some}), 0),
            (400, "system-node-critical", json!({"requests": some}), 0),
            (400, "", json!({"requests": some, "limits": some}), 0),
            (400, "", json!({}), 0),
        ] {
            let spec =
                json!({"priorityClassName": class, "containers": [{"resources": resources}]});
            let pod: Pod = serde_json::from_value(json!({"spec": spec})).expect("a pod");
            let policy = Policy { swap_bytes, ..Policy::default() };
            let found = policy.resources(&pod, &pod.spec.containers[0], 1000);
            assert_eq!(found.swap_bytes, Some(expected), "{spec}");
        }
    }
}
