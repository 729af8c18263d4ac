//! Writing a layer's entries into a directory that holds the layers below.
//!
//! The archive is not trusted. The kernel resolves every path with the target as its root (`openat2`
//! with `RESOLVE_IN_ROOT`), so that neither `..` nor a symbolic link of the archive leads out of it,
//! and never follows the last component.
//!
//! A deletion hides what the layers below have, never what the layer itself brings, in whatever order
//! the archive has them.

use std::collections::HashSet;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};

use runtime_contract::host::untrusted::path_of;

use super::entry::{Entry, Kind};
use super::recipe::Recipe;
use crate::image::limits::{MAX_ENTRIES, MAX_PATH_DEPTH};
use runtime_contract::host::kernel::openat2;
use runtime_contract::host::user_namespace::Ids;
use rustix::fs::{
    AtFlags, CWD, FileType, Gid, Mode, OFlags, ResolveFlags, Timespec, Timestamps, Uid, XattrFlags,
    chmodat, chownat, fchmod, fchown, linkat, lsetxattr, makedev, mkdirat, mknodat, openat,
    readlinkat, symlinkat, unlinkat, utimensat,
};
use rustix::io::Errno;

/// Mode of directories for which no layer has an entry.
const IMPLIED_MODE: u32 = 0o755;
const CAPABILITY: &str = "security.capability";
/// Memory for directories whose times are still to be set. Beyond it they are set early, and the few
/// that get further entries keep the time of the unpacking.
const DIRECTORY_BYTES: usize = 32 << 20;
/// Most files are written with one call.
const WRITE_BYTES: usize = 256 << 10;
/// Links on the way to one directory, as in Linux.
const MAX_LINKS: usize = 40;

/// Writes the entries of one layer.
pub(super) struct Writer {
    root: OwnedFd,
    /// False without root's rights: then files belong to the user, and devices are left out.
    privileged: bool,
    /// Paths of this layer, which its own deletions leave alone. They are hashed with a secret key,
    /// so that long paths take no more memory than short ones.
    written: HashSet<u64>,
    /// Inodes of directories that have nothing of the layers below any more. Without them, each
    /// repeated deletion would walk all that the layer has written there.
    cleared: HashSet<u64>,
    hasher: RandomState,
    /// Times of directories, set at the end because writing into them changes them.
    directories: Vec<(PathBuf, i64)>,
    directory_bytes: usize,
    buffer: Vec<u8>,
    recipe: Option<Recipe>,
    /// The root's path as the kernel tells it.
    real_root: PathBuf,
}

impl Writer {
    pub(super) fn open(target: &Path, recipe: Option<Recipe>) -> io::Result<Self> {
        let root = openat(
            CWD,
            target,
            OFlags::DIRECTORY | OFlags::CLOEXEC | OFlags::RDONLY,
            Mode::empty(),
        )?;
        Ok(Self {
            real_root: std::fs::read_link(path_of(&root))?,
            buffer: vec![0; WRITE_BYTES],
            recipe,
            root,
            privileged: rustix::process::geteuid().is_root() && Ids::users().is_complete(),
            written: HashSet::new(),
            cleared: HashSet::new(),
            hasher: RandomState::new(),
            directories: vec![],
            directory_bytes: 0,
        })
    }

    pub(super) fn write(&mut self, entry: Entry, content: &mut impl Read) -> io::Result<()> {
        match &entry.kind {
            Kind::Opaque { directory } => return self.hide_content(directory),
            Kind::Whiteout { hidden } => return self.hide(hidden),
            _ => {}
        }
        let Some(name) = entry.path.file_name() else {
            return self.set_root(&entry);
        };
        let parent = self.parent_of(&entry.path, true)?;
        if entry.kind == Kind::Directory {
            self.make_directory(&parent, name.as_ref())?;
        } else {
            self.remove(&parent, name.as_ref())?;
            self.make(&parent, name.as_ref(), &entry, content)?;
        }
        if !matches!(entry.kind, Kind::HardLink { .. }) {
            self.set_attributes(&parent, name.as_ref(), &entry)?;
        }
        if entry.kind == Kind::Directory {
            self.directories.push((entry.path.clone(), entry.mtime));
            self.directory_bytes += size_of::<(PathBuf, i64)>() + entry.path.as_os_str().len();
            if self.directory_bytes > DIRECTORY_BYTES {
                self.finish();
            }
        }
        self.note(&entry.path)
    }

