//! Leftovers of a cluster whose process is gone: shims, containers, mounts, interfaces, namespaces and
//! cgroups.
//!
//! They are found by the cluster's names and not by its records, because its directory may be gone. The
//! id of a sandbox stands in the names of its cgroup and its namespace, and in the path of its directory,
//! which is on its shim's command line and in the mount table.

use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use base::task::BoxFuture;
use network::Names;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::cgroup::{self, scope, scope::Scope};
use super::state::{blocking, failed};
use runtime_contract::Error;
use runtime_contract::host::mounts;
pub use runtime_contract::host::mounts::remove_directory;

const REMOVE: &str = "remove leftovers";
/// Directory of all sandboxes, below the runtime's.
const SANDBOXES: &str = "sandboxes";
const ID_DIGITS: usize = 64;
/// Directories of the volumes that are mounts.
const VOLUMES: [&str; 10] = [
    "kubernetes.io",
    "kubernetes.io~local",
    "kubernetes.io~local-volume",
    "kubernetes.io~csi",
    "kubernetes.io~nfs",
    "kubernetes.io~empty-dir",
    "kubernetes.io~secret",
    "kubernetes.io~projected",
    "kubernetes.io~downward-api",
    "volume-subpaths",
];

/// One thing that a cluster has left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Leftover {
    Shim(Shim),
    Process(i32),
    Mount(PathBuf),
    Interface(String),
    Namespace(String),
    Cgroup(String),
}

impl fmt::Display for Leftover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shim(shim) => write!(f, "pod shim {} of {}", shim.pid, shim.sandbox.display()),
            Self::Process(pid) => write!(f, "process {pid}"),
            Self::Mount(path) => write!(f, "mount {}", path.display()),
            Self::Interface(name) => write!(f, "interface {name}"),
            Self::Namespace(name) => write!(f, "network namespace {name}"),
            Self::Cgroup(name) => write!(f, "cgroup {name}"),
        }
    }
}

/// A running shim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shim {
    pub pid: i32,
    /// Directory of its sandbox, which may have been deleted.
    pub sandbox: PathBuf,
}

impl Shim {
    /// All shims on this host, of any cluster.
    pub fn all() -> Vec<Self> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
        pids.filter_map(|pid| {
            let sandbox = sandbox_argument(&fs::read(format!("/proc/{pid}/cmdline")).ok()?)?;
            Some(Self { pid, sandbox })
        })
        .collect()
    }

    /// It may have ended already.
    pub(super) fn kill(&self) {
        let _ = kill(Pid::from_raw(self.pid), Signal::SIGKILL);
    }

    /// Ends the pause of a backup whose processes were all killed. The kubelet resumes the rest of the pod.
    pub(super) fn resume(&self) {
        let _ = kill(Pid::from_raw(self.pid), Signal::SIGCONT);
    }

    /// Directory of the runtime that started it.
    pub fn runtime_dir(&self) -> Option<&Path> {
        self.sandbox.parent()?.parent()
    }

    /// A path in the file systems of the shim.
    pub fn view_of(&self, path: &Path) -> PathBuf {
        Path::new(&format!("/proc/{}/root", self.pid)).join(path.strip_prefix("/").unwrap_or(path))
    }

    /// True if its runtime's directory is another one than this process has at that path, as in a container.
    fn has_other_directory(&self) -> bool {
        let Some(directory) = self.runtime_dir() else { return false };
        let identity = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
        let own = identity(&self.view_of(directory));
        own.is_some() && own != identity(directory)
    }

    /// True if a sandbox of this cluster is its own.
    pub fn belongs_to(&self, names: &Names) -> bool {
        Sandboxes::of(names).contain(&self.sandbox)
    }
}

/// The sandbox directory on a shim's command line; `None` for every other process.
fn sandbox_argument(command_line: &[u8]) -> Option<PathBuf> {
    use std::os::unix::ffi::OsStrExt;
    let mut words = command_line.split(|byte| *byte == 0).skip(1);
    let is_shim = words.next() == Some(b"shim");
    let directory = PathBuf::from(std::ffi::OsStr::from_bytes(words.next()?));
    (is_shim && sandbox_id(&directory).is_some()).then_some(directory)
}

