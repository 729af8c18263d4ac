//! A pod's cgroup as a transient slice of systemd, which would overwrite limits that it has not set itself.
//!
//! Without systemd's private socket, a node logs a warning for each pod and limits only its containers. With
//! `--pod-max-pids` it then starts no pod.

use std::io;
use std::path::Path;

pub(super) use crate::containers::cgroup::scope::SOCKET;
use crate::containers::cgroup::{DEFAULT_PERIOD, weight};
use crate::metrics::{self, Timer};
use runtime_contract::Resources;
use runtime_contract::host::dbus::Argument::{self, Flag, NoUnits, Properties, Text};
use runtime_contract::host::dbus::{Connection, Variant};

const SYSTEMD: &str = "org.freedesktop.systemd1";

/// Parent of the pods' slices.
pub const PARENT: &str = "coracle.slice";

const INFINITY: u64 = u64::MAX;
const MICROS_PER_SECOND: u64 = 1_000_000;

/// Path of a sandbox's cgroup. A dash in the name of a slice would be another level.
pub fn path(uid: &str, attempt: u32) -> String {
    let uid = uid.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    format!("/{PARENT}/coracle-pod{uid}_{attempt}.slice")
}

/// The unit of a cgroup, if it is a slice.
pub fn unit(path: &str) -> Option<&str> {
    path.rsplit('/').next().filter(|name| name.ends_with(".slice"))
}

pub async fn start(unit: &str, limits: &Resources) -> io::Result<()> {
    let _timer = Timer::start(&metrics::CGROUP_CREATE);
    let properties = variants(limits);
    let arguments = [Text(unit), Text("replace"), Properties(&properties), NoUnits];
    match call("StartTransientUnit", &arguments).await {
        Ok(()) => Ok(()),
        // An attempt that was cut short may have left it.
        Err(error) => set_limits(unit, limits).await.map_err(|_| error),
    }
}

pub async fn set_limits(unit: &str, limits: &Resources) -> io::Result<()> {
    let _timer = Timer::start(&metrics::CGROUP_UPDATE);
    let until_reboot = Flag(true);
    call("SetUnitProperties", &[Text(unit), until_reboot, Properties(&variants(limits))]).await
}

/// Idempotent. Ends what still runs in the slice.
pub async fn stop(unit: &str) -> io::Result<()> {
    let _timer = Timer::start(&metrics::CGROUP_DESTROY);
    match call("StopUnit", &[Text(unit), Text("replace")]).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        stopped => stopped,
    }
}

async fn call(method: &str, arguments: &[Argument<'_>]) -> io::Result<()> {
    let connection = Connection::open(Path::new(SOCKET), None).await;
    let mut connection =
        connection.map_err(|error| io::Error::other(format!("{SOCKET}: {error}")))?;
    connection.call(SYSTEMD, &format!("{SYSTEMD}.Manager.{method}"), arguments).await.map(drop)
}

fn variants(limits: &Resources) -> Vec<(&'static str, Variant<'static>)> {
    properties(limits).into_iter().map(|(name, value)| (name, Variant::Number(value))).collect()
}

/// By the names of cgroup v2, which systemd translates on v1.
fn properties(limits: &Resources) -> Vec<(&'static str, u64)> {
    let positive = |limit: Option<i64>| u64::try_from(limit?).ok().filter(|limit| *limit > 0);
    let period = limits.cpu_period.filter(|period| *period > 0).unwrap_or(DEFAULT_PERIOD);
    // Whole percents: systemd keeps no more over a reload, and a parent must not get less than its children.
    let per_second = |quota: u64| {
        quota.saturating_mul(100).div_ceil(period).saturating_mul(MICROS_PER_SECOND / 100)
    };
    let mut properties = vec![
        ("MemoryMax", positive(limits.memory_limit_bytes).unwrap_or(INFINITY)),
        ("CPUQuotaPerSecUSec", positive(limits.cpu_quota).map_or(INFINITY, per_second)),
    ];
    properties.extend(limits.cpu_shares.map(|shares| ("CPUWeight", weight(shares))));
    properties.extend(positive(limits.pids_limit).map(|limit| ("TasksMax", limit)));
    properties
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_is_one_level_below_the_parent() {
        let path = path("1-a/..", 2);
        assert_eq!(path, "/coracle.slice/coracle-pod1_a____2.slice");
        assert_eq!(unit(&path), Some("coracle-pod1_a____2.slice"));
        assert_eq!(unit("/coracle-tag/pod1-0"), None);
    }

    #[test]
    fn a_quota_is_rounded_up_and_a_missing_limit_is_lifted() {
        let limits =
            Resources { cpu_quota: Some(12_500), cpu_shares: Some(1024), ..Resources::default() };
        let expected =
            [("MemoryMax", INFINITY), ("CPUQuotaPerSecUSec", 130_000), ("CPUWeight", 100)];
        assert_eq!(properties(&limits), expected);
    }
}
