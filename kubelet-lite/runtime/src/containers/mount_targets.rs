//! The places in a container that its mounts may cover.
//!
//! libcontainer keeps a target within the container's root, but follows links into `/dev` and `/sys`. It
//! then fills `/dev` and protects `/proc` and the cgroups by their paths. So each target is resolved
//! here first, through the image and the mounts before it. Another container can change a shared volume
//! afterwards, so a target in a volume is left to the shim, which follows no link (see `launch`).

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use nix::sys::statfs::{PROC_SUPER_MAGIC, statfs};
use serde_json::Value;

/// The kernel's limits for one path.
const MAX_LINKS: usize = 40;
const MAX_PATH_BYTES: usize = 4096;

/// Files that runc lets a volume replace, mostly for lxcfs.
const REPLACEABLE: [&str; 10] = [
    "/proc/cpuinfo",
    "/proc/diskstats",
    "/proc/loadavg",
    "/proc/meminfo",
    "/proc/slabinfo",
    "/proc/stat",
    "/proc/swaps",
    "/proc/sys/crypto/fips_enabled",
    "/proc/sys/kernel/ns_last_pid",
    "/proc/uptime",
];

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("the image has a link on this path, where it must have directories or nothing")]
    Linked,
    #[error("the path leads to the container's root directory; choose another mountPath")]
    Root,
    #[error("the path leads to /dev; a volume for /dev must have that as its mountPath")]
    Dev,
    #[error("the path leads into /proc; choose another mountPath")]
    Proc,
    #[error("the path is too long, has too many links, or has `..` in /proc, /sys or /dev")]
    Unresolved,
    #[error("a link on the path leads to a name that is not UTF-8; choose another mountPath")]
    NotText,
    #[error("a directory cannot be mounted on a file (ENOTDIR); for a single file, use subPath")]
    DirectoryOnFile,
    #[error("a file cannot be mounted on a directory (EISDIR); check mountPath and subPath")]
    FileOnDirectory,
}

/// True if a volume may be mounted on this file of `/proc`.
pub(crate) fn is_replaceable(path: &Path) -> bool {
    REPLACEABLE.iter().any(|file| path == Path::new(file))
}

/// Replaces the targets of an OCI configuration's `mounts` by paths without links. An error has the
/// target as it is written. Blocking.
pub(crate) fn settle(rootfs: &Path, mounts: &mut Value) -> Result<(), (PathBuf, Refusal)> {
    let targets = check(rootfs, mounts)?;
    for (mount, target) in mounts.as_array_mut().into_iter().flatten().zip(targets) {
        mount["destination"] = target.into();
    }
    Ok(())
}

/// A path of the image without its links, whose targets need not exist. Blocking.
pub(crate) fn resolve(rootfs: &Path, path: &Path) -> Result<PathBuf, Refusal> {
    View::of(rootfs).resolve(path).ok_or(Refusal::Unresolved)
}

/// The root or the volume that holds a path once the settled `mounts` are made, and the path within it.
/// `None` in a read-only volume and in the kernel's file systems. Blocking.
pub(crate) fn writable_place(
    rootfs: &Path,
    mounts: &Value,
    path: &Path,
) -> Result<Option<(PathBuf, PathBuf)>, Refusal> {
    let (mut view, all) = (View::of(rootfs), mounts.as_array().into_iter().flatten());
    view.mounts.extend(all.clone().map(ends).map(|(target, source)| (target.to_owned(), source)));
    let path = view.resolve(path).ok_or(Refusal::Unresolved)?;
    let holder = all.rev().find(|mount| path.starts_with(ends(mount).0));
    let is_writable = holder.is_none_or(|mount| !super::launch::has_option(mount, "ro"));
    let place = view.top(&path).filter(|_| is_writable);
    Ok(place.map(|(source, below)| (source.to_owned(), below.to_owned())))
}