/// The id in the path of a sandbox's directory, or of anything in it.
fn sandbox_id(path: &Path) -> Option<&str> {
    let mut parts = path.iter().skip_while(|part| *part != SANDBOXES).skip(1);
    let id = parts.next()?.to_str()?;
    (id.len() == ID_DIGITS && id.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(id)
}

/// The beginnings of the ids of a cluster's sandboxes, from the names of their cgroups and namespaces.
struct Sandboxes(Vec<String>);

impl Sandboxes {
    fn of(names: &Names) -> Self {
        let prefix = names.netns_prefix();
        let namespaces = network::netns::list(&prefix).into_iter();
        let mut ids: Vec<String> = namespaces.map(|name| name[prefix.len()..].to_owned()).collect();
        let groups = pod_groups(names).into_iter().flat_map(|group| cgroup::children(&group));
        ids.extend(groups.filter_map(|name| Some(name.rsplit('-').next()?.to_owned())));
        ids.retain(|id| !id.is_empty());
        Self(ids)
    }

    fn contain(&self, path: &Path) -> bool {
        sandbox_id(path).is_some_and(|id| self.0.iter().any(|begin| id.starts_with(begin)))
    }
}

/// Tags of all clusters that have left a trace on this host, or run here. Costs some directory listings.
pub fn clusters() -> BTreeSet<String> {
    let mut tags = network::clusters();
    let groups = cgroup::children("/").into_iter();
    let owner = |name: String| Names::owner_of(name.trim_end_matches(scope::SUFFIX));
    tags.extend(groups.filter_map(owner).map(|names| names.tag().to_owned()));
    tags
}

/// True if a process of a pod runs.
pub fn has_processes(names: &Names) -> bool {
    !processes(names).is_empty()
}

/// Lists what a cluster has on this host. `runtime_dir` adds the mounts and shims below that directory,
/// which no other cluster may use by now.
pub fn find<'a>(
    names: &'a Names,
    runtime_dir: Option<&'a Path>,
) -> BoxFuture<'a, Result<Vec<Leftover>, Error>> {
    Box::pin(async move {
        let mut found = find_local(names, runtime_dir)?;
        let network = network::leftovers(names).await.map_err(failed(REMOVE))?;
        found.extend(network.links.into_iter().map(Leftover::Interface));
        found.extend(network.namespaces.into_iter().map(Leftover::Namespace));
        let group = names.cgroup();
        if cgroup::children("/").contains(&group) {
            found.push(Leftover::Cgroup(group));
        }
        let scope = Scope::of(names);
        if scope.has_processes() {
            found.push(Leftover::Cgroup(scope.unit().to_owned()));
        }
        Ok(found)
    })
}

fn find_local(names: &Names, runtime_dir: Option<&Path>) -> Result<Vec<Leftover>, Error> {
    let sandboxes = Sandboxes::of(names);
    let runtime_dirs = runtime_dir.map(spellings).unwrap_or_default();
    let is_its_own =
        |path: &Path| sandboxes.contain(path) || runtime_dirs.iter().any(|dir| is_pods(path, dir));
    let shims = Shim::all().into_iter().filter(|shim| {
        sandboxes.contain(&shim.sandbox) || is_its_own(&shim.sandbox) && !shim.has_other_directory()
    });
    let mut found: Vec<Leftover> = shims.map(Leftover::Shim).collect();
    let processes = processes(names).into_iter();
    found.extend(processes.map(|pid| Leftover::Process(pid.as_raw())));
    let mounts = mounts::mounts_below(Path::new("/")).map_err(failed(REMOVE))?.into_iter();
    found.extend(mounts.filter(|point| is_its_own(point)).map(Leftover::Mount));
    Ok(found)
}

/// The path as it is on command lines, and as it is in the mount table.
fn spellings(directory: &Path) -> Vec<PathBuf> {
    std::iter::once(directory.to_owned()).chain(fs::canonicalize(directory)).collect()
}

