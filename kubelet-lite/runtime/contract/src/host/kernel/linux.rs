//! The calls on Linux.

use std::fs::File;
use std::io::{self, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::path::Path;

use nix::mount::{MntFlags, MsFlags, umount2};
use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};
use nix::sys::statfs::{TMPFS_MAGIC, fstatfs};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use rustix::fs::{AtFlags, Gid, Mode, OFlags, ResolveFlags, chownat, openat};
use rustix::io::Errno;
use rustix::path::Arg;

use super::{Mounting, Within};

/// Attempts at one lookup. They are bounded because a pod can rename files without pause.
const MAX_LOOKUPS: usize = 1024;

pub fn mount(target: &Path, mounting: Mounting<'_>) -> nix::Result<()> {
    let tmpfs =
        |flags, options| nix::mount::mount(Some("tmpfs"), target, Some("tmpfs"), flags, options);
    let change = |source: Option<&Path>, flags| {
        nix::mount::mount(source, target, None::<&str>, flags, None::<&str>)
    };
    let recursive = |source, flags| change(source, flags | MsFlags::MS_REC);
    match mounting {
        Mounting::Tmpfs { options } => tmpfs(MsFlags::empty(), Some(options)),
        Mounting::RestrictedTmpfs { options } => {
            tmpfs(MsFlags::MS_NOSUID | MsFlags::MS_NODEV, options)
        }
        Mounting::HugePages { page_bytes } => {
            let (kind, options) = (Some("hugetlbfs"), format!("pagesize={page_bytes}"));
            let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
            nix::mount::mount(kind, target, kind, flags, Some(options.as_str()))
        }
        Mounting::Bind { source } => change(Some(source), MsFlags::MS_BIND),
        Mounting::RecursiveBind { source } => recursive(Some(source), MsFlags::MS_BIND),
        Mounting::Shared => change(None, MsFlags::MS_SHARED),
        Mounting::RecursiveShared => recursive(None, MsFlags::MS_SHARED),
        Mounting::RecursiveSlave => recursive(None, MsFlags::MS_SLAVE),
        Mounting::RecursivePrivate => recursive(None, MsFlags::MS_PRIVATE),
    }
}

/// Unmounts at once, also if the mount is busy. Follows no link.
pub fn detach(target: &Path) -> nix::Result<()> {
    umount2(target, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW)
}

/// Opens with `O_PATH`, for the place alone: to open a device or a pipe in earnest can have effects.
pub fn look(directory: impl AsFd, path: impl Arg, flags: OFlags) -> rustix::io::Result<File> {
    openat(directory, path, flags | OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).map(File::from)
}

/// As [`look`]. Needs Linux 5.6.
pub fn look_within(
    directory: &File,
    path: impl Arg,
    flags: OFlags,
    within: Within,
) -> rustix::io::Result<File> {
    open_within(directory, path, flags | OFlags::PATH, within)
}

/// Opens an existing file. Needs Linux 5.6.
pub fn open_within(
    directory: &File,
    path: impl Arg,
    flags: OFlags,
    within: Within,
) -> rustix::io::Result<File> {
    let resolve = match within {
        Within::Root => ResolveFlags::IN_ROOT,
        Within::Mount => ResolveFlags::NO_XDEV,
        Within::DirectoryWithoutLinks => ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS,
        Within::MountWithoutLinks => ResolveFlags::NO_XDEV | ResolveFlags::NO_SYMLINKS,
    };
    openat2(directory, path, flags | OFlags::CLOEXEC, Mode::empty(), resolve).map(File::from)
}

/// The system call of this name, repeated while it is disturbed. Use it in place of rustix's.
///
/// With `IN_ROOT` or `BENEATH`, the kernel answers `EAGAIN` if a lookup passes `..` while anything on the host is
/// renamed or mounted. Ordinary images have such links, as `/var/run` to `../run`.
pub fn openat2(
    directory: impl AsFd,
    path: impl Arg,
    flags: OFlags,
    mode: Mode,
    resolve: ResolveFlags,
) -> rustix::io::Result<OwnedFd> {
    path.into_with_c_str(|path| {
        for _ in 0..MAX_LOOKUPS {
            match rustix::fs::openat2(&directory, path, flags, mode, resolve) {
                Err(Errno::AGAIN) => {}
                opened => return opened,
            }
        }
        Err(Errno::AGAIN)
    })
}

/// Sets the group of a file of [`look`], which may be a link.
pub fn set_group(file: &File, group: u32) -> io::Result<()> {
    Ok(chownat(file, c"", None, Some(Gid::from_raw(group)), AtFlags::EMPTY_PATH)?)
}

/// A descriptor that becomes readable when the file, or an entry of the directory, changes.
pub fn watch(path: &Path) -> io::Result<OwnedFd> {
    let changes = inotify::init(CreateFlags::CLOEXEC)?;
    let kinds =
        WatchFlags::CLOSE_WRITE | WatchFlags::MOVE | WatchFlags::CREATE | WatchFlags::DELETE;
    inotify::add_watch(&changes, path, kinds)?;
    Ok(changes)
}

/// Reads from a Unix socket: the number of bytes, and the last descriptor that came with them. No child inherits it.
pub fn receive(socket: &impl AsRawFd, bytes: &mut [u8]) -> io::Result<(usize, Option<OwnedFd>)> {
    // Room for the kernel's maximum: descriptors of a truncated message could not be closed.
    let mut control = nix::cmsg_space!([RawFd; 253]);
    let (mut slices, flags) = ([IoSliceMut::new(bytes)], MsgFlags::MSG_CMSG_CLOEXEC);
    let received = recvmsg::<()>(socket.as_raw_fd(), &mut slices, Some(&mut control), flags)?;
    let mut last = None;
    for message in received.cmsgs()? {
        let ControlMessageOwned::ScmRights(descriptors) = message else { continue };
        for raw in descriptors {
            // SAFETY: the kernel has just made this descriptor, and nothing else knows it.
            last = Some(unsafe { OwnedFd::from_raw_fd(raw) });
        }
    }
    Ok((received.bytes, last))
}

/// Makes `to` share all blocks of `from`. Fails on a file system without clones.
pub fn clone_file(from: &File, to: &File) -> io::Result<()> {
    Ok(rustix::fs::ioctl_ficlone(to, from)?)
}

/// Clones or else copies up to `length` bytes between two offsets, and returns their number.
pub fn copy_range(
    from: &File,
    mut source: u64,
    to: &File,
    mut target: u64,
    length: u64,
) -> io::Result<u64> {
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    Ok(rustix::fs::copy_file_range(from, Some(&mut source), to, Some(&mut target), length)? as u64)
}

/// True for a file on tmpfs.
pub fn is_in_memory(file: &File) -> bool {
    fstatfs(file).is_ok_and(|found| found.filesystem_type() == TMPFS_MAGIC)
}