    fn make(
        &mut self,
        parent: &OwnedFd,
        name: &Path,
        entry: &Entry,
        content: &mut impl Read,
    ) -> io::Result<()> {
        let device = |file_type, major, minor| {
            let made = mknodat(
                parent,
                name,
                file_type,
                Mode::from_raw_mode(entry.mode),
                makedev(major, minor),
            );
            self.unless_unprivileged(made)
        };
        match &entry.kind {
            Kind::File => self.write_file(parent, name, content)?,
            Kind::SparseFile(Some(sparse)) => {
                sparse.expand(content, &create_file(parent, name)?)?
            }
            Kind::SparseFile(None) => {
                fill(&create_file(parent, name)?, content, &mut self.buffer)?;
            }
            Kind::Symlink { target } => symlinkat(target, parent, name)?,
            Kind::HardLink { target } => {
                let source = self.parent_of(target, false)?;
                let source_name = target.file_name().ok_or(io::ErrorKind::InvalidInput)?;
                linkat(&source, source_name, parent, name, AtFlags::empty())?;
            }
            Kind::CharacterDevice { major, minor } => {
                device(FileType::CharacterDevice, *major, *minor)?;
            }
            Kind::BlockDevice { major, minor } => device(FileType::BlockDevice, *major, *minor)?,
            Kind::Fifo => mknodat(parent, name, FileType::Fifo, Mode::from_raw_mode(0o600), 0)?,
            Kind::Directory | Kind::Whiteout { .. } | Kind::Opaque { .. } => {
                unreachable!("directories and whiteouts are written elsewhere")
            }
        }
        Ok(())
    }

    fn write_file(
        &mut self,
        parent: &OwnedFd,
        name: &Path,
        content: &mut impl Read,
    ) -> io::Result<()> {
        let file = create_file(parent, name)?;
        // Links may have led elsewhere than the entry's path says. If the kernel cannot tell where, the recipe keeps
        // the content itself.
        let real = std::fs::read_link(path_of(&file)).unwrap_or_default();
        let mut copy = || fill(&file, content, &mut self.buffer);
        match (&self.recipe, real.strip_prefix(&self.real_root)) {
            (Some(recipe), Ok(path)) => recipe.refer((&file, path), copy),
            (None, _) | (_, Err(_)) => copy().map(drop),
        }
    }

