//! Root directory of pause processes, which holds the program alone.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use base::file::{self, Survives};
use rustix::fs::{StatVfsMountFlags, statvfs};

use super::directory::SandboxDirectory;
use super::rootfs;
use crate::image::HELLO;

pub(super) const PROGRAM: &str = "hello";

/// Writes the directory that all sandboxes share, below `root`.
pub(super) fn write_rootfs(root: &Path) -> io::Result<PathBuf> {
    let rootfs = root.join("rootfs");
    for directory in ["", "proc", "dev", "sys"] {
        fs::create_dir_all(rootfs.join(directory))?;
        // Also mends what was made under a strict umask: the process is not root.
        fs::set_permissions(rootfs.join(directory), Permissions::from_mode(0o755))?;
    }
    let program = rootfs.join(PROGRAM);
    if fs::read(&program).is_ok_and(|bytes| bytes == HELLO) {
        return Ok(rootfs);
    }
    // Replaced, not overwritten: pods of an earlier version may still run the old one.
    file::replace(&program, HELLO, file::EXECUTABLE, Survives::ProcessCrash)?;
    Ok(rootfs)
}

pub(super) fn is_noexec(path: &Path) -> bool {
    statvfs(path).is_ok_and(|found| found.f_flag.contains(StatVfsMountFlags::NOEXEC))
}

/// Mounts an overlay of the shared directory, as containers have: its own flags decide on execution. The mount
/// goes with the sandbox's directory.
pub(super) fn mount_executable(shared: PathBuf, sandbox: &SandboxDirectory) -> io::Result<PathBuf> {
    let directory = sandbox.pause_as_container();
    rootfs::mount_overlay(&directory, &[shared]).map_err(|error| {
        io::Error::other(format!(
            "the data directory is on a noexec mount, and takes no overlay: choose another ({error})"
        ))
    })?;
    Ok(directory.rootfs())
}
