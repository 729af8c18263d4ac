//! cgroup v2: controllers and limits.

use std::fs;
use std::io;
use std::path::Path;

use nix::errno::Errno;

use super::{DEFAULT_PERIOD, process_limit};
use crate::containers::Unsupported;
use runtime_contract::Resources;

/// Controllers that pods' limits need.
const CONTROLLERS: [&str; 3] = [CPU, "memory", "pids"];
/// A node without root does without this one where the user's systemd does not delegate it.
const CPU: &str = "cpu";
const CONTROLLERS_FILE: &str = "cgroup.controllers";
const SUBTREE_CONTROL: &str = "cgroup.subtree_control";
pub(super) const PROCS: &str = "cgroup.procs";
/// Takes the processes of the root cgroup, as in k3s and docker-in-docker.
pub(super) const LEAF: &str = "init";
/// Processes may fork while they are moved.
const MOVE_ATTEMPTS: u32 = 100;

/// Fails if a controller is not available at all: a limit that needs it could not be set.
pub(super) fn check(root: &Path) -> Result<(), Unsupported> {
    let file = root.join(CONTROLLERS_FILE);
    let available = fs::read_to_string(&file)
        .map_err(|error| Unsupported::Cgroups(format!("{}: {error}", file.display())))?;
    let missing = missing(&CONTROLLERS, &available);
    if missing.is_empty() { Ok(()) } else { Err(Unsupported::Controllers { file, missing }) }
}

/// The controllers without which a group is of no use.
pub(super) fn lacking(group: &Path) -> io::Result<Vec<&'static str>> {
    let file = group.join(CONTROLLERS_FILE);
    let available = fs::read_to_string(&file).map_err(|error| named(&file, &error))?;
    Ok(missing(&CONTROLLERS, &available).into_iter().filter(|name| *name != CPU).collect())
}

pub(super) fn has_cpu(group: &Path) -> bool {
    let available = fs::read_to_string(group.join(CONTROLLERS_FILE));
    available.is_ok_and(|available| missing(&[CPU], &available).is_empty())
}

/// Makes the controllers available to the children of a group.
///
/// A group other than the machine's root cannot have both processes and controlled children. In a
/// container such a group looks like the root, with the container's own processes in it: they are moved
/// to a child.
pub(super) fn enable_controllers(group: &Path) -> io::Result<()> {
    let file = group.join(SUBTREE_CONTROL);
    let mut missing = missing(&CONTROLLERS, &fs::read_to_string(&file)?);
    missing.retain(|controller| *controller != CPU || has_cpu(group));
    if missing.is_empty() {
        return Ok(());
    }
    let request: Vec<String> = missing.iter().map(|controller| format!("+{controller}")).collect();
    let request = request.join(" ");
    for _ in 0..MOVE_ATTEMPTS {
        match fs::write(&file, &request) {
            Err(error) if error.raw_os_error() == Some(Errno::EBUSY as i32) => {
                move_processes(group, &group.join(LEAF))?;
            }
            other => return other.map_err(|error| named(&file, &error)),
        }
    }
    Err(io::Error::new(
        io::ErrorKind::ResourceBusy,
        format!("{}: new processes keep appearing in the group", file.display()),
    ))
}

fn missing<'a>(wanted: &[&'a str], listed: &str) -> Vec<&'a str> {
    let is_listed = |name: &str| listed.split_whitespace().any(|other| other == name);
    wanted.iter().copied().filter(|name| !is_listed(name)).collect()
}

fn move_processes(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for pid in fs::read_to_string(from.join(PROCS))?.lines() {
        match fs::write(to.join(PROCS), pid) {
            // It has exited in the meantime.
            Err(error) if error.raw_os_error() == Some(Errno::ESRCH as i32) => {}
            other => other.map_err(|error| named(&to.join(PROCS), &error))?,
        }
    }
    Ok(())
}

/// Creates a group below `root`, with controllers at each level above it, and sets its limits.
pub(super) fn create(root: &Path, path: &str, resources: &Resources) -> io::Result<()> {
    let (mut group, mut hugetlb) = (root.to_owned(), Ok(()));
    for part in path.trim_matches('/').split('/') {
        enable_controllers(&group)?;
        if !resources.huge_page_limits.is_empty() {
            hugetlb = hugetlb.and_then(|()| fs::write(group.join(SUBTREE_CONTROL), "+hugetlb"));
        }
        group.push(part);
        match fs::create_dir(&group) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                return Err(named(&group, &error));
            }
            _ => {}
        }
    }
    if let Err(error) = hugetlb {
        tracing::info!(%error, cgroup = path, "huge pages are not limited without the controller hugetlb");
    }
    let limits_cpu = has_cpu(root);
    let possible = |(file, _): &(&str, String)| limits_cpu || !file.starts_with(CPU);
    for (file, value) in limits(resources).into_iter().filter(possible) {
        fs::write(group.join(file), value).map_err(|error| named(&group.join(file), &error))?;
    }
    Ok(())
}