    /// Owner before mode, because a change of owner clears the set-user-ID bits.
    fn set_attributes(&self, parent: &OwnedFd, name: &Path, entry: &Entry) -> io::Result<()> {
        let made = rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW);
        if let (Err(Errno::NOENT), false) = (&made, self.privileged) {
            return Ok(()); // A device that could not be made.
        }
        let owner = (Some(Uid::from_raw(entry.uid)), Some(Gid::from_raw(entry.gid)));
        let owned = chownat(parent, name, owner.0, owner.1, AtFlags::SYMLINK_NOFOLLOW);
        self.unless_unprivileged(owned)?;
        if !matches!(entry.kind, Kind::Symlink { .. }) {
            chmodat(parent, name, Mode::from_raw_mode(entry.mode), AtFlags::empty())?;
        }
        for (xattr, value) in &entry.xattrs {
            let path = path_of(parent);
            let set = lsetxattr(path.join(name), xattr.as_str(), value, XattrFlags::empty());
            // Best effort, since file systems and security modules refuse many. But a program that
            // lacks its capabilities fails later, for no visible reason.
            if let (CAPABILITY, true, Err(errno)) = (xattr.as_str(), self.privileged, set) {
                return Err(io::Error::other(format!("its capabilities cannot be set: {errno}")));
            }
        }
        Ok(utimensat(parent, name, &times(entry.mtime), AtFlags::SYMLINK_NOFOLLOW)?)
    }

    fn set_root(&mut self, entry: &Entry) -> io::Result<()> {
        if entry.kind != Kind::Directory {
            return Err(io::Error::other("the root is not a directory"));
        }
        let owner = (Some(Uid::from_raw(entry.uid)), Some(Gid::from_raw(entry.gid)));
        self.unless_unprivileged(fchown(&self.root, owner.0, owner.1))?;
        Ok(fchmod(&self.root, Mode::from_raw_mode(entry.mode))?)
    }

    /// Removes a path as far as the layers below have it.
    fn hide(&mut self, path: &Path) -> io::Result<()> {
        let name: &Path = path.file_name().ok_or(io::ErrorKind::InvalidInput)?.as_ref();
        match self.parent_of(path, false) {
            Ok(parent) => self.remove_lower(&parent, name, path),
            Err(_) => Ok(()), // Nothing is there to be hidden.
        }
    }

    fn hide_content(&mut self, directory: &Path) -> io::Result<()> {
        let Ok(opened) = self.directory(directory, false) else {
            return Ok(());
        };
        self.clear(&opened, directory)
    }

    fn remove_lower(&mut self, parent: &OwnedFd, name: &Path, path: &Path) -> io::Result<()> {
        if !self.written.contains(&self.hasher.hash_one(path)) {
            return self.remove(parent, name);
        }
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let Ok(directory) = openat(parent, name, flags, Mode::empty()) else {
            return Ok(()); // A file of this layer.
        };
        self.clear(&directory, path)
    }

    fn clear(&mut self, directory: &OwnedFd, path: &Path) -> io::Result<()> {
        let stat = rustix::fs::fstat(directory)?;
        if !self.cleared.insert(self.hasher.hash_one((stat.st_dev, stat.st_ino))) {
            return Ok(());
        }
        for name in names_in(directory)? {
            self.remove_lower(directory, &name, &path.join(&name))?;
        }
        Ok(())
    }

    /// Records a path and the directories above it as this layer's.
    fn note(&mut self, path: &Path) -> io::Result<()> {
        for ancestor in path.ancestors() {
            if !self.written.insert(self.hasher.hash_one(ancestor)) {
                break;
            }
        }
        match self.written.len() > MAX_ENTRIES {
            true => Err(io::Error::other(format!("over the limit of {MAX_ENTRIES} entries"))),
            false => Ok(()),
        }
    }

    fn parent_of(&self, path: &Path, create: bool) -> io::Result<OwnedFd> {
        self.directory(path.parent().unwrap_or(Path::new("")), create)
    }

    /// Opens a directory below the root. With `create`, missing ones are made.
    fn directory(&self, path: &Path, create: bool) -> io::Result<OwnedFd> {
        match self.resolve(path) {
            Err(Errno::NOENT | Errno::NOTDIR) if create => self.create_directories(path),
            other => Ok(other?),
        }
    }

    /// As containerd, it makes the target of a dangling link, and replaces a file that is in the way.
    fn create_directories(&self, path: &Path) -> io::Result<OwnedFd> {
        let (mut real, mut rest, mut links) = (PathBuf::new(), path.to_owned(), 0);
        loop {
            let mut components = rest.components();
            let Some(first) = components.next() else { return Ok(self.resolve(&real)?) };
            let mut next = components.as_path().to_owned();
            match first {
                Component::RootDir => real.clear(),
                Component::ParentDir => drop(real.pop()),
                Component::CurDir | Component::Prefix(_) => {}
                Component::Normal(name) => {
                    let parent = self.resolve(&real)?;
                    match readlinkat(&parent, name, Vec::new()) {
                        Ok(_) if links == MAX_LINKS => return Err(Errno::LOOP.into()),
                        Ok(target) => {
                            links += 1;
                            next = Path::new(std::ffi::OsStr::from_bytes(target.as_bytes()))
                                .join(next);
                        }
                        Err(_) => {
                            self.make_directory(&parent, name.as_ref())?;
                            real.push(name);
                        }
                    }
                }
            }
            rest = next;
        }
    }

    /// An existing directory stays. Anything else, also a link to a directory, is replaced.
    fn make_directory(&self, parent: &OwnedFd, name: &Path) -> io::Result<()> {
        match create_directory(parent, name) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            other => return other,
        }
        let stat = rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?;
        if FileType::from_raw_mode(stat.st_mode) == FileType::Directory {
            return Ok(());
        }
        self.remove(parent, name)?;
        create_directory(parent, name)
    }

    /// Removes whatever has this name, without following it. Idempotent.
    fn remove(&self, parent: &OwnedFd, name: &Path) -> io::Result<()> {
        let stat = match rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => return Ok(()),
            stat => stat?,
        };
        let path = path_of(parent).join(name);
        self.recipe.iter().try_for_each(|recipe| recipe.rescue(&path))?;
        match FileType::from_raw_mode(stat.st_mode) {
            FileType::Directory => std::fs::remove_dir_all(path),
            _ => Ok(unlinkat(parent, name, AtFlags::empty())?),
        }
    }

    fn resolve(&self, path: &Path) -> Result<OwnedFd, Errno> {
        let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
        openat2(
            self.root.as_fd(),
            path,
            OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC,
            Mode::empty(),
            ResolveFlags::IN_ROOT | ResolveFlags::NO_MAGICLINKS,
        )
    }

    fn unless_unprivileged(&self, result: Result<(), Errno>) -> io::Result<()> {
        match result {
            // Ids that the user namespace lacks are invalid.
            Err(Errno::PERM | Errno::INVAL) if !self.privileged => Ok(()),
            other => Ok(other?),
        }
    }

    pub(super) fn finish(&mut self) {
        self.directory_bytes = 0;
        for (path, mtime) in std::mem::take(&mut self.directories).into_iter().rev() {
            let Some(name) = path.file_name() else {
                continue;
            };
            // Best effort: a later entry may have replaced the directory.
            if let Ok(parent) = self.parent_of(&path, false) {
                let _ = utimensat(&parent, name, &times(mtime), AtFlags::SYMLINK_NOFOLLOW);
            }
        }
    }
}

