//! The root of a node: a private one, or the machine's with a few places of the node's own.
//!
//! A private root has the machine's `/usr` read-only, so a `hostPath` cannot create a directory there; `/usr/local` and
//! `/usr/libexec` are the node's own. A file that the machine replaces shows in the node only at its next start.
//!
//! Pods can write to a private one, so nothing in it is touched while the machine's files are within reach of a link: their
//! mounts are copied first, and attached once the root has changed.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use base::file::{self, Survives};
use container_runtime::containers::{MountTree, nest};
use kubelet_lite::runtime::Propagation;
use kubelet_lite::runtime::host::tree;
use local::files::cannot;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::pivot_root;
use serde::{Deserialize, Serialize};

use crate::links;
use crate::system_files::SystemFiles;

/// The machine's devices, and the place where AppArmor's profiles are listed and loaded.
const OF_KERNEL: [&str; 2] = ["/dev", SECURITY];
const SECURITY: &str = "/sys/kernel/security";
/// These entries of `/run` are a node's own in the machine's tree too.
const OWN_IN_RUN: [&str; 3] = ["coracle", "coracle-machine", "netns"];
const RESOLV_CONF: &str = "/etc/resolv.conf";
const OWN_RESOLV_CONF: &str = "/run/coracle-resolv.conf";
const IMAGES: &str = "/run/coracle-images";
/// Stay the node's own within the machine's `/usr`, because installers write there.
const OWN_IN_USR: [&str; 2] = ["/usr/local", "/usr/libexec"];
const DIRECTORIES: [&str; 10] = [
    local::isolated::NO_MODULES,
    "/etc/cni/net.d",
    "/home",
    "/mnt",
    "/opt/cni/bin",
    "/root",
    "/usr/libexec",
    "/usr/local/bin",
    "/var/log",
    "/var/tmp",
];

#[derive(Debug, Deserialize, Serialize)]
pub struct Root {
    pub tree: Tree,
    pub cgroup: Option<String>,
    /// A data directory to mark before anything is mounted in it.
    pub claimed: Option<PathBuf>,
    /// Files and directories to remove before `files` are written.
    pub outdated: Vec<PathBuf>,
    pub files: Vec<File>,
    /// In their order.
    pub mounts: Vec<Mount>,
    /// The shared store of images.
    #[serde(default)]
    pub images: Option<PathBuf>,
}

#[derive(Debug, Deserialize, Serialize)]
pub enum Tree {
    /// `hidden` is a mount that the node must not hold on to.
    Own { directory: PathBuf, hidden: PathBuf },
    /// `resolver` is the node's `resolv.conf`: it does not reach a name server on the machine's loopback.
    Machine { resolver: String },
}

#[derive(Deserialize, Serialize)]
pub struct File {
    pub path: PathBuf,
    pub text: String,
    pub mode: u32,
}

impl std::fmt::Debug for File {
    /// Without the text, which may be a token.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.path.fmt(f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Mount {
    pub source: PathBuf,
    pub target: PathBuf,
    pub read_only: bool,
}

impl Mount {
    pub fn writable(source: impl Into<PathBuf>, target: impl Into<PathBuf>) -> Self {
        Self { source: source.into(), target: target.into(), read_only: false }
    }

    /// At the path that it has on the machine.
    pub fn shown(path: impl Into<PathBuf>) -> Self {
        let source = path.into();
        Self { target: source.clone(), source, read_only: true }
    }

    fn take(&self) -> anyhow::Result<Piece> {
        let copy = || {
            let tree = MountTree::copy(&self.source, Propagation::HostToContainer)?;
            if self.read_only { tree.make_all_read_only() } else { Ok(()) }.map(|()| tree)
        };
        let tree = copy().with_context(cannot("mount", &self.source))?;
        Ok(Piece::Tree(tree, self.target.clone()))
    }
}

/// Something of the machine on its way into the root, with its path there.
enum Piece {
    Tree(MountTree, PathBuf),
    Link(PathBuf, PathBuf),
}

impl Piece {
    fn of_machine(path: &Path) -> anyhow::Result<Self> {
        match fs::read_link(path) {
            Ok(target) => Ok(Self::Link(target, path.to_owned())),
            Err(_) => Mount::shown(path).take(),
        }
    }

