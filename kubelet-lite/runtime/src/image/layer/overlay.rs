//! Overlay mounts in which a layer is unpacked over those below it.
//!
//! The kernel then does what the layer's archive leaves open: directories without an entry of their
//! own keep the mode that the layers below gave them, links of theirs are followed, and deletions
//! become whiteouts in the new layer.

use std::fs;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use rustix::fs::{CWD, Mode, OFlags, openat};

use super::super::error::Error;
use runtime_contract::host::user_namespace::overlay_attributes;

/// The upper layer becomes a lower one later, possibly where these features are off. What is written
/// need not reach the disk at the unmount. Kernels that do not know one of them refuse them all.
const OPTIONS: &str = ",metacopy=off,redirect_dir=off,index=off,volatile";
/// `userxattr` turns the first two off, and refuses to be told.
const USER_OPTIONS: &str = ",index=off,volatile";

/// Calls `write` with a directory that shows the layers `below`, the topmost first, and puts all
/// changes into `upper`. `scratch` is an empty directory of the same file system.
///
/// The mount is made in a mount namespace that ends with its thread: a crash leaves nothing mounted.
pub(in crate::image) fn with_merged<T: Send>(
    below: &[PathBuf],
    upper: &Path,
    scratch: &Path,
    write: impl FnOnce(&Path) -> Result<T, Error> + Send,
) -> Result<T, Error> {
    let (work, merged) = (scratch.join("work"), scratch.join("merged"));
    for directory in [&work, &merged] {
        fs::create_dir_all(directory).map_err(Error::io("create", directory))?;
    }
    let run = || {
        unshare(CloneFlags::CLONE_NEWNS).map_err(Error::OverlayRefused)?;
        let slave = MsFlags::MS_REC | MsFlags::MS_SLAVE;
        mount(None::<&str>, "/", None::<&str>, slave, None::<&str>)
            .map_err(Error::OverlayRefused)?;
        mount_overlay(below, upper, &work, &merged)?;
        let written = write(&merged);
        umount2(&merged, MntFlags::MNT_DETACH).map_err(Error::OverlayRefused)?;
        written
    };
    std::thread::scope(|scope| match scope.spawn(run).join() {
        Ok(written) => written,
        Err(panic) => std::panic::resume_unwind(panic),
    })
}

/// Directories are named by descriptor: mount options end at a comma and at 4 KiB.
fn mount_overlay(below: &[PathBuf], upper: &Path, work: &Path, at: &Path) -> Result<(), Error> {
    let mut open = vec![];
    for directory in below.iter().map(PathBuf::as_path).chain([upper, work]) {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let descriptor = openat(CWD, directory, flags, Mode::empty());
        open.push(descriptor.map_err(|errno| Error::io("open", directory)(errno.into()))?);
    }
    let names: Vec<String> =
        open.iter().map(|open| format!("/proc/self/fd/{}", open.as_raw_fd())).collect();
    let (lower, own) = names.split_at(below.len());
    let attributes = overlay_attributes();
    let options =
        format!("lowerdir={},upperdir={},workdir={}{attributes}", lower.join(":"), own[0], own[1]);
    let features = if attributes.is_empty() { OPTIONS } else { USER_OPTIONS };
    let mount = |options: &str| {
        mount(Some("overlay"), at, Some("overlay"), MsFlags::empty(), Some(options))
    };
    match mount(&format!("{options}{features}")) {
        Err(Errno::EINVAL) => mount(&options),
        other => other,
    }
    .map_err(Error::OverlayRefused)
}
