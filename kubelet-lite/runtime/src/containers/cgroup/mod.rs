//! Control groups: creation with limits, and removal with all processes in them.
//!
//! A machine has one hierarchy per controller (v1, or v1 beside an empty v2) or one for all (v2).
//! libcontainer creates and limits the containers' own groups. Their parents are managed here with
//! plain files: [`remove`] must work on what a crash has left, without any saved state.

pub(crate) mod all_pods;
pub mod delegation;
pub(crate) mod huge_pages;
mod member;
pub mod nest;
mod running;
pub(crate) mod scope;
mod statistics;
mod unified;
mod view;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base::order::Order;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

pub(crate) use member::join_process;
pub(crate) use running::{check_memory_limit, check_usage, resize, usage};
use runtime_contract::{Resources, SandboxConfig};
pub(crate) use statistics::{interfaces_in, interfaces_of, statistics};
pub(crate) use unified::weight;

use crate::containers::Unsupported;
use crate::metrics::{CGROUP_CREATE, CGROUP_DESTROY, Timer};
pub(crate) use view::bind_hierarchies;

/// Attempts to remove a group: two seconds in all. A process exits within milliseconds of SIGKILL, or
/// hangs in the kernel.
const REMOVE_ATTEMPTS: u32 = 500;
const REMOVE_PAUSE: Duration = Duration::from_millis(4);
pub(crate) const DEFAULT_PERIOD: u64 = 100_000;
/// The kernel's `PID_MAX_LIMIT`; a cgroup refuses a greater limit.
pub const MAX_PIDS: i64 = 1 << 22;

/// Mount point of the hierarchies.
pub(crate) fn root() -> &'static Path {
    Path::new("/sys/fs/cgroup")
}

/// The root of every mounted hierarchy.
fn hierarchies() -> Vec<PathBuf> {
    // `cpu` may be a link to `cpu,cpuacct`: the same hierarchy, to be worked on once.
    if is_unified() { vec![root().to_owned()] } else { groups(root()) }
}

