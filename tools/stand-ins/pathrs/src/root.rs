//! Paths within a container's root.

use std::fs::{File, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags, ResolveFlags, mkdirat};
use rustix::io::Errno;

use crate::error::Error;
use crate::flags::OpenFlags;
use crate::lookup;

/// A directory that stands for `/`, also in the targets of links. No path leads out of it.
#[derive(Debug)]
pub struct Root(OwnedFd);

/// The kinds of file that libcontainer has [`Root::create`] make.
#[derive(Debug)]
pub enum InodeType {
    Directory(Permissions),
}

impl Root {
    pub fn open(path: impl AsRef<Path>) -> Result<Self, Error> {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let opened = rustix::fs::open(path.as_ref(), flags, Mode::empty());
        opened.map(Self).map_err(|errno| Error::new(path.as_ref(), errno.into()))
    }

    /// Returns an `O_PATH` descriptor. A link at the end of `path` is followed.
    pub fn resolve(&self, path: impl AsRef<Path>) -> Result<OwnedFd, Error> {
        let found = self.lookup(path.as_ref(), OFlags::PATH, Mode::empty());
        found.map_err(|error| Error::new(path.as_ref(), error))
    }

    /// Fails if there is a link at `path`.
    pub fn create_file(
        &self,
        path: impl AsRef<Path>,
        flags: OpenFlags,
        permissions: &Permissions,
    ) -> Result<File, Error> {
        let flags = flags.0 | OFlags::CREATE | OFlags::NOFOLLOW;
        let created = self.lookup(path.as_ref(), flags, Mode::from_raw_mode(permissions.mode()));
        created.map(File::from).map_err(|error| Error::new(path.as_ref(), error))
    }

    /// Fails if the parent is missing, or if anything is at `path`.
    pub fn create(&self, path: impl AsRef<Path>, inode: &InodeType) -> Result<(), Error> {
        let (path, InodeType::Directory(permissions)) = (path.as_ref(), inode);
        let create = || -> io::Result<()> {
            let name = path.file_name().ok_or(Errno::INVAL)?;
            let parent = Path::new("/").join(path).with_file_name("");
            let parent = self.lookup(&parent, OFlags::PATH | OFlags::DIRECTORY, Mode::empty())?;
            Ok(mkdirat(&parent, name, Mode::from_raw_mode(permissions.mode()))?)
        };
        create().map_err(|error| Error::new(path, error))
    }

    /// Creates a directory with its parents. Fails at a link that leads nowhere.
    pub fn mkdir_all(
        &self,
        path: impl AsRef<Path>,
        permissions: &Permissions,
    ) -> Result<(), Error> {
        let created =
            self.create_directories(path.as_ref(), Mode::from_raw_mode(permissions.mode()));
        created.map_err(|error| Error::new(path.as_ref(), error))
    }

    /// Each name is created in a directory that is already open, so a link that appears meanwhile leads nowhere else.
    fn create_directories(&self, path: &Path, mode: Mode) -> io::Result<()> {
        let open = |path: &Path| self.lookup(path, OFlags::PATH | OFlags::DIRECTORY, Mode::empty());
        let mut reached = PathBuf::from("/");
        let mut parent = open(&reached)?;
        for name in path {
            reached.push(name);
            parent = match open(&reached) {
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    match mkdirat(&parent, name, mode) {
                        Ok(()) | Err(Errno::EXIST) => open(&reached)?,
                        Err(errno) => return Err(errno.into()),
                    }
                }
                opened => opened?,
            };
        }
        Ok(())
    }

    fn lookup(&self, path: &Path, flags: OFlags, mode: Mode) -> io::Result<OwnedFd> {
        lookup::open(&self.0, path, flags, mode, ResolveFlags::IN_ROOT)
    }
}

impl AsFd for Root {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn no_link_leads_out_of_the_root() -> Result<(), Box<dyn std::error::Error>> {
        let base = tempfile::tempdir()?;
        let inside = base.path().join("root");
        let outside = base.path().join("outside");
        fs::create_dir(&inside)?;
        fs::create_dir(&outside)?;
        symlink("..", inside.join("up"))?;
        symlink(&outside, inside.join("absolute"))?;
        symlink(outside.join("file"), inside.join("file"))?;
        let root = Root::open(&inside)?;
        let permissions = Permissions::from_mode(0o755);
        let create = |path| root.create_file(path, OpenFlags::O_WRONLY, &permissions);

        root.mkdir_all("/up/../outside/a/b", &permissions)?;
        create("up/outside/a/c")?;
        assert!(inside.join("outside/a/b").is_dir() && inside.join("outside/a/c").is_file());
        let directory = InodeType::Directory(permissions.clone());
        root.create("up/outside/d", &directory)?;
        assert!(inside.join("outside/d").is_dir());
        for path in ["/file", "/outside/d", "/missing/d", "/outside/.."] {
            assert!(root.create(path, &directory).is_err(), "{path}");
        }
        assert!(root.create("/absolute/a", &directory).is_err());
        assert!(root.mkdir_all("/absolute/a", &permissions).is_err());
        assert!(root.mkdir_all("/outside/a/c", &permissions).is_err());
        assert!(root.resolve("/absolute").is_err() && create("/file").is_err());
        assert_eq!(fs::read_dir(&outside)?.count(), 0);
        assert!(Root::open("/")?.resolve("/proc/self/root").is_err());
        Ok(())
    }
}
