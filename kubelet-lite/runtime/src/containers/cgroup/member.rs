//! The groups that a command joins in a running container.
//!
//! systemd, dockerd and BuildKit move into a child of their container's group, and then enable controllers. On v2 the
//! container's group takes no process from then on, so a command goes where the container's first process is.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::unistd::Pid;

use super::unified::{PROCS, named};
use super::{hierarchies, root};

/// The controllers of v1 in whose hierarchies libcontainer places a container. In others its group stays empty.
const V1_CONTROLLERS: [&str; 12] = [
    "blkio",
    "cpu",
    "cpuacct",
    "cpuset",
    "devices",
    "freezer",
    "hugetlb",
    "memory",
    "net_cls",
    "net_prio",
    "perf_event",
    "pids",
];
/// The name by which `/proc/PID/cgroup` lists the hierarchy of v2.
const UNIFIED: &str = "";
/// The first process may move while a command follows it. A program does that once or twice, as it starts.
const JOIN_ATTEMPTS: u32 = 3;

/// Moves this process to `first`, the first process of the container whose group is `path`.
pub(crate) fn join_process(path: &str, first: Pid) -> io::Result<()> {
    let mut attempts = 1;
    loop {
        match join_once(path, first) {
            Err(_) if attempts < JOIN_ATTEMPTS => attempts += 1,
            result => return result,
        }
    }
}

fn join_once(path: &str, first: Pid) -> io::Result<()> {
    let own = Membership::read("self")?;
    let first = Membership::read(&first.to_string())?;
    for hierarchy in hierarchies() {
        let Some(controller) = controller_of(&hierarchy) else { continue };
        let Some(below) = destination(path, first.group(controller), own.group(controller)) else {
            continue;
        };
        let group = hierarchy.join(below);
        let file = fs::File::options().write(true).open(group.join(PROCS));
        file.and_then(|mut file| file.write_all(b"0")).map_err(|error| named(&group, &error))?;
    }
    Ok(())
}

/// A controller by which to look the hierarchy up. `None` if it has no containers.
fn controller_of(hierarchy: &Path) -> Option<&str> {
    if hierarchy == root() {
        return Some(UNIFIED);
    }
    hierarchy.file_name()?.to_str()?.split(',').find(|name| V1_CONTROLLERS.contains(name))
}

/// The group to join, relative to the hierarchy's mount. It never lies outside the container's, even if a privileged
/// first process has left that. `None` if the first process shares this one's group: without root, it may have no other.
fn destination(container: &str, first: Option<&Path>, own: Option<&Path>) -> Option<PathBuf> {
    let first = first.filter(|group| Some(*group) != own)?;
    let container = Path::new(container.trim_start_matches('/'));
    // Where the node itself is in a container without a cgroup namespace, the kernel's paths begin above the mount.
    let found = first.ancestors().filter(|group| group.ends_with(container)).last();
    let child = found.and_then(|group| first.strip_prefix(group).ok());
    Some(container.join(child.unwrap_or(Path::new(""))))
}

/// The content of `/proc/PID/cgroup`. A container may name its groups with any bytes.
struct Membership(Vec<u8>);

impl Membership {
    fn read(process: &str) -> io::Result<Self> {
        let file = Path::new("/proc").join(process).join("cgroup");
        fs::read(&file).map(Self).map_err(|error| named(&file, &error))
    }

    fn group(&self, controller: &str) -> Option<&Path> {
        self.0.split(|byte| *byte == b'\n').find_map(|line| {
            let mut fields = line.splitn(3, |byte| *byte == b':').skip(1);
            let mut controllers = str::from_utf8(fields.next()?).ok()?.split(',');
            let group = Path::new(OsStr::from_bytes(fields.next()?));
            controllers.any(|name| name == controller).then_some(group)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_follows_the_first_process_within_its_container() {
        for (first, expected) in [
            ("/pod/c", Some("pod/c")),
            ("/pod/c/init.scope", Some("pod/c/init.scope")),
            ("/pod/c/pod/c", Some("pod/c/pod/c")),
            ("/docker/node/pod/c/init", Some("pod/c/init")),
            ("/pod/c2/init", Some("pod/c")),
            ("/../elsewhere", Some("pod/c")),
            ("/shim", None),
        ] {
            let found = destination("/pod/c", Some(Path::new(first)), Some(Path::new("/shim")));
            assert_eq!(found, expected.map(PathBuf::from), "{first}");
        }
    }

    #[test]
    fn groups_are_found_by_controller_whatever_their_names() {
        let listed = Membership(b"3:cpuset:/a\n2:cpuacct,cpu:/b:c\n0::/caf\xe9\n".to_vec());
        assert_eq!(listed.group("cpu"), Some(Path::new("/b:c")));
        assert_eq!(listed.group(UNIFIED), Some(Path::new(OsStr::from_bytes(b"/caf\xe9"))));
        assert_eq!(listed.group("pids"), None);
    }
}
