//! The published module, with a handle that escapes the names in the mount table.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::ops::Deref;
use std::path::Path;

use published_pathrs::error::Error;
use published_pathrs::flags::OpenFlags;
use published_pathrs::procfs::ProcfsHandle as PublishedHandle;
pub use published_pathrs::procfs::*;
use rustix::fs::{MemfdFlags, memfd_create};

/// The published handle. It differs only in what [`Self::open`] returns for `mountinfo`.
#[derive(Debug)]
pub struct ProcfsHandle(PublishedHandle);

impl ProcfsHandle {
    pub fn new() -> Result<Self, Error> {
        PublishedHandle::new().map(Self)
    }

    /// For `mountinfo`, returns a copy that is UTF-8.
    pub fn open(
        &self,
        base: ProcfsBase,
        path: impl AsRef<Path>,
        flags: OpenFlags,
    ) -> Result<File, Error> {
        let path = path.as_ref();
        let file = self.0.open(base, path, flags)?;
        if path != Path::new("mountinfo") {
            return Ok(file);
        }
        // Only the published crate can make an `Error`. The table itself is right, or else its reader fails.
        escaped_copy(file).or_else(|_| self.0.open(base, path, flags))
    }
}

impl Deref for ProcfsHandle {
    type Target = PublishedHandle;

    fn deref(&self) -> &PublishedHandle {
        &self.0
    }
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
    fn only_the_mount_table_is_a_copy() -> Result<(), Box<dyn std::error::Error>> {
        let handle = ProcfsHandle::new()?;
        let open = |path| handle.open(ProcfsBase::ProcSelf, path, OpenFlags::O_RDONLY);
        // The kernel's files have no size.
        assert_eq!(open("cgroup")?.metadata()?.len(), 0);
        let table = open("mountinfo")?;
        assert_ne!(table.metadata()?.len(), 0);
        assert!(io::read_to_string(table)?.contains(" /proc "));
        Ok(())
    }
}