fn create_file(parent: &OwnedFd, name: &Path) -> io::Result<File> {
    let flags = OFlags::CREATE | OFlags::EXCL | OFlags::WRONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(openat(parent, name, flags, Mode::from_raw_mode(0o600))?.into())
}

/// Copies in pieces as large as the buffer, however little the decompressor yields at a time.
fn fill(mut file: &File, content: &mut impl Read, buffer: &mut [u8]) -> io::Result<u64> {
    let (mut filled, mut total) = (0, 0);
    loop {
        let read = content.read(&mut buffer[filled..])?;
        filled += read;
        if read == 0 || filled == buffer.len() {
            file.write_all(&buffer[..filled])?;
            total += std::mem::take(&mut filled) as u64;
        }
        if read == 0 {
            return Ok(total);
        }
    }
}

/// With the mode of implied directories, whatever the process's umask.
fn create_directory(parent: &OwnedFd, name: &Path) -> io::Result<()> {
    // Through links a short path leads to any depth. The second half is for the path of the root.
    let real = std::fs::read_link(path_of(parent))?;
    if real.components().count() > 2 * MAX_PATH_DEPTH {
        let reason = format!("over the limit of {MAX_PATH_DEPTH} nested directories");
        return Err(io::Error::other(reason));
    }
    let mode = Mode::from_raw_mode(IMPLIED_MODE);
    mkdirat(parent, name, mode)?;
    Ok(chmodat(parent, name, mode, AtFlags::empty())?)
}

fn names_in(directory: &OwnedFd) -> io::Result<Vec<PathBuf>> {
    let flags = OFlags::DIRECTORY | OFlags::CLOEXEC | OFlags::RDONLY;
    let mut names = vec![];
    for child in rustix::fs::Dir::new(openat(directory, ".", flags, Mode::empty())?)? {
        let child = child?;
        let name = std::ffi::OsStr::from_bytes(child.file_name().to_bytes());
        if name != "." && name != ".." {
            names.push(PathBuf::from(name));
        }
    }
    Ok(names)
}

fn times(seconds: i64) -> Timestamps {
    let time = Timespec { tv_sec: seconds, tv_nsec: 0 };
    Timestamps { last_access: time, last_modification: time }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_deletions_walk_a_directory_once() {
        let root = tempfile::tempdir().unwrap();
        let marker = root.path().join("a/b/marker");
        let mut writer = Writer::open(root.path(), None).unwrap();
        let mut write = |path: &str, kind| {
            let path = path.into();
            let entry = Entry { path, kind, mode: 0o644, uid: 0, gid: 0, mtime: 0, xattrs: vec![] };
            writer.write(entry, &mut io::empty()).unwrap();
        };
        let opaque = |directory: &str| Kind::Opaque { directory: directory.into() };
        write("a/b/own", Kind::File);
        write("link", Kind::Symlink { target: "a/b".into() });
        std::fs::write(&marker, "").unwrap();
        write("", opaque("a"));
        assert!(!marker.exists());
        // A further walk would remove it again.
        std::fs::write(&marker, "").unwrap();
        for directory in ["a", "a/b", "link", ""] {
            write("", opaque(directory));
        }
        write("", Kind::Whiteout { hidden: "a".into() });
        assert!(marker.exists() && root.path().join("a/b/own").exists());
    }
}
