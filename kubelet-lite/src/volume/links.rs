//! The entries by which containers reach the files of an [`atomic`](super::atomic) volume.
//!
//! Each is a link into `..data`, unless it is a mount point or lies on the way to one. A mount behind the
//! link would go with the old files at the next update. So there the entry is a directory with further
//! links, or a file with a copy of the content for the containers that do not cover it. Blocking.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, fchown, symlink};
use std::path::{Path, PathBuf};

use base::file::optional;
use rustix::fs::OFlags;

use super::atomic::DATA;
use crate::runtime::host::kernel::{Within, open_within};
use crate::runtime::host::untrusted;

/// Makes the entries show what `..data` has.
pub(super) fn update(volume: &Path) -> io::Result<()> {
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        let wanted = names(&volume.join(DATA).join(&directory))?;
        let present = names(&volume.join(&directory))?;
        for name in wanted.difference(&present) {
            let path = directory.join(name);
            unless_present(symlink(target(&path), volume.join(&path)))?;
        }
        for name in present {
            let path = directory.join(&name);
            let place = volume.join(&path);
            let found = optional(place.symlink_metadata())?.filter(|_| !is_reserved(&path));
            let Some(found) = found else { continue };
            if found.is_dir() {
                directories.push(path);
            } else if found.is_file() {
                fill(volume, &path)?;
            } else if !wanted.contains(&name)
                && place.read_link().is_ok_and(|to| to == target(&path))
            {
                fs::remove_file(place)?;
            }
        }
    }
    Ok(())
}

/// Creates a mount point, which stays for the volume's life. `path` is relative and has no `..`.
pub(super) fn make_mount_point(volume: &Path, path: &Path, is_directory: bool) -> io::Result<()> {
    let (mut place, mut has_replaced) = (volume.to_owned(), false);
    let mut parts = path.iter().peekable();
    while let Some(name) = parts.next() {
        place.push(name);
        if place.is_symlink() {
            fs::remove_file(&place)?;
            has_replaced = true;
        }
        unless_present(match is_directory || parts.peek().is_some() {
            true => DirBuilder::new().mode(0o755).create(&place),
            false => File::create_new(&place).map(drop),
        })?;
        if place.is_symlink() {
            return Err(io::Error::other("the volume is being updated"));
        }
    }
    if has_replaced { update(volume) } else { Ok(()) }
}

/// True for `..data` and the directories that it leads to.
pub(super) fn is_reserved(path: &Path) -> bool {
    path.as_os_str().as_encoded_bytes().starts_with(b"..")
}

fn target(path: &Path) -> PathBuf {
    let up: PathBuf = path.iter().skip(1).map(|_| "..").collect();
    up.join(DATA).join(path)
}

/// Empty unless `directory` is one.
fn names(directory: &Path) -> io::Result<BTreeSet<OsString>> {
    match fs::read_dir(directory) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(BTreeSet::new())
        }
        entries => {
            let mut names = BTreeSet::new();
            for entry in entries? {
                names.insert(entry?.file_name());
            }
            Ok(names)
        }
    }
}

fn unless_present(created: io::Result<()>) -> io::Result<()> {
    created
        .or_else(|error| if error.kind() == ErrorKind::AlreadyExists { Ok(()) } else { Err(error) })
}

/// Writes in place, because a new file would lose the mounts on the old one.
fn fill(volume: &Path, path: &Path) -> io::Result<()> {
    let source = volume.join(DATA).join(path);
    let metadata = source.metadata().ok().filter(fs::Metadata::is_file);
    let content = if metadata.is_some() { fs::read(&source)? } else { vec![] };
    if untrusted::holds(&volume.join(path), &content) {
        return Ok(());
    }
    let flags = OFlags::WRONLY | OFlags::TRUNC | OFlags::NONBLOCK;
    let mut file = match open_within(&File::open(volume)?, path, flags, Within::MountWithoutLinks) {
        // A container's mount has propagated here: the file is another volume's.
        Err(rustix::io::Errno::XDEV) => return Ok(()),
        opened => opened?,
    };
    if let Some(metadata) = metadata {
        fchown(&file, Some(metadata.uid()), Some(metadata.gid()))?;
        file.set_permissions(metadata.permissions())?;
    }
    file.write_all(&content)
}

#[cfg(test)]
mod tests {
    use super::super::atomic::{Entry, Group, write};
    use super::*;

    #[test]
    fn mount_points_survive_updates_and_hide_no_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let volume = directory.path();
        let set = |paths: &[&str], text: &str| {
            let entry = Entry { content: text.into(), mode: 0o644, user: None };
            let payload = paths.iter().map(|path| ((*path).to_owned(), entry.clone())).collect();
            write(volume, &payload, Group(None), "t").expect("written");
        };
        let read = |path: &str| fs::read_to_string(volume.join(path)).ok();
        set(&["key", "conf/a", "conf/b"], "old");
        let points = [("key", false), ("conf/extra", true), ("new/file", false)];
        for (path, is_directory) in points {
            make_mount_point(volume, Path::new(path), is_directory).expect("made");
        }
        let inodes =
            || points.map(|(path, _)| volume.join(path).symlink_metadata().expect("there").ino());
        let before = inodes();
        assert_eq!(["key", "conf/a"].map(read), [Some("old".to_owned()), Some("old".to_owned())]);

        set(&["key", "conf/a", "new/c"], "new");
        for path in ["key", "conf/a", "new/c"] {
            assert_eq!(read(path).as_deref(), Some("new"), "{path}");
        }
        assert!(!volume.join("conf/b").is_symlink());
        set(&["other"], "new");
        assert_eq!(read("key").as_deref(), Some(""), "the content of a removed key is gone");
        assert_eq!(inodes(), before);
    }
}