/// The target of a mount, and its source on the host if it has one.
fn ends(mount: &Value) -> (&Path, Option<&Path>) {
    let path = |field: &str| Path::new(mount[field].as_str().unwrap_or_default());
    (path("destination"), (mount["type"] == "bind").then_some(path("source")))
}

fn check(rootfs: &Path, mounts: &Value) -> Result<Vec<String>, (PathBuf, Refusal)> {
    let mut targets = vec![];
    let mut view = View::of(rootfs);
    for mount in mounts.as_array().into_iter().flatten() {
        let (written, source) = ends(mount);
        let refused = |refusal| (written.to_owned(), refusal);
        let target = view.resolve(written).ok_or_else(|| refused(Refusal::Unresolved))?;
        let found = refusal(written, &target, source).or_else(|| view.mismatch(&target, source?));
        if let Some(refusal) = found {
            return Err(refused(refusal));
        }
        targets.push(target.to_str().ok_or_else(|| refused(Refusal::NotText))?.to_owned());
        view.mounts.push((target, source));
    }
    Ok(targets)
}

/// A file system of the kernel has no `source`.
fn refusal(written: &Path, target: &Path, source: Option<&Path>) -> Option<Refusal> {
    let is_indirect = written != target;
    let Some(source) = source else {
        return is_indirect.then_some(Refusal::Linked);
    };
    if written == Path::new("/proc") {
        let is_proc = statfs(source).is_ok_and(|found| found.filesystem_type() == PROC_SUPER_MAGIC);
        (is_indirect || !is_proc).then_some(Refusal::Proc)
    } else if target.starts_with("/proc") {
        (!is_replaceable(target)).then_some(Refusal::Proc)
    } else if target == Path::new("/dev") {
        is_indirect.then_some(Refusal::Dev)
    } else {
        (target == Path::new("/")).then_some(Refusal::Root)
    }
}

/// The container's files after some of its mounts.
struct View<'a> {
    /// Targets with their sources on the host, in the order of mounting.
    mounts: Vec<(PathBuf, Option<&'a Path>)>,
}

impl<'a> View<'a> {
    fn of(rootfs: &'a Path) -> Self {
        Self { mounts: vec![(PathBuf::from("/"), Some(rootfs))] }
    }

    /// The kernel would refuse it too, with an errno that depends on its version.
    fn mismatch(&self, target: &Path, source: &Path) -> Option<Refusal> {
        let (holder, below) = self.top(target)?;
        let point = holder.join(below).symlink_metadata().ok()?;
        match (source.metadata().ok()?.is_dir(), point.is_dir()) {
            (true, false) => Some(Refusal::DirectoryOnFile),
            (false, true) => Some(Refusal::FileOnDirectory),
            _ => None,
        }
    }

    /// The path without links and `..`. It need not exist.
    fn resolve(&self, path: &Path) -> Option<PathBuf> {
        let mut rest: Vec<OsString> = path.iter().rev().map(OsString::from).collect();
        let (mut resolved, mut links) = (PathBuf::from("/"), 0);
        while let Some(name) = rest.pop() {
            if name == ".." {
                // The kernel's file systems have links that cannot be seen from here.
                self.top(&resolved)?;
                resolved.pop();
            } else if name != "." {
                resolved.push(name); // The first name of an absolute path replaces all.
                if let Some(target) = self.link(&resolved) {
                    resolved.pop();
                    rest.extend(target.iter().rev().map(OsString::from));
                    links += 1;
                }
            }
            if links > MAX_LINKS || resolved.as_os_str().len() > MAX_PATH_BYTES {
                return None;
            }
        }
        Some(resolved)
    }

    fn link(&self, path: &Path) -> Option<PathBuf> {
        let (source, below) = self.top(path).filter(|(_, below)| !below.as_os_str().is_empty())?;
        source.join(below).read_link().ok()
    }

