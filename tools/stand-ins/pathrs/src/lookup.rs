//! The one system call by which paths are resolved.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;

use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;

/// The kernel gives up on a path with `..` if anything on the host is renamed or mounted meanwhile.
const MAX_ATTEMPTS: usize = 1024;

/// Opens `path` from `directory`. It never follows a link of `/proc` to an open file or another root.
pub(crate) fn open(
    directory: &impl AsFd,
    path: &Path,
    flags: OFlags,
    mode: Mode,
    confinement: ResolveFlags,
) -> io::Result<OwnedFd> {
    let confinement = confinement | ResolveFlags::NO_MAGICLINKS;
    for _ in 0..MAX_ATTEMPTS {
        match openat2(directory, path, flags | OFlags::CLOEXEC, mode, confinement) {
            Err(Errno::AGAIN) => {}
            opened => return Ok(opened?),
        }
    }
    Err(Errno::AGAIN.into())
}