    fn place(self) -> anyhow::Result<()> {
        match self {
            Self::Tree(tree, target) => (tree.attach_without_links(&links::follow(&target).end))
                .with_context(cannot("mount at the node's", &target)),
            // As after a change of the machine's time zone.
            Self::Link(target, path) if fs::read_link(&path).is_ok_and(|own| own != target) => {
                fs::remove_file(&path).with_context(cannot("replace the node's", &path))?;
                Self::Link(target, path).place()
            }
            Self::Link(_, path) if path.symlink_metadata().is_ok() => Ok(()),
            Self::Link(target, path) => (fs::create_dir_all(file::parent(&path)))
                .and_then(|()| symlink(target, &path))
                .with_context(cannot("create the node's", &path)),
        }
    }
}

impl Root {
    /// Moves this process into the root. Must be called before any thread exists, in the node's other namespaces.
    ///
    /// Returns the shared store of images, which is read-only and has no path: a pod's `hostPath` must not show the
    /// images of other clusters.
    pub fn enter(&self) -> anyhow::Result<Option<fs::File>> {
        unshare(CloneFlags::CLONE_NEWNS).context("the kernel refuses a mount namespace")?;
        propagate(MsFlags::MS_SLAVE)?;
        if let Tree::Own { hidden, .. } = &self.tree {
            umount2(hidden, MntFlags::MNT_DETACH).with_context(cannot("unmount", hidden))?;
        }
        let cgroups = self.take_cgroups()?;
        let named: Vec<Piece> = self.mounts.iter().map(Mount::take).collect::<Result<_, _>>()?;
        let images =
            self.images.iter().map(|store| Mount { target: IMAGES.into(), ..Mount::shown(store) });
        let images = images.map(|mount| mount.take()).next().transpose()?;
        match &self.tree {
            Tree::Own { directory, .. } => enter_own(directory)?,
            Tree::Machine { resolver } => enter_machines(resolver)?,
        }
        mount_new("tmpfs", nest::place(), Some("mode=755"))?;
        cgroups.into_iter().try_for_each(Piece::place)?;
        if self.cgroup.is_some() {
            nest::settle().context("cannot enter the node's cgroup")?;
        }
        self.claimed.iter().try_for_each(|path| local::data_dir::claim(path).map(drop))?;
        for path in &self.outdated {
            let removed = if path.is_dir() { tree::remove(path) } else { fs::remove_file(path) };
            file::optional(removed).with_context(cannot("remove the node's", path))?;
        }
        self.files.iter().try_for_each(File::write)?;
        named.into_iter().try_for_each(Piece::place)?;
        let images = images.map(place_covered).transpose()?;
        // For volumes with Bidirectional propagation.
        propagate(MsFlags::MS_SHARED).map(|()| images)
    }

    fn take_cgroups(&self) -> anyhow::Result<Vec<Piece>> {
        let place = nest::place();
        let Some(group) = &self.cgroup else { return Ok(vec![Mount::shown(place).take()?]) };
        let groups = nest::enter(group).context("cannot enter the node's cgroup")?;
        let trees = groups.into_iter().map(|(group, place)| Mount::writable(group, place).take());
        let entries = file::list(place)?.into_iter().map(|name| place.join(name));
        let links = entries.filter(|path| path.is_symlink()).map(|path| Piece::of_machine(&path));
        trees.chain(links).collect()
    }
}

fn place_covered(images: Piece) -> anyhow::Result<fs::File> {
    let place = Path::new(IMAGES);
    images.place()?;
    let open = fs::File::open(place).with_context(cannot("open", place))?;
    mount_new("tmpfs", place, Some("mode=0,size=4k")).map(|()| open)
}

fn enter_own(directory: &Path) -> anyhow::Result<()> {
    let SystemFiles { trees, links } = SystemFiles::of_machine();
    let system: Vec<Piece> =
        trees.into_iter().map(|path| Mount::shown(path).take()).collect::<Result<_, _>>()?;
    let links = links.into_iter().map(|link| Piece::Link(link.target, link.path));
    let present = OF_KERNEL.into_iter().filter(|path| Path::new(path).exists());
    let kernel: Vec<Piece> =
        present.map(|path| Mount::writable(path, path).take()).collect::<Result<_, _>>()?;
    let own = Vec::from_iter(OWN_IN_USR.into_iter().filter(|path| Path::new(path).is_dir()));
    pivot(directory)?;

    for directory in DIRECTORIES.map(Path::new) {
        fs::create_dir_all(directory).with_context(cannot("create the node's", directory))?;
    }
    let own: Vec<Piece> =
        own.iter().map(|path| Mount::writable(path, path).take()).collect::<Result<_, _>>()?;
    let run = Piece::Link("../run".into(), "/var/run".into());
    links.chain(system).chain(own).chain(kernel).chain([run]).try_for_each(Piece::place)?;
    for (place, mode) in [("/run", "755"), ("/dev/shm", "1777")] {
        mount_new("tmpfs", &links::follow(place.as_ref()).end, Some(&format!("mode={mode}")))?;
    }
    fs::create_dir_all("/tmp")?;
    for place in ["/tmp", "/var/tmp"] {
        fs::set_permissions(place, fs::Permissions::from_mode(0o1777))?;
    }
    Ok(())
}

