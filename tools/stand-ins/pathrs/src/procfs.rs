//! Files of `/proc`, in a process whose mounts a pod may have chosen.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::fd::OwnedFd;
use std::path::Path;

use rustix::fs::{
    MemfdFlags, Mode, OFlags, PROC_SUPER_MAGIC, ResolveFlags, fstat, fstatfs, memfd_create,
};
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
        let path = match base {
            ProcfsBase::ProcRoot => path.as_ref().to_owned(),
            ProcfsBase::ProcSelf => Path::new("self").join(path),
        };
        open(&path, flags.0).map_err(|error| Error::new(&Path::new(PROC).join(path), error))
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
    fn no_path_leads_out_of_proc() -> Result<(), Box<dyn std::error::Error>> {
        let open = |path| ProcfsHandle.open(ProcfsBase::ProcSelf, path, OpenFlags::O_RDONLY);
        assert!(io::read_to_string(open("mountinfo")?)?.contains(" /proc "));
        for path in ["exe", "root/dev/null", "../../dev/null", "/dev/null"] {
            assert!(open(path).is_err(), "{path}");
        }
        Ok(())
    }
}
