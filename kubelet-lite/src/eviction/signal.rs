//! Eviction signals and their measurement.

use std::path::Path;
use std::str::FromStr;

use base::memory::meminfo;

use crate::node::machine::read;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
            Self::Pids => {
                let max: u64 = read("/proc/sys/kernel/pid_max").trim().parse().ok()?;
                let threads = read("/proc/loadavg").split([' ', '/']).nth(4)?.parse().ok()?;
                (max.saturating_sub(threads), max)
            }
        };
        (capacity > 0).then_some(Reading { available, capacity })
    }
}