    /// The source of the mount that holds `path`, and the path within it. `None` in the kernel's.
    fn top<'p>(&self, path: &'p Path) -> Option<(&Path, &'p Path)> {
        let (target, source) = self.mounts.iter().rfind(|(target, _)| path.starts_with(target))?;
        Some(((*source)?, path.strip_prefix(target).ok()?))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use serde_json::json;

    use super::*;

    fn kernels(target: &str) -> Value {
        json!({ "destination": target, "type": "tmpfs", "source": "tmpfs" })
    }

    fn bind(source: &Path, target: &str) -> Value {
        json!({ "destination": target, "type": "bind", "source": source })
    }

    #[test]
    fn volumes_stay_off_proc_dev_and_the_root() {
        let (image, volume) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (image, volume) = (image.path(), volume.path());
        for (name, target) in [("p", "/proc"), ("d", "../dev"), ("loop", "loop"), ("run", "var")] {
            symlink(target, image.join(name)).unwrap();
        }
        symlink("..", volume.join("up")).unwrap();
        for (target, expected) in [
            ("/run/secrets", None),
            ("/dev", None),
            ("/d/termination-log", None),
            ("/volume/nested", None),
            ("/processes", None),
            ("/p/meminfo", None),
            ("/proc", Some(Refusal::Proc)),
            ("/proc/self/attr", Some(Refusal::Proc)),
            ("proc/sys", Some(Refusal::Proc)),
            ("/p/sys", Some(Refusal::Proc)),
            ("/volume/up/proc/sys", Some(Refusal::Proc)),
            ("/", Some(Refusal::Root)),
            ("/volume/up", Some(Refusal::Root)),
            ("/d", Some(Refusal::Dev)),
            ("/loop", Some(Refusal::Unresolved)),
            ("/proc/thread-self/../../sys", Some(Refusal::Unresolved)),
        ] {
            let mounts = json!([
                kernels("/proc"),
                kernels("/dev"),
                bind(volume, "/volume"),
                bind(volume, target)
            ]);
            let expected = expected.map(|refusal| (PathBuf::from(target), refusal));
            assert_eq!(check(image, &mounts).err(), expected, "{target}");
        }
        let mut mounts = json!([bind(Path::new("/proc"), "/proc"), bind(volume, "/run/secrets")]);
        assert_eq!(settle(image, &mut mounts), Ok(()));
        assert_eq!(mounts[1]["destination"], "/var/secrets");
    }

    #[test]
    fn a_working_directory_is_made_where_the_container_may_write() {
        let (image, volume) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (image, volume) = (image.path(), volume.path());
        for (name, target) in [("app", "/missing/app"), ("work", "volume/work")] {
            symlink(target, image.join(name)).unwrap();
        }
        let mut closed = bind(volume, "/volume/closed");
        closed["options"] = json!(["rbind", "ro"]);
        let mounts = json!([kernels("/proc"), bind(volume, "/volume"), closed]);
        for (path, expected) in [
            ("/app", Some((image, "missing/app"))),
            ("/work/a", Some((volume, "work/a"))),
            ("/volume/closed/a", None),
            ("/proc/self/fd/7", None),
        ] {
            let expected = expected.map(|(root, below)| (root.to_owned(), PathBuf::from(below)));
            assert_eq!(writable_place(image, &mounts, Path::new(path)), Ok(expected), "{path}");
        }
    }

    #[test]
    fn the_kernels_file_systems_follow_no_link() {
        let image = tempfile::tempdir().unwrap();
        std::fs::create_dir(image.path().join("sys")).unwrap();
        for (link, target) in [("dev", "/dev"), ("proc", "/proc"), ("sys/fs", "/sys/fs/cgroup")] {
            symlink("/elsewhere", image.path().join(link)).unwrap();
            let refused = check(image.path(), &json!([kernels(target)]));
            assert_eq!(refused, Err((PathBuf::from(target), Refusal::Linked)));
        }
    }
}