/// Covers what belongs to a namespace. A user cannot write to `/run`, so the node gets one with the same entries.
fn enter_machines(resolver: &str) -> anyhow::Result<()> {
    let run = Path::new("/run");
    let mut names = file::list(run).with_context(cannot("list", run))?;
    names.retain(|name| !OWN_IN_RUN.iter().any(|own| name == own));
    let take = |path: PathBuf| match fs::read_link(&path) {
        Ok(target) => Some(Piece::Link(target, path)),
        // It may have gone since.
        Err(_) => Mount::writable(&path, &path).take().ok(),
    };
    let paths = names.iter().map(|name| run.join(name)).chain([SECURITY.into()]);
    let kept = Vec::from_iter(paths.filter_map(take));
    mount_new("proc", Path::new("/proc"), None)?;
    mount_new("sysfs", Path::new("/sys"), None)?;
    mount_new("tmpfs", run, Some("mode=755"))?;
    kept.into_iter().try_for_each(Piece::place)?;
    fs::write(OWN_RESOLV_CONF, resolver)
        .with_context(cannot("write", Path::new(OWN_RESOLV_CONF)))?;
    cover_resolver()
}

/// Mounts the node's `resolv.conf` on the machine's, unless it is there. The mount ends when the machine's is replaced.
pub fn cover_resolver() -> anyhow::Result<()> {
    let (own, place) = (Path::new(OWN_RESOLV_CONF), Path::new(RESOLV_CONF));
    if local::files::is_same(own, place) || place.symlink_metadata().is_err() {
        return Ok(());
    }
    // On a link itself, whose target is replaced at each change of the network.
    let covered = MountTree::copy(own, Propagation::None).and_then(|tree| tree.cover(place));
    covered.with_context(cannot("mount at the node's", place))
}

fn pivot(root: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(root).with_context(cannot("create", root))?;
    let bound = mount(Some(root), root, None::<&str>, MsFlags::MS_BIND, None::<&str>);
    bound.with_context(cannot("mount", root))?;
    // In a user namespace, the kernel gives these only while the machine's are in view.
    for (kind, name) in [("proc", "proc"), ("sysfs", "sys")] {
        let place = root.join(name);
        ensure!(!place.is_symlink(), "{} is a link; remove it", place.display());
        mount_new(kind, &place, None)?;
    }
    let change = || {
        nix::unistd::chdir(root)?;
        // The former root then lies on top of the new one.
        pivot_root(".", ".")?;
        umount2(".", MntFlags::MNT_DETACH)?;
        nix::unistd::chdir("/")
    };
    change().with_context(cannot("change the root to", root))
}

impl File {
    /// Only if it differs, because a node has to start on a full disk too.
    fn write(&self) -> anyhow::Result<()> {
        let Self { path, text, mode } = self;
        if kubelet_lite::runtime::host::untrusted::holds(path, text.as_bytes()) {
            return Ok(());
        }
        fs::create_dir_all(file::parent(path))
            .and_then(|()| file::replace(path, text.as_bytes(), *mode, Survives::ProcessCrash))
            .with_context(cannot("write the node's", path))
    }
}

pub fn mount_new(kind: &str, place: &Path, options: Option<&str>) -> anyhow::Result<()> {
    fs::create_dir_all(place).with_context(cannot("create", place))?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    let flags = if kind == "tmpfs" { flags } else { flags | MsFlags::MS_NOEXEC };
    mount(Some(kind), place, Some(kind), flags, options)
        .with_context(|| format!("the kernel refuses to mount {kind} at {}", place.display()))
}

/// Sets the propagation of all mounts.
pub fn propagate(kind: MsFlags) -> anyhow::Result<()> {
    mount(None::<&str>, "/", None::<&str>, kind | MsFlags::MS_REC, None::<&str>)
        .context("cannot change the propagation of mounts")
}
