//! Clusters without root that were killed. They have no record: all that they leave is processes, and namespaces
//! that end with these.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use container_runtime::containers::leftovers::Shim;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::survey::{is_cluster, namespace_of, program};
use super::verdict::{Data, Facts, Process, Verdict, verdict};

/// A cluster with pods but without root.
pub struct Rootless {
    pub runtime_dir: PathBuf,
    pub shims: Vec<Shim>,
    pub verdict: Verdict,
}

/// Finds those of this user, or of all users for root. Costs a look at the command lines of all processes, and
/// more only if there are shims.
pub fn find() -> Vec<Rootless> {
    let own = fs::metadata("/proc/self/ns/user").map(|namespace| namespace.ino()).ok();
    let mut clusters: BTreeMap<(u64, PathBuf), Vec<Shim>> = BTreeMap::new();
    for shim in Shim::all() {
        let users = namespace_of(shim.pid, "user").filter(|users| Some(*users) != own);
        if let (Some(users), Some(runtime_dir)) = (users, shim.runtime_dir()) {
            clusters.entry((users, runtime_dir.to_owned())).or_default().push(shim);
        }
    }
    let judged = clusters.into_iter().map(|((users, runtime_dir), shims)| {
        let has_data =
            shims.iter().any(|shim| crate::traces::has_pod_network(&shim.view_of(&runtime_dir)));
        let facts = Facts {
            process: if is_running(users) { Process::Running } else { Process::Gone },
            data: if has_data { Data::Present } else { Data::Gone },
            is_elsewhere: false,
            has_pods: true,
        };
        Rootless { runtime_dir, shims, verdict: verdict(facts) }
    });
    judged.collect()
}

/// True if a cluster's process is in this user namespace.
fn is_running(users: u64) -> bool {
    let own = program(std::process::id()).unwrap_or_default();
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    pids.any(|pid| {
        let namespace = i32::try_from(pid).ok().and_then(|pid| namespace_of(pid, "user"));
        namespace == Some(users) && is_cluster(pid, &own)
    })
}

/// Kills the pods of clusters that cannot be started again: their containers end with their shims. Returns
/// the shims.
pub fn remove_dead(clusters: &[Rootless]) -> Vec<&Shim> {
    let dead = clusters.iter().filter(|cluster| cluster.verdict == Verdict::Dead);
    let killed = dead.flat_map(|cluster| &cluster.shims);
    killed.filter(|shim| kill(Pid::from_raw(shim.pid), Signal::SIGKILL).is_ok()).collect()
}
