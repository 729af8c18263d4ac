//! The check of a container's finished mounts, from inside and before its program runs.
//!
//! The runtime has checked the targets, and the stage follows no link in a volume. The mount table tells
//! where each mount really is, whatever libcontainer has made of them.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use libcontainer::oci_spec::runtime::Spec;
use nix::sys::statfs::{PROC_SUPER_MAGIC, fstatfs};
use runtime_contract::host::kernel::openat2;
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags, openat};

use crate::containers::mount_targets::is_replaceable;
use runtime_contract::MASKED_PATHS;

pub(super) fn check(spec: &Spec) -> Result<(), String> {
    let table = table().map_err(|error| format!("read the container's mounts: {error}"))?;
    // The host's /proc comes with the host's mounts below it.
    let has_own_proc =
        spec.mounts().iter().flatten().any(|mount| mount.typ().as_deref() == Some("proc"));
    match misplaced(&table).find(|point| has_own_proc || !point.starts_with("/proc")) {
        Some(point) => Err(format!("a link in a volume has led a mount to {}", point.display())),
        None => Ok(()),
    }
}

/// Fails if a mount covers the root or `/proc`, or could stand in for the table.
fn table() -> io::Result<String> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let proc = openat(CWD, "/proc", flags, Mode::empty())?;
    if fstatfs(&proc)?.filesystem_type() != PROC_SUPER_MAGIC {
        return Err(io::Error::other("a volume covers /proc"));
    }
    let flags = OFlags::RDONLY | OFlags::CLOEXEC;
    let file = openat2(&proc, "self/mountinfo", flags, Mode::empty(), ResolveFlags::NO_XDEV)?;
    let mut bytes = vec![];
    File::from(file).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Mount points of volumes in `/proc` and on top of `/dev`.
fn misplaced(table: &str) -> impl Iterator<Item = &Path> {
    let mut mounts_at_dev = 0;
    table.lines().filter_map(move |line| {
        let point = Path::new(line.split(' ').nth(4)?);
        if point == Path::new("/dev") {
            mounts_at_dev += 1;
            return (mounts_at_dev > 1).then_some(point);
        }
        let is_proc = line.split_once(" - ").is_some_and(|(_, kind)| kind.starts_with("proc "));
        let is_mask = MASKED_PATHS.iter().any(|masked| point == Path::new(masked));
        let is_expected = is_proc || is_mask || is_replaceable(point);
        (point.starts_with("/proc") && !is_expected).then_some(point)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_in_proc_and_on_dev_are_found_in_the_table() {
        let mounts = [
            ("/", "overlay"),
            ("/proc", "proc"),
            ("/dev", "tmpfs"),
            ("/dev/shm", "tmpfs"),
            ("/proc/sys", "proc"),
            ("/proc/kcore", "tmpfs"),
            ("/proc/meminfo", "fuse.lxcfs"),
            ("/processes", "ext4"),
            ("/proc/1/attr", "ext4"),
            ("/proc/sys", "tmpfs"),
            ("/dev", "ext4"),
        ];
        let table = mounts.map(|(at, kind)| format!("2 1 0:3 / {at} rw master:1 - {kind} x rw\n"));
        let table = table.concat();
        let found: Vec<&Path> = misplaced(&table).collect();
        assert_eq!(found, ["/proc/1/attr", "/proc/sys", "/dev"].map(Path::new));
    }
}