/// Interface files and their values.
pub(super) fn limits(resources: &Resources) -> Vec<(&'static str, String)> {
    let mut files = vec![];
    if let Some(limit) = resources.memory_limit_bytes {
        files.push(("memory.max", limit.to_string()));
    }
    if let Some(shares) = resources.cpu_shares {
        files.push(("cpu.weight", weight(shares).to_string()));
    }
    if let Some(quota) = resources.cpu_quota {
        let period = resources.cpu_period.unwrap_or(DEFAULT_PERIOD);
        files.push(("cpu.max", format!("{quota} {period}")));
    }
    if let Some(limit) = process_limit(resources) {
        files.push(("pids.max", limit.to_string()));
    }
    files
}

/// v2's weight (1 to 10,000) for v1's shares (2 to 262,144), as runc 1.3.2 and later convert: a curve
/// through both ends and the defaults, 1,024 shares and weight 100.
pub(crate) fn weight(shares: u64) -> u64 {
    const MIN_SHARES: u64 = 2;
    const MAX_SHARES: u64 = 262_144;
    match shares {
        ..=MIN_SHARES => 1,
        MAX_SHARES.. => 10_000,
        _ => {
            let log = (shares as f64).log2();
            let exponent = (log * log + 125.0 * log) / 612.0 - 7.0 / 34.0;
            10_f64.powf(exponent).ceil() as u64
        }
    }
}

pub(super) fn named(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_become_weights() {
        for (shares, expected) in [
            (0, 1),
            (2, 1),
            (10, 4),
            (102, 17),
            (512, 59),
            (1024, 100),
            (2048, 174),
            (262_144, 10_000),
            (u64::MAX, 10_000),
        ] {
            assert_eq!(weight(shares), expected, "{shares}");
        }
    }

    #[test]
    fn limits_are_written_to_the_files_of_v2() {
        let resources = Resources {
            memory_limit_bytes: Some(1 << 20),
            cpu_shares: Some(1024),
            cpu_quota: Some(50_000),
            pids_limit: Some(9),
            ..Resources::default()
        };
        let expected = [
            ("memory.max", "1048576"),
            ("cpu.weight", "100"),
            ("cpu.max", "50000 100000"),
            ("pids.max", "9"),
        ];
        let expected = expected.map(|(file, value)| (file, value.to_owned()));
        assert_eq!(limits(&resources), expected);
        assert!(limits(&Resources::default()).is_empty());
    }

    #[test]
    fn missing_controllers_are_found_by_name() {
        assert_eq!(missing(&CONTROLLERS, "cpuset cpu io memory hugetlb pids\n"), [""; 0]);
        assert_eq!(missing(&CONTROLLERS, "cpuset io memory\n"), ["cpu", "pids"]);
        assert_eq!(missing(&CONTROLLERS, ""), CONTROLLERS);
    }

    /// As systemd before version 252 delegates.
    #[test]
    fn memory_is_limited_without_the_controller_cpu() {
        let root = tempfile::tempdir().expect("a temporary directory");
        fs::write(root.path().join(CONTROLLERS_FILE), "memory pids\n").unwrap();
        fs::write(root.path().join(SUBTREE_CONTROL), "").unwrap();
        assert_eq!(lacking(root.path()).unwrap(), [""; 0]);
        let resources = Resources {
            memory_limit_bytes: Some(4096),
            cpu_quota: Some(1000),
            ..Resources::default()
        };
        create(root.path(), "/pod", &resources).expect("a group");
        let read = |path: &str| fs::read_to_string(root.path().join(path)).ok();
        assert_eq!(read(SUBTREE_CONTROL).as_deref(), Some("+memory +pids"));
        assert_eq!((read("pod/memory.max").as_deref(), read("pod/cpu.max")), (Some("4096"), None));
    }

    /// Plain files stand in for the kernel's, which are not here on a machine with cgroup v1.
    #[test]
    fn a_group_is_created_with_controllers_above_it() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let write = |path: &str, text: &str| fs::write(root.path().join(path), text).unwrap();
        write(CONTROLLERS_FILE, "cpu memory");
        let error = check(root.path()).expect_err("controllers are missing");
        assert!(error.to_string().contains("does not list pids"), "{error}");
        write(CONTROLLERS_FILE, "cpu memory pids");
        assert_eq!(check(root.path()), Ok(()));

        write(SUBTREE_CONTROL, "memory");
        fs::create_dir(root.path().join("cluster")).unwrap();
        write("cluster/cgroup.subtree_control", "");
        write("cluster/cgroup.controllers", "cpu memory pids");
        let resources = Resources { memory_limit_bytes: Some(4096), ..Resources::default() };
        create(root.path(), "/cluster/pod", &resources).expect("a group");
        let read = |path: &str| fs::read_to_string(root.path().join(path)).unwrap();
        assert_eq!(read(SUBTREE_CONTROL), "+cpu +pids");
        assert_eq!(read("cluster/cgroup.subtree_control"), "+cpu +memory +pids");
        assert_eq!(read("cluster/pod/memory.max"), "4096");

        write(PROCS, "17\n");
        move_processes(root.path(), &root.path().join(LEAF)).expect("moved");
        assert_eq!(read("init/cgroup.procs"), "17");
    }
}
