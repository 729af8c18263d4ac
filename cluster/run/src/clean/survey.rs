//! Search for clusters that left processes, mounts, interfaces or cgroups on this host, with the facts that
//! decide whether they may be removed.
//!
//! Every start of a node comes here. A host without other clusters costs it some directory listings; processes
//! are looked at only if a cluster is in doubt.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use container_runtime::containers::leftovers::{self, Shim};
use local::data_dir::DataDirLock;
use network::Names;

use super::verdict::{Data, Facts, Process, Verdict, verdict};
use crate::traces::PodNetwork;
use crate::traces::record::{self, Entry, Record};

/// Inode of the kernel's first PID namespace, from which all processes are visible.
const FIRST_PID_NAMESPACE: u64 = 0xEFFF_FFFC;

/// A cluster with traces on this host.
pub struct Cluster {
    pub names: Names,
    pub runtime_dir: Option<PathBuf>,
    pub verdict: Verdict,
    /// True if its data directory goes with it.
    pub is_temporary: bool,
    /// Locks that keep the cluster from starting while its leftovers are removed.
    _locks: Vec<File>,
}

/// Judges all clusters with traces here, except `own`. The caller holds the host's lock.
pub fn survey(own: Option<&str>) -> Vec<Cluster> {
    let mut tags = leftovers::clusters();
    tags.extend(record::tags());
    tags.retain(|tag| Some(tag.as_str()) != own);
    let host: LazyCell<Host> = LazyCell::new(Host::scan);
    tags.iter()
        .map(|tag| {
            let names = Names::of(tag);
            match record::look_up(tag) {
                Entry::Held(record) => Cluster {
                    names,
                    runtime_dir: record.map(|record| record.runtime_dir),
                    verdict: Verdict::Running,
                    is_temporary: false,
                    _locks: vec![],
                },
                Entry::Free(record, lock) => recorded(names, record, lock, &host),
                Entry::Missing => unrecorded(names, &host),
            }
        })
        .collect()
}

/// A cluster with a record that no process holds.
fn recorded(names: Names, record: Record, lock: File, host: &LazyCell<Host>) -> Cluster {
    let (mut process, mut locks) = (Process::Gone, vec![lock]);
    let data = if record.temporary {
        match record.runtime_dir.parent().map(DataDirLock::attempt) {
            // The cluster's reaper is at work.
            Some(DataDirLock::Held) => process = Process::Running,
            Some(DataDirLock::Taken(lock)) => locks.push(lock),
            Some(DataDirLock::Missing) | None => {}
        }
        Data::Temporary
    } else if PodNetwork::is_in(&record.runtime_dir, &names)
        || host.shims_of(&names).any(|shim| is_seen_by(shim, &record.runtime_dir, &names))
    {
        Data::Present
    } else {
        Data::Gone
    };
    let namespace = record.network_namespace;
    let is_hidden = ![FIRST_PID_NAMESPACE, record.pid_namespace].contains(&record::pid_namespace());
    let is_elsewhere = data != Data::Present
        && namespace != record::network_namespace()
        && (is_hidden || host.network_namespaces.contains(&namespace));
    let verdict = verdict(Facts { process, data, is_elsewhere, has_pods: false });
    if verdict != Verdict::Dead {
        locks.clear();
    }
    Cluster {
        names,
        runtime_dir: Some(record.runtime_dir),
        verdict,
        is_temporary: record.temporary,
        _locks: locks,
    }
}

/// A cluster of a version that kept no records. Its shims tell its directory.
fn unrecorded(names: Names, host: &LazyCell<Host>) -> Cluster {
    let shims: Vec<&Shim> = host.shims_of(&names).collect();
    let runtime_dir = shims.iter().find_map(|shim| shim.runtime_dir()).map(Path::to_owned);
    let data = match &runtime_dir {
        None => Data::Unknown,
        Some(dir) if shims.iter().any(|shim| is_seen_by(shim, dir, &names)) => Data::Present,
        Some(_) => Data::Gone,
    };
    let own_namespace = record::network_namespace();
    let facts = Facts {
        process: match host.has_unrecorded_cluster {
            true => Process::Possible,
            false => Process::Unrecorded,
        },
        data,
        is_elsewhere: shims.iter().any(|shim| namespace_of(shim.pid, "net") != Some(own_namespace)),
        has_pods: leftovers::has_processes(&names),
    };
    Cluster { names, runtime_dir, verdict: verdict(facts), is_temporary: false, _locks: vec![] }
}

