//! The calls of macOS, with the contracts of those in `linux.rs`.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

use rustix::mm::{MapFlags, MsyncFlags, ProtFlags, mmap, msync, munmap};
use tempfile::NamedTempFile;

pub fn drop_cached_pages(file: &File) -> io::Result<()> {
    let length = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
    if length == 0 {
        return Ok(());
    }
    // SAFETY: the kernel places the mapping, which is never accessed and is gone on return.
    unsafe {
        let pages = mmap(std::ptr::null_mut(), length, ProtFlags::READ, MapFlags::SHARED, file, 0)?;
        let invalidated = msync(pages, length, MsyncFlags::INVALIDATE);
        munmap(pages, length)?;
        Ok(invalidated?)
    }
}

/// Does nothing: pages that are read ahead do not make later writes larger here.
pub fn disable_readahead(_file: &File) -> io::Result<()> {
    Ok(())
}

pub fn punch_hole(_file: &File, _range: Range<u64>) -> io::Result<()> {
    Err(io::Error::new(ErrorKind::Unsupported, "holes are not punched on macOS"))
}

/// Does nothing: macOS takes no such advice.
pub fn drop_cached_range(_file: &File, _range: Range<u64>) {}

pub fn lock_memory() -> io::Result<()> {
    Err(io::Error::new(ErrorKind::Unsupported, "macOS cannot lock all memory of a process"))
}

pub fn abstract_socket(_name: &[u8]) -> io::Result<SocketAddr> {
    Err(io::Error::new(ErrorKind::Unsupported, "macOS has no abstract sockets"))
}

pub fn short_socket_path(_socket: &Path) -> io::Result<(PathBuf, OwnedFd)> {
    Err(io::Error::new(ErrorKind::InvalidInput, "the path of a socket may have 103 bytes on macOS"))
}

/// It lies in the user's temporary directory: a path below `/dev/fd` would share the descriptor's offset.
#[derive(Debug)]
pub struct ScratchFile(NamedTempFile);

impl ScratchFile {
    pub fn create() -> io::Result<Self> {
        NamedTempFile::new().map(Self)
    }

    pub fn file(&self) -> &File {
        self.0.as_file()
    }

    pub fn path(&self) -> PathBuf {
        self.0.path().to_owned()
    }
}
