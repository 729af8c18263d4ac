//! The processes of a pod, as the kernel shows them.

use std::fs;
use std::path::{Path, PathBuf};

/// The means by which all processes of a pod are found and paused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PodProcesses {
    /// The file `cgroup.freeze` or, on v1, `freezer.state` of the pod's cgroup.
    Freezer(PathBuf),
    /// The process from which all descend, if the pod has no cgroup.
    Tree(i32),
}

/// The state of a process or of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// The letter that `ps` shows.
    pub state: char,
    pub parent: i32,
}

impl Status {
    /// `None` once the process has gone.
    pub fn of_process(pid: i32) -> Option<Self> {
        Self::read(Path::new(&format!("/proc/{pid}")))
    }

    /// Takes the directory of a process or of a thread in `/proc`.
    pub fn read(directory: &Path) -> Option<Self> {
        Self::parse(&String::from_utf8_lossy(&fs::read(directory.join("stat")).ok()?))
    }

    /// The name, in parentheses, may have any character.
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.rsplit_once(')')?.1.split_whitespace();
        Some(Self { state: fields.next()?.chars().next()?, parent: fields.next()?.parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_forge_the_state() {
        assert_eq!(Status::parse("7 (a) T 1 (b) R 5 7 7"), Some(Status { state: 'R', parent: 5 }));
    }
}
