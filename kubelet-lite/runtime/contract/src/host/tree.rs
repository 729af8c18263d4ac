//! Walks of directory trees that a pod controls, and may change meanwhile.
//!
//! Each entry is opened once, relative to its directory, and is used by that descriptor. A walk follows no link and
//! enters no mount. It needs no stack and few descriptors, however deep the tree is.

use std::ffi::{CStr, CString};
use std::fs::{self, File, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{io, mem};

use rustix::fs::{AtFlags, CWD, Dir, Mode, OFlags, openat, unlinkat};
use rustix::io::Errno;

use super::kernel::{Within, look, look_within};

/// Levels whose directories stay open. Deeper ones are opened again on the way back.
const OPEN_LEVELS: usize = 32;

pub struct Entry<'a> {
    parent: &'a File,
    name: &'a CStr,
    /// Opened with `O_PATH`.
    pub file: &'a File,
    pub metadata: Metadata,
}

type Visit<'a> = dyn FnMut(Entry<'_>) -> io::Result<()> + 'a;

/// A directory above the current one.
struct Level {
    open: Option<File>,
    identity: (u64, u64),
    /// The subdirectory that was entered, and those that are still to come.
    entered: CString,
    pending: Vec<CString>,
}

/// Visits all that is below `root`, a directory after its content. Blocking.
pub fn walk(root: &Path, visit: impl FnMut(Entry<'_>) -> io::Result<()>) -> io::Result<()> {
    walk_or_skip(root, |_| false, visit)
}

/// As [`walk`], but a directory that this user may not read counts as empty if `skip` says so.
pub fn walk_or_skip(
    root: &Path,
    mut skip: impl FnMut(&File) -> bool,
    mut visit: impl FnMut(Entry<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let mut enter = |directory: &File, visit: &mut Visit<'_>| match visit_files(directory, visit) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied && skip(directory) => {
            Ok(Vec::new())
        }
        listed => listed,
    };
    let mut current = look(CWD, root, OFlags::empty())?;
    let mut pending = enter(&current, &mut visit)?;
    let mut above: Vec<Level> = Vec::new();
    loop {
        if let Some(entered) = pending.pop() {
            let Some(child) = look_at(&current, &entered)? else { continue };
            let pending = mem::replace(&mut pending, enter(&child, &mut visit)?);
            let parent = mem::replace(&mut current, child);
            let identity = identity(&parent)?;
            let open = (above.len() < OPEN_LEVELS).then_some(parent);
            above.push(Level { open, identity, entered, pending });
        } else if let Some(level) = above.pop() {
            let parent = level.open.map_or_else(|| parent_of(&current, level.identity), Ok)?;
            let metadata = current.metadata()?;
            visit(Entry { parent: &parent, name: &level.entered, file: &current, metadata })?;
            (current, pending) = (parent, level.pending);
        } else {
            return Ok(());
        }
    }
}

/// Removes a directory with its content. Fails if there is a mount in it, whose files stay. Blocking.
pub fn remove(directory: &Path) -> io::Result<()> {
    if directory.symlink_metadata()?.is_symlink() {
        return fs::remove_file(directory);
    }
    walk(directory, |entry| {
        let flags = if entry.metadata.is_dir() { AtFlags::REMOVEDIR } else { AtFlags::empty() };
        match unlinkat(entry.parent, entry.name, flags) {
            Ok(()) | Err(Errno::NOENT) => Ok(()),
            Err(errno) => Err(errno.into()),
        }
    })?;
    fs::remove_dir(directory)
}

/// Visits the entries that are no directories, and returns the names of the others.
fn visit_files(parent: &File, visit: &mut Visit<'_>) -> io::Result<Vec<CString>> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let entries = match openat(parent, c".", flags, Mode::empty()) {
        Err(Errno::NOTDIR | Errno::NOENT) => return Ok(Vec::new()),
        opened => Dir::new(opened?)?,
    };
    let mut directories = Vec::new();
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name();
        if name == c"." || name == c".." {
            continue;
        }
        let Some(file) = look_at(parent, name)? else { continue };
        let metadata = file.metadata()?;
        if metadata.is_dir() {
            directories.push(name.to_owned());
        } else {
            visit(Entry { parent, name, file: &file, metadata })?;
        }
    }
    Ok(directories)
}

