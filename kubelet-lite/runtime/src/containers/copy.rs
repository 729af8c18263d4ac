//! Copies of an image's directories. No container has run in the source yet, so its paths stay as they are.

use std::collections::HashMap;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{
    AtFlags, CWD, FileType, Mode, Timespec, Timestamps, XattrFlags, lgetxattr, llistxattr,
    lsetxattr, mknodat, utimensat,
};

/// The kernel's limit for a list of extended attributes, and for one value.
const XATTR_BYTES: usize = 1 << 16;

/// Creates `to` as a copy of `from`, with owners, modes, times, links and extended attributes. An error
/// names the path below `from`. Blocking.
pub(super) fn tree(from: &Path, to: &Path) -> io::Result<()> {
    let pending = vec![PathBuf::new()];
    let mut copier = Copier { from, to, pending, linked: HashMap::new(), made: vec![] };
    let named = |path: &Path, error| io::Error::other(format!("copy {path:?}: {error}"));
    while let Some(path) = copier.pending.pop() {
        copier.entry(&path).map_err(|error| named(&path, error))?;
    }
    // Last, because new entries change the time of their directory.
    for path in copier.made.iter().rev() {
        attributes(&from.join(path), &to.join(path)).map_err(|error| named(path, error))?;
    }
    Ok(())
}

struct Copier<'a> {
    from: &'a Path,
    to: &'a Path,
    pending: Vec<PathBuf>,
    /// The first copy of each file with several names, by device and inode.
    linked: HashMap<(u64, u64), PathBuf>,
    /// Directories whose attributes are still to be set.
    made: Vec<PathBuf>,
}

impl Copier<'_> {
    fn entry(&mut self, path: &Path) -> io::Result<()> {
        let (from, to) = (self.from.join(path), self.to.join(path));
        let metadata = from.symlink_metadata()?;
        if metadata.is_dir() {
            fs::create_dir(to)?;
            self.made.push(path.to_owned());
            for entry in fs::read_dir(from)? {
                self.pending.push(path.join(entry?.file_name()));
            }
            return Ok(());
        }
        if metadata.nlink() > 1 {
            let identity = (metadata.dev(), metadata.ino());
            if let Some(first) = self.linked.get(&identity) {
                return fs::hard_link(first, to);
            }
            self.linked.insert(identity, to.clone());
        }
        content(&from, &to, &metadata)?;
        attributes(&from, &to)
    }
}

fn content(from: &Path, to: &Path, metadata: &Metadata) -> io::Result<()> {
    match FileType::from_raw_mode(metadata.mode()) {
        FileType::RegularFile => fs::copy(from, to).map(drop),
        FileType::Symlink => symlink(from.read_link()?, to),
        kind => Ok(mknodat(CWD, to, kind, Mode::RUSR, metadata.rdev())?),
    }
}

/// The owner comes first: its change clears set-user-ID bits and capabilities.
fn attributes(from: &Path, to: &Path) -> io::Result<()> {
    let metadata = from.symlink_metadata()?;
    lchown(to, Some(metadata.uid()), Some(metadata.gid()))?;
    if !metadata.is_symlink() {
        fs::set_permissions(to, metadata.permissions())?;
    }
    extended_attributes(from, to);
    let time = Timespec { tv_sec: metadata.mtime(), tv_nsec: metadata.mtime_nsec() };
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(utimensat(CWD, to, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}

/// Best effort, as for layers: file systems and security modules refuse many.
fn extended_attributes(from: &Path, to: &Path) {
    let mut names = vec![0_u8; XATTR_BYTES];
    let length = llistxattr(from, names.as_mut_slice()).unwrap_or(0);
    for name in names[..length].split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
        let mut value = vec![0_u8; XATTR_BYTES];
        let copied = lgetxattr(from, name, value.as_mut_slice())
            .and_then(|length| lsetxattr(to, name, &value[..length], XattrFlags::empty()));
        if let Err(error) = copied {
            let name = String::from_utf8_lossy(name);
            tracing::debug!(%error, path = ?to, ?name, "an extended attribute is not copied");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    #[ignore = "needs root"]
    fn a_copy_has_the_owners_modes_times_and_links() {
        ::tests::require_root();
        let directory = tempfile::tempdir().unwrap();
        let (from, to) = (directory.path().join("from"), directory.path().join("to"));
        fs::create_dir_all(from.join("below")).unwrap();
        fs::write(from.join("below/file"), "content").unwrap();
        fs::hard_link(from.join("below/file"), from.join("twin")).unwrap();
        symlink(directory.path(), from.join("link")).unwrap();
        mknodat(CWD, from.join("pipe"), FileType::Fifo, Mode::RWXU, 0).unwrap();
        for (name, mode) in [("", 0o1777), ("below", 0o2750), ("twin", 0o4755)] {
            lchown(from.join(name), Some(999), Some(998)).unwrap();
            fs::set_permissions(from.join(name), PermissionsExt::from_mode(mode)).unwrap();
        }
        tree(&from, &to).unwrap();
        for name in ["", "below", "below/file", "twin", "link", "pipe"] {
            let [ours, theirs] = [&to, &from].map(|root| {
                let of = root.join(name).symlink_metadata().unwrap();
                (of.mode(), of.uid(), of.gid(), of.modified().unwrap(), of.nlink())
            });
            assert_eq!(ours, theirs, "{name}");
        }
        assert_eq!(fs::read(to.join("twin")).unwrap(), b"content");
    }
}