/// True for paths of sandboxes, and of volumes in the kubelet's directory, which is the runtime's parent or
/// in it. The other directories there may be disks of their own.
fn is_pods(path: &Path, runtime_dir: &Path) -> bool {
    let sandboxes = runtime_dir.join(SANDBOXES);
    let is_volume = || path.iter().any(|part| VOLUMES.iter().any(|name| part == *name));
    path.starts_with(&sandboxes) && path != sandboxes
        || runtime_dir.parent().is_some_and(|parent| path.starts_with(parent)) && is_volume()
}

/// Kills and removes what [`find`] lists, and the cluster's nftables table. Goes on after a failure and
/// returns the first. Idempotent.
pub fn remove<'a>(
    names: &'a Names,
    runtime_dir: Option<&'a Path>,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let (group, found) = (group(names), find_local(names, runtime_dir)?);
        let scope = Scope::of(names);
        let local = blocking(REMOVE, move || {
            // Shims first: they would report the end of their containers to nobody.
            for leftover in &found {
                if let Leftover::Shim(shim) = leftover {
                    shim.kill();
                }
            }
            let mut result = scope.kill().and(cgroup::remove(&group)).map_err(failed(REMOVE));
            for leftover in &found {
                if let Leftover::Mount(point) = leftover {
                    result = result.and(mounts::unmount(point).map_err(failed(REMOVE)));
                }
            }
            result
        });
        let local = local.await;
        local.and(network::cleanup(names).await.map_err(failed(REMOVE)))
    })
}

fn group(names: &Names) -> String {
    format!("/{}", names.cgroup())
}

/// The parents of pods' groups, without systemd and with it.
fn pod_groups(names: &Names) -> [String; 2] {
    [group(names), Scope::of(names).pods()]
}

fn processes(names: &Names) -> Vec<Pid> {
    pod_groups(names).iter().flat_map(|group| cgroup::processes(group)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shim_is_known_by_its_command_line() {
        let id = "0123456789abcdef".repeat(4);
        let sandbox = format!("/data/runtime/sandboxes/{id}");
        let line = |words: &[&str]| words.join("\0").into_bytes();
        let found = sandbox_argument(&line(&["coracle", "shim", &sandbox, ""]));
        assert_eq!(found.as_deref(), Some(Path::new(&sandbox)));
        let shim = Shim { pid: 1, sandbox: found.expect("a shim") };
        assert_eq!(shim.runtime_dir(), Some(Path::new("/data/runtime")));
        for words in [
            &["coracle", "up", &sandbox][..],
            &["grep", "shim", "/data/runtime/sandboxes"],
            &["containerd", "shim", "/run/sandboxes/abc"],
            &["coracle", "shim"],
            &[""],
        ] {
            assert_eq!(sandbox_argument(&line(words)), None, "{words:?}");
        }
    }

    #[test]
    fn mounts_belong_to_the_sandbox_whose_id_is_in_their_path() {
        let (ours, other) = ("a".repeat(64), "b".repeat(64));
        let sandboxes = Sandboxes(vec!["aaaaaaaa".to_owned()]);
        for (path, belongs) in [
            (format!("/d/runtime/sandboxes/{ours}/shm"), true),
            (format!("/d/runtime/sandboxes/{other}/shm"), false),
            ("/d/runtime/sandboxes/aaaaaaaa/shm".to_owned(), false),
            (format!("/d/{ours}"), false),
        ] {
            assert_eq!(sandboxes.contain(Path::new(&path)), belongs, "{path}");
        }
    }

    #[test]
    fn disks_of_the_data_directory_are_no_leftovers() {
        for (path, of_pods) in [
            ("/data/runtime/sandboxes/any/shm", true),
            ("/data/kubelet/pods/uid/volumes/kubernetes.io~empty-dir/v", true),
            ("/data/pods/uid/volumes/kubernetes.io~empty-dir/v", true),
            ("/data/pods/uid/volumes/kubernetes.io~projected/v", true),
            ("/data/pods/uid/volume-subpaths/v/c/0", true),
            ("/other/pods/uid/volumes/kubernetes.io~empty-dir/v", false),
            ("/data/runtime/sandboxes", false),
            ("/data/runtime/images", false),
            ("/data/store", false),
            ("/data", false),
        ] {
            assert_eq!(is_pods(Path::new(path), Path::new("/data/runtime")), of_pods, "{path}");
        }
    }
}
