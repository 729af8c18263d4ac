//! The files to which pods can write through memory.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader};

use rustix::io::Errno;

use super::freezer::pids;
use crate::runtime::host::processes::PodProcesses;

/// The files that had a shared, writable mapping at some moment.
pub struct MappedFiles {
    /// `None` if the mappings of a process cannot be read. Btrfs and overlayfs list other devices than `stat` does.
    inodes: Option<HashSet<u64>>,
    /// Unix time. A write through a later mapping gives its file a later time of change.
    pub read_at: i64,
}

impl MappedFiles {
    pub fn new(inodes: Option<HashSet<u64>>) -> Self {
        Self { inodes, read_at: jiff::Timestamp::now().as_second() }
    }

    /// Blocks.
    pub(super) fn read<'a>(mut pods: impl Iterator<Item = &'a PodProcesses>) -> Self {
        let unknown = Self::new(None);
        let mut inodes = HashSet::new();
        let read = pods
            .try_for_each(|pod| pids(pod)?.into_iter().try_for_each(|pid| add(pid, &mut inodes)));
        Self { inodes: read.is_ok().then_some(inodes), ..unknown }
    }

    pub fn may_have(&self, inode: u64) -> bool {
        self.inodes.as_ref().is_none_or(|inodes| inodes.contains(&inode))
    }
}

fn add(pid: i32, inodes: &mut HashSet<u64>) -> io::Result<()> {
    if pid == 0 {
        return Err(io::Error::other("the process is in a PID namespace that is not ours to see"));
    }
    let read = File::open(format!("/proc/{pid}/maps")).and_then(|maps| {
        BufReader::new(maps).split(b'\n').try_for_each(|line| {
            inodes.extend(shared_inode(&String::from_utf8_lossy(&line?)));
            Ok(())
        })
    });
    match read {
        Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::NOENT | Errno::SRCH)) => {
            Ok(())
        }
        read => read,
    }
}

fn shared_inode(line: &str) -> Option<u64> {
    let mut fields = line.split_whitespace();
    fields.nth(1).filter(|rights| rights.contains('w') && rights.ends_with('s'))?;
    fields.nth(2)?.parse().ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_shared_and_writable_mappings_count() {
        for (line, expected) in [
            ("7f00-7f01 rw-s 00000000 fe:00 42   /data/a b", Some(42)),
            ("7f00-7f01 r--s 00000000 fe:00 42   /data/a", None),
            ("7f00-7f01 rw-p 00000000 fe:00 42   /data/a", None),
        ] {
            assert_eq!(super::shared_inode(line), expected, "{line}");
        }
    }
}
