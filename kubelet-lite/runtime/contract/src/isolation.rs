//! Means of isolation that all runtimes describe alike.

use serde::{Deserialize, Serialize};

/// Paths that reveal or change the host's state, as in kubelet's default.
pub const MASKED_PATHS: [&str; 12] = [
    "/proc/asound",
    "/proc/acpi",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/sys/devices/virtual/powercap",
    "/sys/firmware",
];
pub const READONLY_PATHS: [&str; 5] =
    ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

/// Optional features. A runtime ignores fields that it does not know, so they are checked first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Features {
    pub user_namespaces: bool,
    pub recursive_readonly: bool,
    pub strict_groups: bool,
    pub mount_options: bool,
    /// True if the runtime mounts image volumes itself, and takes no copy from the kubelet.
    pub image_mounts: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AppArmorProfile {
    Unconfined,
    RuntimeDefault,
    /// Name of a profile that is loaded on the node.
    Localhost(String),
}

/// The host's user and group ids that stand for those from 0 in a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdRange {
    pub first: u32,
}

impl IdRange {
    pub const LENGTH: u32 = 1 << 16;
}