/// The entry itself, also if it is a link. `None` if it has gone or is a mount point.
fn look_at(parent: &File, name: &CStr) -> io::Result<Option<File>> {
    let opened = match look_within(parent, name, OFlags::NOFOLLOW, Within::Mount) {
        // Before Linux 5.6, and under old seccomp profiles, only the mount table tells of mounts.
        Err(Errno::NOSYS | Errno::PERM) => look(parent, name, OFlags::NOFOLLOW),
        opened => opened,
    };
    match opened {
        Err(Errno::NOENT | Errno::XDEV) => Ok(None),
        opened => Ok(Some(opened?)),
    }
}

/// Fails if the directory was moved: the walk could leave the tree on its way up.
fn parent_of(directory: &File, expected: (u64, u64)) -> io::Result<File> {
    let parent = look(directory, c"..", OFlags::empty())?;
    match identity(&parent)? == expected {
        true => Ok(parent),
        false => Err(io::Error::other("a directory was moved meanwhile")),
    }
}

fn identity(file: &File) -> io::Result<(u64, u64)> {
    file.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::symlink;

    use nix::mount::{MsFlags, mount};
    use rustix::fs::mkdirat;

    use super::*;
    use crate::host::{disk, mounts};

    /// A directory with an empty `tree`, and `outside/marker`.
    fn scene() -> tempfile::TempDir {
        let scene = tempfile::tempdir().unwrap();
        for name in ["tree", "outside"] {
            fs::create_dir(scene.path().join(name)).unwrap();
        }
        fs::write(scene.path().join("outside/marker"), [1; 1 << 16]).unwrap();
        scene
    }

    #[test]
    fn a_tree_deeper_than_any_path_is_measured_and_removed_on_a_small_stack() {
        let scene = scene();
        let tree = scene.path().join("tree");
        let mut deepest = File::open(&tree).unwrap();
        for _ in 0..3000 {
            mkdirat(&deepest, "d", Mode::RWXU).unwrap();
            deepest = look(&deepest, "d", OFlags::empty()).unwrap();
        }
        let before = disk::usage(&tree);
        let file = openat(&deepest, "f", OFlags::CREATE | OFlags::WRONLY, Mode::RUSR).unwrap();
        File::from(file).write_all(&[1; 1 << 16]).unwrap();
        assert!(disk::usage(&tree) >= before + (1 << 16));
        let small = std::thread::Builder::new().stack_size(128 << 10);
        small.spawn(move || mounts::remove_directory(&tree)).unwrap().join().unwrap().unwrap();
        assert!(!scene.path().join("tree").exists());
    }

    #[test]
    fn a_directory_that_becomes_a_link_is_not_followed() {
        let scene = scene();
        let tree = scene.path().join("tree");
        for name in ["a", "b"] {
            fs::create_dir(tree.join(name)).unwrap();
        }
        let mut visited = Vec::new();
        let swap_the_other = |entry: Entry<'_>| {
            if visited.is_empty() {
                let other = tree.join(if entry.name == c"a" { "b" } else { "a" });
                fs::remove_dir(&other)?;
                symlink("../outside", &other)?;
            }
            visited.push(entry.metadata.is_symlink());
            Ok(())
        };
        walk(&tree, swap_the_other).unwrap();
        assert_eq!(visited, [false, true]);
        remove(&tree).unwrap();
        assert!(scene.path().join("outside/marker").exists());
    }

    #[test]
    #[ignore = "needs root"]
    fn a_mount_is_neither_measured_nor_emptied() {
        ::tests::require_root();
        let scene = scene();
        let (tree, outside) = (scene.path().join("tree"), scene.path().join("outside"));
        let point = tree.join("point");
        fs::create_dir(&point).unwrap();
        mount(Some(&outside), &point, None::<&str>, MsFlags::MS_BIND, None::<&str>).unwrap();
        let (used, removed) = (disk::usage(&tree), remove(&tree));
        mounts::unmount(&point).unwrap();
        assert!(used < 1 << 16 && removed.is_err() && outside.join("marker").exists());
    }
}
