//! The calls of Linux.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

use rustix::fs::{Advice, FallocateFlags, MemfdFlags, Mode, OFlags};
use rustix::mm::{MlockAllFlags, mlockall};

/// Drops the clean pages of a readable file, so that they are read from the disk again.
pub fn drop_cached_pages(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fadvise(file, 0, None, Advice::DontNeed)?)
}

/// Makes reads through this descriptor cache only the pages that they ask for.
pub fn disable_readahead(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fadvise(file, 0, None, Advice::Random)?)
}

/// Makes a range of a file read as zeros, and frees the blocks within it. Some file systems cannot.
pub fn punch_hole(file: &File, range: Range<u64>) -> io::Result<()> {
    let mode = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    Ok(rustix::fs::fallocate(file, mode, range.start, range.end - range.start)?)
}

/// Like [`drop_cached_pages`], for a range. This is only advice, so a failure is ignored.
pub fn drop_cached_range(file: &File, range: Range<u64>) {
    let length = std::num::NonZero::new(range.end - range.start);
    let _ = rustix::fs::fadvise(file, range.start, length, Advice::DontNeed);
}

/// Keeps all present and future memory of this process out of swap.
pub fn lock_memory() -> io::Result<()> {
    Ok(mlockall(MlockAllFlags::CURRENT | MlockAllFlags::FUTURE)?)
}

/// The address of a socket that has no file.
pub fn abstract_socket(name: &[u8]) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(name)
}

/// A path to `socket` that fits into an address, and the descriptor that has to stay open for it.
pub fn short_socket_path(socket: &Path) -> io::Result<(PathBuf, OwnedFd)> {
    let open = rustix::fs::open(socket, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
    Ok((path_of(&open), open))
}

/// A file that only this process uses, until it is dropped. It lies in memory.
#[derive(Debug)]
pub struct ScratchFile(File);

impl ScratchFile {
    pub fn create() -> io::Result<Self> {
        Ok(Self(rustix::fs::memfd_create("scratch", MemfdFlags::CLOEXEC)?.into()))
    }

    pub fn file(&self) -> &File {
        &self.0
    }

    pub fn path(&self) -> PathBuf {
        path_of(&self.0)
    }
}

fn path_of(open: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", open.as_raw_fd()).into()
}
