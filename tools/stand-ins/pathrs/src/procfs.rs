//! Files of `/proc`, in a process whose mounts a pod may have chosen.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use rustix::fs::{
    MemfdFlags, Mode, OFlags, PROC_SUPER_MAGIC, ResolveFlags, fstat, fstatfs, memfd_create, openat,
    readlinkat,
};
use rustix::io::Errno;
use rustix::mount::{FsMountFlags, FsOpenFlags, MountAttrFlags, fsconfig_create, fsmount, fsopen};

use crate::error::Error;
use crate::flags::OpenFlags;
use crate::lookup;

const PROC: &str = "/proc";
/// The inode of the top of every procfs.
const ROOT_INODE: u64 = 1;

/// The directory in which a path begins.
#[derive(Clone, Copy, Debug)]
pub enum ProcfsBase {
    ProcRoot,
    ProcSelf,
    ProcThreadSelf,
    ProcPid(u32),
}

impl ProcfsBase {
    /// Calls `access` with the path from the top of `/proc`.
    fn with<T>(self, path: &Path, access: impl FnOnce(&Path) -> io::Result<T>) -> Result<T, Error> {
        let path = match self {
            Self::ProcRoot => path.to_owned(),
            Self::ProcSelf => Path::new("self").join(path),
            Self::ProcThreadSelf => Path::new("thread-self").join(path),
            Self::ProcPid(pid) => Path::new(&pid.to_string()).join(path),
        };
        access(&path).map_err(|error| Error::new(&Path::new(PROC).join(path), error))
    }
}

/// Opens the kernel's own files, and never one that is mounted in their place.
#[derive(Debug)]
pub struct ProcfsHandle;

impl ProcfsHandle {
    pub fn new() -> Result<Self, Error> {
        Ok(Self)
    }

    /// For `mountinfo`, returns a copy that is UTF-8.
    pub fn open(
        &self,
        base: ProcfsBase,
        path: impl AsRef<Path>,
        flags: OpenFlags,
    ) -> Result<File, Error> {
        base.with(path.as_ref(), |path| open(path, flags.0))
    }

    /// The target of a link such as `fd/3`.
    pub fn readlink(&self, base: ProcfsBase, path: impl AsRef<Path>) -> Result<PathBuf, Error> {
        base.with(path.as_ref(), |path| {
            let target = readlinkat(open(path, OFlags::PATH)?, "", Vec::new())?;
            Ok(OsString::from_vec(target.into_bytes()).into())
        })
    }

    /// Opens the file to which a link such as `fd/3` leads.
    pub fn open_follow(
        &self,
        base: ProcfsBase,
        path: impl AsRef<Path>,
        flags: OpenFlags,
    ) -> Result<File, Error> {
        base.with(path.as_ref(), |path| {
            let (parent, name) = path.parent().zip(path.file_name()).ok_or(Errno::INVAL)?;
            let parent = open(parent, OFlags::PATH | OFlags::DIRECTORY)?;
            // The last step cannot be confined, so this first fails if a mount covers the link.
            lookup::open(
                &parent,
                name.as_ref(),
                OFlags::PATH | OFlags::NOFOLLOW,
                Mode::empty(),
                ResolveFlags::NO_XDEV,
            )?;
            Ok(openat(&parent, name, flags.0 | OFlags::CLOEXEC, Mode::empty())?.into())
        })
    }
}

/// Every handle reaches all of `/proc`, so there is nothing to choose.
#[derive(Debug, Default)]
pub struct ProcfsHandleBuilder;

impl ProcfsHandleBuilder {
    pub fn new() -> Self {
        Self
    }

    pub fn unmasked(self) -> Self {
        self
    }

    pub fn build(self) -> Result<ProcfsHandle, Error> {
        ProcfsHandle::new()
    }
}

fn open(path: &Path, flags: OFlags) -> io::Result<File> {
    let open_in = |proc: OwnedFd| {
        let confinement = ResolveFlags::BENEATH | ResolveFlags::NO_XDEV;
        lookup::open(&proc, path, flags | OFlags::NOFOLLOW, Mode::empty(), confinement)
    };
    // A mount of our own needs privileges and time, but helps where parts of `/proc` are covered or read-only.
    let opened = mounted_proc().and_then(open_in).or_else(|error| match private_proc() {
        Ok(proc) => open_in(proc),
        Err(_) => Err(error),
    });
    let file = File::from(opened?);
    if path.ends_with("mountinfo") { escaped_copy(file) } else { Ok(file) }
}

fn mounted_proc() -> io::Result<OwnedFd> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let proc = rustix::fs::open(PROC, flags, Mode::empty())?;
    if fstatfs(&proc)?.f_type != PROC_SUPER_MAGIC || fstat(&proc)?.st_ino != ROOT_INODE {
        return Err(io::Error::other("another mount covers /proc"));
    }
    Ok(proc)
}

/// A new procfs that is attached nowhere.
fn private_proc() -> io::Result<OwnedFd> {
    let context = fsopen("proc", FsOpenFlags::FSOPEN_CLOEXEC)?;
    fsconfig_create(&context)?;
    let attributes = MountAttrFlags::MOUNT_ATTR_NOSUID
        | MountAttrFlags::MOUNT_ATTR_NODEV
        | MountAttrFlags::MOUNT_ATTR_NOEXEC;
    Ok(fsmount(&context, FsMountFlags::FSMOUNT_CLOEXEC, attributes)?)
}

fn escaped_copy(mut table: File) -> io::Result<File> {
    let mut bytes = Vec::new();
    table.read_to_end(&mut bytes)?;
    let mut copy = File::from(memfd_create("mountinfo", MemfdFlags::CLOEXEC)?);
    copy.write_all(escape(&bytes).as_bytes())?;
    copy.rewind()?;
    Ok(copy)
}

/// Writes the bytes that are not UTF-8 in octal, as the kernel does with blanks. Different names stay different.
fn escape(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bytes_that_are_not_utf8_are_escaped() {
        assert_eq!(escape(b"/B\xfcro /B\xc3\xbcro \xe2\x82\n"), "/B\\374ro /Büro \\342\\202\n");
    }

    #[test]
    fn a_descriptors_link_can_be_read_and_followed() -> Result<(), Box<dyn std::error::Error>> {
        use std::os::fd::AsRawFd;

        let mut file = tempfile::NamedTempFile::new()?;
        file.write_all(b"content")?;
        let (base, link) = (ProcfsBase::ProcThreadSelf, format!("fd/{}", file.as_raw_fd()));
        assert_eq!(ProcfsHandle.readlink(base, &link)?, file.path().canonicalize()?);
        let followed = ProcfsHandle.open_follow(base, &link, OpenFlags::O_RDONLY)?;
        assert_eq!(io::read_to_string(followed)?, "content");
        assert!(ProcfsHandle.open_follow(base, "root/dev/null", OpenFlags::O_RDONLY).is_err());
        Ok(())
    }

    #[test]
    fn no_path_leads_out_of_proc() -> Result<(), Box<dyn std::error::Error>> {
        let open = |path| ProcfsHandle.open(ProcfsBase::ProcSelf, path, OpenFlags::O_RDONLY);
        assert!(io::read_to_string(open("mountinfo")?)?.contains(" /proc "));
        for path in ["exe", "root/dev/null", "../../dev/null", "/dev/null"] {
            assert!(open(path).is_err(), "{path}");
        }
        Ok(())
    }
}
