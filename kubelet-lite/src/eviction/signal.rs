//! Eviction signals and their measurement.
//!
//! Unlike upstream, no page cache counts as used memory, so a database is not evicted for the files that it has read.

use std::path::Path;
use std::str::FromStr;

use base::memory::meminfo;

use crate::node::machine::{Capacity, read};
use crate::runtime::PodsUsage;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Signal {
    Memory,
    Disk,
    Inodes,
    Pids,
}

/// Images are taken to be on the disk of the kubelet's directory.
const NAMES: [(&str, Signal); 6] = [
    (Signal::Memory.name(), Signal::Memory),
    (Signal::Disk.name(), Signal::Disk),
    (Signal::Inodes.name(), Signal::Inodes),
    (Signal::Pids.name(), Signal::Pids),
    ("imagefs.available", Signal::Disk),
    ("imagefs.inodesFree", Signal::Inodes),
];

#[derive(Clone, Copy, Debug)]
pub struct Reading {
    pub available: u64,
    pub capacity: u64,
}

impl FromStr for Signal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let unknown = || {
            format!("there is no signal {text:?}, only {}", NAMES.map(|(name, _)| name).join(", "))
        };
        NAMES.iter().find(|(name, _)| *name == text).map(|(_, signal)| *signal).ok_or_else(unknown)
    }
}

impl Signal {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory.available",
            Self::Disk => "nodefs.available",
            Self::Inodes => "nodefs.inodesFree",
            Self::Pids => "pid.available",
        }
    }

    pub fn resource(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Disk => "ephemeral-storage",
            Self::Inodes => "inodes",
            Self::Pids => "pids",
        }
    }

    /// `None` if the host does not tell, as file systems without a fixed number of inodes.
    pub fn measure(self, root: &Path) -> Option<Reading> {
        let disk = || root.ancestors().find_map(|path| rustix::fs::statvfs(path).ok());
        let (available, capacity) = match self {
            Self::Memory => {
                let text = read("/proc/meminfo");
                (meminfo(&text, "MemAvailable")?, meminfo(&text, "MemTotal")?)
            }
            Self::Disk => {
                disk().map(|disk| (disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize))?
            }
            Self::Inodes => disk().map(|disk| (disk.f_ffree, disk.f_files))?,
            Self::Pids => pids(&|path| read(path))?,
        };
        (capacity > 0).then_some(Reading { available, capacity })
    }

    /// The host's reading, or that of the cgroup of all pods if less is left there. `limit` is that cgroup's.
    pub(super) fn tightest(
        self,
        host: Option<Reading>,
        limit: &Capacity,
        pods: &dyn Fn() -> Option<PodsUsage>,
    ) -> Option<Reading> {
        let (capacity, used) = match self {
            Self::Memory => (limit.memory_bytes, pods().map(|pods| pods.memory_bytes)),
            Self::Pids => (limit.pids, pods().map(|pods| pods.tasks)),
            Self::Disk | Self::Inodes => return host,
        };
        let reading = |used| Reading { available: capacity.saturating_sub(used), capacity };
        let of_pods = used.filter(|_| capacity > 0).map(reading);
        host.into_iter().chain(of_pods).min_by_key(|reading| reading.available)
    }
}

/// Free and possible tasks. Each task needs a process id and counts as a thread, so the smaller limit holds.
fn pids(read: &dyn Fn(&str) -> String) -> Option<(u64, u64)> {
    let limits = ["/proc/sys/kernel/pid_max", "/proc/sys/kernel/threads-max"];
    let max = limits.iter().filter_map(|path| read(path).trim().parse::<u64>().ok()).min()?;
    let tasks = read("/proc/loadavg").split([' ', '/']).nth(4)?.parse().ok()?;
    Some((max.saturating_sub(tasks), max))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cgroup_of_all_pods_counts_if_it_has_less_left() {
        let host = Some(Reading { available: 300, capacity: 1000 });
        let limit = Capacity { memory_bytes: 700, pids: 900, ..Capacity::default() };
        for (signal, limit, used, wanted) in [
            (Signal::Memory, &limit, Some(650), 50),
            (Signal::Memory, &limit, Some(100), 300),
            (Signal::Memory, &limit, None, 300),
            (Signal::Memory, &Capacity::default(), Some(650), 300),
            (Signal::Pids, &limit, Some(950), 0),
            (Signal::Disk, &limit, Some(950), 300),
        ] {
            let pods = || used.map(|used| PodsUsage { memory_bytes: used, tasks: used });
            let found = signal.tightest(host, limit, &pods).expect("a reading");
            assert_eq!(found.available, wanted, "{signal:?} {used:?}");
        }
    }

    #[test]
    fn the_smaller_limit_of_tasks_counts() {
        for (pid_max, threads_max, wanted) in [
            ("4194304\n", "7683\n", Some((7583, 7683))),
            ("300\n", "7683\n", Some((200, 300))),
            ("300\n", "", Some((200, 300))),
            ("300\n", "20\n", Some((0, 20))),
            ("", "", None),
        ] {
            let read = |path: &str| match path {
                "/proc/sys/kernel/pid_max" => pid_max.to_owned(),
                "/proc/sys/kernel/threads-max" => threads_max.to_owned(),
                _ => "0.10 0.20 0.30 2/100 4711\n".to_owned(),
            };
            assert_eq!(pids(&read), wanted);
        }
    }
}