/// True if the cluster's directory has its data in the file systems of this shim, which may have others than
/// this process.
fn is_seen_by(shim: &Shim, runtime_dir: &Path, names: &Names) -> bool {
    PodNetwork::is_in(&shim.view_of(runtime_dir), names)
}

/// Inode of a process's namespace of a kind. `None` if the process is gone or another user's.
pub fn namespace_of(pid: i32, kind: &str) -> Option<u64> {
    Some(fs::metadata(format!("/proc/{pid}/ns/{kind}")).ok()?.ino())
}

/// Facts from a look at all processes.
struct Host {
    shims: Vec<Shim>,
    network_namespaces: HashSet<u64>,
    /// True if a process without a record may run a cluster, visibly or not.
    has_unrecorded_cluster: bool,
}

impl Host {
    fn scan() -> Self {
        let own = program(std::process::id()).unwrap_or_default();
        let recorded: HashSet<u32> =
            record::tags().iter().filter_map(|tag| Some(record::read(tag)?.pid)).collect();
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
        let sees_all = record::pid_namespace() == FIRST_PID_NAMESPACE;
        let mut host = Self {
            shims: Shim::all(),
            network_namespaces: named_namespaces(),
            has_unrecorded_cluster: !sees_all,
        };
        let users = record::own_namespace("user");
        for pid in pids {
            let namespace = |kind| namespace_of(i32::try_from(pid).ok()?, kind);
            host.network_namespaces.extend(namespace("net"));
            // A cluster without root has all of its traces in namespaces of its own.
            let is_rootless = || namespace("user").is_some_and(|other| Some(other) != users);
            if pid == std::process::id() || recorded.contains(&pid) || is_rootless() {
                continue;
            }
            host.has_unrecorded_cluster |= is_cluster(pid, &own);
        }
        host
    }

    fn shims_of(&self, names: &Names) -> impl Iterator<Item = &Shim> {
        self.shims.iter().filter(|shim| shim.belongs_to(names))
    }
}

/// Inodes of the network namespaces that have a name, and so exist without a process.
fn named_namespaces() -> HashSet<u64> {
    let entries = fs::read_dir(network::netns::DIRECTORY).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some(fs::metadata(entry.path()).ok()?.ino())).collect()
}

/// File name of a process's program, which may have been replaced since.
pub fn program(pid: u32) -> Option<String> {
    let path = fs::read_link(format!("/proc/{pid}/exe")).ok()?;
    let name = path.file_name()?.to_string_lossy();
    Some(name.trim_end_matches(" (deleted)").to_owned())
}

/// True if a process runs a cluster, and its program is ours by its name.
pub fn is_cluster(pid: u32, own: &str) -> bool {
    let program = program(pid).unwrap_or_default();
    let command_line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    (program == own || program.contains("coracle"))
        && runs_cluster(&String::from_utf8_lossy(&command_line))
}

/// True for the command lines of `coracle up` and `coracle kubelet`, under any name of the binary.
fn runs_cluster(command_line: &str) -> bool {
    let mut words = command_line.split('\0');
    let is_kubelet = words.next().is_some_and(|called| called.ends_with("kubelet"));
    is_kubelet || words.any(|word| word == "up" || word == "kubelet")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processes_that_may_have_a_pod_network_are_known_by_their_command() {
        for (command_line, runs) in [
            ("coracle\0up\0--ephemeral\0", true),
            ("coracle\0--log-level\0debug\0up\0", true),
            ("/usr/bin/kubelet\0--root-dir\0/x\0", true),
            ("coracle\0kubelet\0", true),
            ("coracle\0shim\0/data/runtime/sandboxes/0\0", false),
            ("coracle\0reaper\0/tmp/coracle-up\0", false),
            ("coracle\0clean\0", false),
            ("", false),
        ] {
            assert_eq!(runs_cluster(command_line), runs, "{command_line:?}");
        }
    }
}
