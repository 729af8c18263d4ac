//! Copies of mount trees, which are changed before they are attached anywhere.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::path::Path;

use nix::errno::Errno;
use nix::{NixPath, libc};
use runtime_contract::host::kernel::openat2;
use rustix::fs::{Mode, OFlags, ResolveFlags, mkdirat, openat};

use runtime_contract::Propagation;
use runtime_contract::host::untrusted::path_of;

const OPEN_TREE_CLONE: libc::c_int = 1;
const MOVE_MOUNT_F_EMPTY_PATH: libc::c_int = 4;
const MOVE_MOUNT_T_EMPTY_PATH: libc::c_int = 0x40;
const MOUNT_ATTR_RDONLY: u64 = 1;
const MOUNT_ATTR_IDMAP: u64 = 0x0010_0000;

/// The kernel's `struct mount_attr`.
#[derive(Default)]
#[repr(C)]
struct Attributes {
    set: u64,
    clear: u64,
    propagation: u64,
    user_namespace: u64,
}

pub struct MountTree(File);

impl MountTree {
    /// False before Linux 5.12, which brought `mount_setattr`. libcontainer calls it for every mount too, also in its
    /// newest release. Vendors bring calls to older versions, so the kernel is asked and not its number.
    pub fn is_supported() -> bool {
        // SAFETY: a size of zero is refused before the call reads any memory.
        let result = unsafe {
            libc::syscall(libc::SYS_mount_setattr, -1, c"".as_ptr(), 0, 0_usize, 0_usize)
        };
        Errno::result(result) != Err(Errno::ENOSYS)
    }

    pub fn copy(source: &Path, propagation: Propagation) -> io::Result<Self> {
        let flags = OPEN_TREE_CLONE | libc::O_CLOEXEC | libc::AT_RECURSIVE;
        // SAFETY: the call reads one C string.
        let fd = Errno::result(source.with_nix_path(|path| unsafe {
            libc::syscall(libc::SYS_open_tree, libc::AT_FDCWD, path.as_ptr(), flags)
        })?)?;
        // SAFETY: the descriptor is new and nobody else's.
        let tree = Self(unsafe { File::from_raw_fd(fd as RawFd) });
        let propagation = match propagation {
            Propagation::None => libc::MS_PRIVATE,
            Propagation::HostToContainer => libc::MS_SLAVE,
            Propagation::Bidirectional => libc::MS_SHARED,
        };
        tree.set(&Attributes { propagation, ..Attributes::default() }, libc::AT_RECURSIVE)?;
        Ok(tree)
    }

    /// Shows the owners on disk as the same numbers inside a user namespace.
    pub(crate) fn map_ids(&self, user_namespace: &Path) -> io::Result<()> {
        let namespace = File::open(user_namespace)?;
        let user_namespace = namespace.as_raw_fd().unsigned_abs().into();
        let attributes = Attributes { set: MOUNT_ATTR_IDMAP, user_namespace, ..Default::default() };
        self.set(&attributes, 0).map_err(|error| {
            io::Error::other(format!(
                "hostUsers: false needs a file system with idmapped mounts: {error}"
            ))
        })
    }

    pub(crate) fn restrict(&self, attributes: u64) -> io::Result<()> {
        self.set(&Attributes { set: attributes, ..Attributes::default() }, 0)
    }

    pub fn make_all_read_only(&self) -> io::Result<()> {
        let attributes = Attributes { set: MOUNT_ATTR_RDONLY, ..Attributes::default() };
        self.set(&attributes, libc::AT_RECURSIVE)
    }

    /// A handle of the tree's root that stays read-only: a tree that is closed without being attached
    /// takes no more changes.
    pub(crate) fn seal(self) -> io::Result<File> {
        self.restrict(MOUNT_ATTR_RDONLY)?;
        let root = path_of(&self.0);
        Ok(rustix::fs::open(root, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?.into())
    }

    /// Creates the mount point too.
    pub(crate) fn attach(self, target: &Path) -> io::Result<()> {
        match self.0.metadata()?.is_dir() {
            true => fs::create_dir_all(target)?,
            false => fs::write(target, "")?,
        }
        self.move_to(&rustix::fs::open(target, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?)
    }

    /// Attaches a file on another, or on a link in place of its target.
    pub fn cover(self, target: &Path) -> io::Result<()> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        self.move_to(&rustix::fs::open(target, flags, Mode::empty())?)
    }

    /// As `attach`, for an absolute path that a container can change. A link on it is an error.
    pub fn attach_without_links(self, target: &Path) -> io::Result<()> {
        let is_file = !self.0.metadata()?.is_dir();
        let mut place = rustix::fs::open("/", OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
        let mut names = target.iter().skip(1).peekable();
        while let Some(name) = names.next() {
            place = step(&place, Path::new(name), is_file && names.peek().is_none())?;
        }
        self.move_to(&place)
    }

    fn move_to(self, place: &OwnedFd) -> io::Result<()> {
        let (tree, place, empty) = (self.0.as_raw_fd(), place.as_raw_fd(), c"".as_ptr());
        let flags = MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH;
        // SAFETY: the call reads two C strings.
        Errno::result(unsafe {
            libc::syscall(libc::SYS_move_mount, tree, empty, place, empty, flags)
        })?;
        Ok(())
    }

    fn set(&self, attributes: &Attributes, flags: libc::c_int) -> io::Result<()> {
        let (tree, flags) = (self.0.as_raw_fd(), flags | libc::AT_EMPTY_PATH);
        let (attributes, size) = (std::ptr::from_ref(attributes), size_of::<Attributes>());
        // SAFETY: the call reads one C string and `size` bytes of the attributes.
        Errno::result(unsafe {
            libc::syscall(libc::SYS_mount_setattr, tree, c"".as_ptr(), flags, attributes, size)
        })?;
        Ok(())
    }
}

/// Opens an entry of `directory` that is no link, and creates it if it is missing.
fn step(directory: &OwnedFd, name: &Path, is_file: bool) -> io::Result<OwnedFd> {
    use rustix::io::Errno;
    let kind = if is_file { OFlags::empty() } else { OFlags::DIRECTORY };
    let flags = kind | OFlags::PATH | OFlags::CLOEXEC;
    let open = || openat2(directory, name, flags, Mode::empty(), ResolveFlags::NO_SYMLINKS);
    let opened = open().or_else(|errno| {
        let new = OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let created = match (errno, is_file) {
            (Errno::NOENT, true) => {
                openat(directory, name, new, Mode::from_raw_mode(0o644)).map(drop)
            }
            (Errno::NOENT, false) => mkdirat(directory, name, Mode::from_raw_mode(0o755)),
            _ => Err(errno),
        };
        match created {
            // Another container may be starting with the same volume.
            Ok(()) | Err(Errno::EXIST) => open(),
            Err(errno) => Err(errno),
        }
    });
    opened.map_err(|errno| {
        let reason = match errno {
            Errno::LOOP => "it has become a link since the container was created".to_owned(),
            _ => errno.to_string(),
        };
        io::Error::other(format!("{} on the way to the mount point: {reason}", name.display()))
    })
}
