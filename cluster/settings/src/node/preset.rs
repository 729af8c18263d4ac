//! The flag `--hardened`, and its settings for a node. A flag that is given keeps its value.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use clap::ArgAction;

use super::runtime::RuntimeOptions;
use crate::declaration::Declared;

/// Above the threads of large Java programs, and an eighth of the kernel's least default `pid_max`.
const POD_PIDS: i64 = 4096;
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, Declared)]
pub struct Preset {
    /// Turn on the settings of the CIS Kubernetes Benchmark; a flag that is given keeps its value
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_value_t = false, default_missing_value = "true", action = ArgAction::Set)]
    #[setting(scope = EachNode, topic = Admission, common(Server, Agent))]
    #[setting(protects_unless("false"))]
    pub hardened: bool,
}

/// Fills in the flags that are not given, and returns the settings that are on.
pub fn harden(options: &mut RuntimeOptions) -> Vec<String> {
    let pids = *options.hardening.pod_max_pids.get_or_insert(POD_PIDS);
    let idle = *options.hardening.streaming_connection_idle_timeout.get_or_insert(IDLE_TIMEOUT);
    let settings = [
        (pids > 0).then(|| format!("{pids} processes in a pod")),
        (!idle.is_zero()).then(|| format!("idle streams end after {} s", idle.as_secs())),
        options.seccomp_default.get_or_insert(true).then(|| "seccomp by default".to_owned()),
    ];
    settings.into_iter().flatten().collect()
}

/// Closes the data directory to other users, should somebody have opened it since the first start.
pub fn close(data_dir: &Path) -> anyhow::Result<()> {
    std::fs::set_permissions(data_dir, PermissionsExt::from_mode(0o700))
        .with_context(|| format!("--hardened: cannot give {} the mode 0700", data_dir.display()))
}

/// The line that a start prints.
pub fn summary(settings: &[String]) -> String {
    format!("hardened: {}, data directory 0700", settings.join(", "))
}
