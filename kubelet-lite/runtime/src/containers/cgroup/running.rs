//! Groups with processes in them: their usage, and changes of their limits.

use std::path::PathBuf;
use std::{fs, io};

use super::{is_unified, join, root, unified};
use crate::metrics::{CGROUP_UPDATE, Timer};
use runtime_contract::{Resources, Usage};

/// An interface file, whose name begins with its controller.
pub(super) fn file(group: &str, name: &str) -> PathBuf {
    let hierarchy = name.split('.').next().filter(|_| !is_unified()).unwrap_or_default();
    join(&root().join(hierarchy), group).join(name)
}

/// The number after `key` in a file; with an empty key, the file's only number.
pub(super) fn number(group: &str, name: &str, key: &str) -> Option<u64> {
    let text = fs::read_to_string(file(group, name)).ok()?;
    text.lines().find_map(|line| line.strip_prefix(key)?.trim().parse().ok())
}

pub(crate) fn usage(group: &str) -> Option<Usage> {
    let read = |name, key| number(group, name, key);
    let (cpu_nanos, memory_bytes, inactive) = match is_unified() {
        true => {
            (read("cpu.stat", "usage_usec")? * 1000, read("memory.current", "")?, "inactive_file")
        }
        false => {
            (read("cpuacct.usage", "")?, read("memory.usage_in_bytes", "")?, "total_inactive_file")
        }
    };
    let working_set_bytes = memory_bytes.saturating_sub(read("memory.stat", inactive)?);
    let rss_bytes = read("memory.stat", if is_unified() { "anon" } else { "total_rss" });
    Some(Usage { cpu_nanos, nano_cores: None, memory_bytes, working_set_bytes, rss_bytes })
}

/// Sets the limits of a pod's group and its children. Changes nothing if a process would be killed for it.
pub(crate) fn resize(
    pod: &str,
    resources: &Resources,
    children: &[(String, &Resources)],
) -> io::Result<()> {
    let _timer = Timer::start(&CGROUP_UPDATE);
    let children = children.iter().map(|(group, resources)| (group.as_str(), *resources));
    let mut groups = children.chain([(pod, resources)]);
    groups.clone().try_for_each(|(group, resources)| check_usage(group, resources))?;
    // A parent grows before its children, and shrinks after them.
    let _ = set(pod, resources);
    groups.try_for_each(|(group, resources)| set(group, resources))
}

/// Refuses a memory limit for which a process would be killed.
pub(crate) fn check_usage(group: &str, resources: &Resources) -> io::Result<()> {
    check_memory_limit(resources, usage(group))
}

/// The same for a usage that a runtime has measured.
pub(crate) fn check_memory_limit(resources: &Resources, usage: Option<Usage>) -> io::Result<()> {
    let used = usage.map_or(0, |usage| usage.working_set_bytes);
    match resources.memory_limit_bytes.filter(|limit| limit.unsigned_abs() < used) {
        Some(limit) => Err(io::Error::other(format!("memory limit ({limit}) below current usage"))),
        None => Ok(()),
    }
}

fn set(group: &str, resources: &Resources) -> io::Result<()> {
    let write = |name: &str, value: &str| match file(group, name) {
        path if path.exists() => {
            fs::write(path, value).map_err(|error| io::Error::other(format!("{name}: {error}")))
        }
        _ => Ok(()), // A controller that the host lacks, or a container that never started.
    };
    if is_unified() {
        resources
            .swap_bytes
            .map_or(Ok(()), |bytes| write("memory.swap.max", &bytes.to_string()))?;
        return unified::limits(resources).iter().try_for_each(|(name, value)| write(name, value));
    }
    let memory = resources.memory_limit_bytes.unwrap_or(-1).to_string();
    // The limit with swap may never be below the one without.
    let _ = write("memory.memsw.limit_in_bytes", &memory);
    write("memory.limit_in_bytes", &memory)?;
    write("memory.memsw.limit_in_bytes", &memory)?;
    resources.cpu_shares.map_or(Ok(()), |shares| write("cpu.shares", &shares.to_string()))?;
    write("cpu.cfs_quota_us", &resources.cpu_quota.unwrap_or(-1).to_string())
}