/// Names of v1's hierarchies, including links among them; empty on v2.
pub(crate) fn hierarchy_names() -> Vec<String> {
    if is_unified() {
        return vec![];
    }
    entries(root()).into_iter().filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

/// True on v2 with its single hierarchy.
pub(crate) fn is_unified() -> bool {
    root().join("cgroup.controllers").exists()
}

/// True if the memory limits of a group can include swap.
pub(crate) fn counts_swap(path: &str) -> bool {
    match is_unified() {
        true => directory(Path::new(path)).join("memory.swap.max").exists(),
        false => root().join("memory/memory.memsw.limit_in_bytes").exists(),
    }
}

/// Directory of a group on v2.
pub(crate) fn directory(path: &Path) -> PathBuf {
    root().join(path.strip_prefix("/").unwrap_or(path))
}

/// Fails with a reason if this process cannot create cgroups, or not limit them.
pub(crate) fn check() -> Result<(), Unsupported> {
    if is_unified() {
        unified::check(root())?;
    }
    check_writable().map_err(Unsupported::Cgroups)
}

/// The same for a node without root, which may lack the controller `cpu`: true if it has it.
pub(crate) fn check_delegated() -> Result<bool, String> {
    match unified::lacking(root()).map_err(|error| error.to_string())?.as_slice() {
        [] => check_writable().map(|()| unified::has_cpu(root())),
        missing => Err(format!("the cgroup lacks the controllers {}", missing.join(", "))),
    }
}

pub(crate) fn check_writable() -> Result<(), String> {
    let hierarchies = hierarchies();
    let Some(first) = hierarchies.first() else {
        return Err(format!("no cgroup hierarchy is mounted at {}", root().display()));
    };
    let probe = first.join(format!("coracle-probe-{:016x}", rand::random::<u64>()));
    let made = fs::create_dir(&probe).map_err(|error| format!("cgroups: {error}"));
    let _ = fs::remove_dir(&probe);
    made
}

/// The limits of a new pod's group.
pub(crate) fn pod_limits(sandbox: &SandboxConfig) -> Resources {
    let pids_limit =
        sandbox.pids_limit.map(|limit| i64::try_from(limit).unwrap_or(MAX_PIDS).min(MAX_PIDS));
    Resources { pids_limit, ..sandbox.resources.clone() }
}

/// The limit of processes. As in the kubelet's setting, a number below one is none.
pub(crate) fn process_limit(resources: &Resources) -> Option<i64> {
    resources.pids_limit.filter(|limit| *limit > 0)
}

/// Fails if there is a limit of processes, which cannot be set for this `reason`. It guards the node, so
/// no pod runs without it.
pub(crate) fn refuse_process_limit(resources: &Resources, reason: &str) -> io::Result<()> {
    process_limit(resources).map_or(Ok(()), |limit| {
        Err(io::Error::other(format!(
            "the limit of {limit} processes cannot be enforced, because {reason}: fix that, or \
             start the node with --pod-max-pids=-1"
        )))
    })
}

/// Creates a pod's group with its limits. Limits of memory and processor time are skipped where v1 lacks
/// their controller.
pub(crate) fn create(path: &str, resources: &Resources) -> io::Result<()> {
    let _timer = Timer::start(&CGROUP_CREATE);
    match is_unified() {
        true => unified::create(root(), path, resources)?,
        false => create_on_v1(path, resources)?,
    }
    huge_pages::limit(path, resources)
}

/// False if v1 lacks the controller.
fn limits_processes() -> bool {
    is_unified() || root().join("pids").exists()
}

/// True if a group of v2 has a process, or one below it has.
fn is_populated(group: &Path) -> bool {
    fs::read_to_string(group.join("cgroup.events")).is_ok_and(|text| text.contains("populated 1"))
}

fn create_on_v1(path: &str, resources: &Resources) -> io::Result<()> {
    if !limits_processes() {
        refuse_process_limit(resources, "the cgroup controller pids is not mounted")?;
    }
    create_directories(path)?;
    let write = |controller: &str, file: &str, value: String| {
        let group = join(&root().join(controller), path);
        match group.exists() {
            true => fs::write(group.join(file), value)
                .map_err(|error| unified::named(&group.join(file), &error)),
            false => Ok(()),
        }
    };
    if let Some(limit) = resources.memory_limit_bytes {
        write("memory", "memory.limit_in_bytes", limit.to_string())?;
    }
    if let Some(shares) = resources.cpu_shares {
        write("cpu", "cpu.shares", shares.to_string())?;
    }
    if let Some(quota) = resources.cpu_quota {
        let period = resources.cpu_period.unwrap_or(DEFAULT_PERIOD);
        write("cpu", "cpu.cfs_period_us", period.to_string())?;
        write("cpu", "cpu.cfs_quota_us", quota.to_string())?;
    }
    if let Some(limit) = process_limit(resources) {
        write("pids", "pids.max", limit.to_string())?;
    }
    Ok(())
}

/// Creates a group in the hierarchies of v1.
fn create_directories(path: &str) -> io::Result<()> {
    for hierarchy in hierarchies() {
        let group = join(&hierarchy, path);
        // `cpuset` groups need their processors set at each level, which libcontainer does.
        if hierarchy.ends_with("cpuset") || hierarchy.ends_with("unified") {
            continue;
        }
        fs::create_dir_all(&group).map_err(|error| unified::named(&group, &error))?;
    }
    Ok(())
}

/// Sends SIGKILL to every process in a group and below it.
pub(crate) fn kill_all(path: &str) {
    for pid in processes(path) {
        let _ = kill(pid, Signal::SIGKILL);
    }
    // On v1, a process that a killed node has left paused would never end.
    if !is_unified()
        && let Some(file) = freezer(path)
    {
        let _ = fs::write(file, "THAWED");
    }
}

/// The file that pauses a group, if it has one.
pub(crate) fn freezer(path: &str) -> Option<PathBuf> {
    let name = if is_unified() { "cgroup.freeze" } else { "freezer.state" };
    Some(running::file(path, name)).filter(|file| file.exists())
}

/// Processes in a group and below it, in any hierarchy.
pub(crate) fn processes(path: &str) -> Vec<Pid> {
    let mut pids = vec![];
    for hierarchy in hierarchies() {
        collect(&join(&hierarchy, path), &mut pids);
    }
    pids.order_by_key(|pid| pid.as_raw());
    pids.dedup();
    pids
}

fn collect(group: &Path, pids: &mut Vec<Pid>) {
    let Ok(text) = fs::read_to_string(group.join("cgroup.procs")) else {
        return;
    };
    let parsed = text.lines().filter_map(|line| line.parse().ok());
    // 0 stands for a process of a PID namespace that is not ours to see.
    pids.extend(parsed.filter(|pid| *pid > 0).map(Pid::from_raw));
    for child in groups(group) {
        collect(&child, pids);
    }
}

/// Kills what runs in a group and below it and removes it. Idempotent. Blocks until the processes
/// are gone, up to two seconds.
pub(crate) fn remove(path: &str) -> io::Result<()> {
    let _timer = Timer::start(&CGROUP_DESTROY);
    let mut attempts = 0;
    loop {
        let mut busy = None;
        for hierarchy in hierarchies() {
            if let Err(error) = remove_tree(&join(&hierarchy, path)) {
                busy = Some(error);
            }
        }
        let Some(error) = busy else {
            return Ok(());
        };
        attempts += 1;
        if attempts == REMOVE_ATTEMPTS {
            return Err(error);
        }
        kill_all(path);
        std::thread::sleep(REMOVE_PAUSE);
    }
}

/// Removes a group that has neither processes nor children, and leaves any other.
pub(crate) fn remove_if_empty(path: &str) {
    for hierarchy in hierarchies() {
        let _ = fs::remove_dir(join(&hierarchy, path));
    }
}

fn remove_tree(group: &Path) -> io::Result<()> {
    for child in groups(group) {
        remove_tree(&child)?;
    }
    match fs::remove_dir(group) {
        // A read-only mount refuses before it looks.
        Err(error) if error.kind() != io::ErrorKind::NotFound && group.exists() => Err(error),
        _ => Ok(()),
    }
}

/// Names of the groups directly below a group, in any hierarchy.
pub(crate) fn children(path: &str) -> Vec<String> {
    let mut names: Vec<String> = hierarchies()
        .iter()
        .flat_map(|hierarchy| groups(&join(hierarchy, path)))
        .filter_map(|group| Some(group.file_name()?.to_str()?.to_owned()))
        .collect();
    names.order();
    names.dedup();
    names
}

/// The directories in a group, without links.
fn groups(group: &Path) -> Vec<PathBuf> {
    let is_directory = |entry: &fs::DirEntry| entry.file_type().is_ok_and(|kind| kind.is_dir());
    entries(group).into_iter().filter(is_directory).map(|entry| entry.path()).collect()
}

/// None if the group is missing. Other failures are logged: a clean-up goes on in the other groups.
fn entries(group: &Path) -> Vec<fs::DirEntry> {
    let listed = fs::read_dir(group).and_then(|all| all.collect::<io::Result<Vec<_>>>());
    let warn = |error: &io::Error| tracing::warn!(?group, %error, "cgroup not listed");
    base::file::optional(listed).inspect_err(warn).ok().flatten().unwrap_or_default()
}

fn join(hierarchy: &Path, path: &str) -> PathBuf {
    hierarchy.join(path.trim_start_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_limit_that_cannot_be_set_is_refused() {
        for (pids_limit, is_refused) in [(None, false), (Some(-1), false), (Some(9), true)] {
            let resources = Resources { pids_limit, ..Resources::default() };
            assert_eq!(refuse_process_limit(&resources, "so").is_err(), is_refused);
        }
    }
}
