//! Named network namespaces, as `ip netns` keeps them: a file under `/run/netns` that a namespace
//! is bound to, so that it lives without a process. Without root they are in a directory of the cluster's.
//!
//! A namespace is made on a thread of its own that unshares and ends. Forking instead is not
//! open to a process with threads.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns, unshare};

use crate::{Error, node_netns};

/// Directory of named namespaces.
pub const DIRECTORY: &str = "/run/netns";

fn directory() -> &'static Path {
    node_netns::directory().unwrap_or(Path::new(DIRECTORY))
}

/// The file of a named namespace.
pub fn path(name: &str) -> PathBuf {
    directory().join(name)
}

/// Creates a namespace and binds it to its name. Fails if the name is taken.
pub fn create(name: &str) -> Result<(), Error> {
    let owned = name.to_owned();
    on_thread(name, move || {
        enter_new()?;
        bind_current(&owned)
    })
}

/// Gives a name to the namespace of another process.
pub fn adopt(name: &str, namespace: &Path) -> Result<(), Error> {
    let owned = name.to_owned();
    within(&namespace.to_string_lossy(), move || bind_current(&owned))?
}

/// Moves the calling thread into the named namespace, for good. Creates it unless it was adopted.
pub(crate) fn enter_or_create(name: &str) -> Result<(), Error> {
    let Ok(file) = File::open(path(name)) else {
        return enter_new().and_then(|()| bind_current(name));
    };
    enter(file, name)
}

fn enter(namespace: File, name: &str) -> Result<(), Error> {
    let entered = setns(namespace, CloneFlags::CLONE_NEWNET).map_err(io::Error::from);
    entered.map_err(Error::io("enter namespace", name))
}

/// Runs `work` on a thread inside the named namespace and returns its result.
pub fn within<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    let file = File::open(path(name)).map_err(Error::io("open namespace", name))?;
    let owned = name.to_owned();
    on_thread(name, move || enter(file, &owned).map(|()| work()))
}

/// Unbinds and removes a name. The namespace goes with its last process. Idempotent.
pub fn delete(name: &str) -> Result<(), Error> {
    let path = path(name);
    match umount2(&path, MntFlags::MNT_DETACH) {
        // EINVAL: a file that nothing is bound to, which a crash between the two steps leaves.
        Ok(()) | Err(Errno::EINVAL) => {}
        Err(Errno::ENOENT) => return Ok(()),
        Err(errno) => return Err(Error::io("unbind namespace", name)(errno.into())),
    }
    base::file::remove(&path, base::file::Survives::ProcessCrash)
        .map_err(Error::io("remove namespace", name))
}

/// Names that begin with `prefix`.
pub fn list(prefix: &str) -> Vec<String> {
    let all = base::file::list(directory()).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot list the network namespaces in {}", directory().display());
        Vec::new()
    });
    all.into_iter()
        .flat_map(|name| name.into_string())
        .filter(|name| name.starts_with(prefix))
        .collect()
}

/// Moves the calling thread into a new namespace, for good.
pub(crate) fn enter_new() -> Result<(), Error> {
    unshare(CloneFlags::CLONE_NEWNET)
        .map_err(io::Error::from)
        .map_err(Error::io("create", "network namespace"))
}

/// Binds the calling thread's namespace to a name.
pub(crate) fn bind_current(name: &str) -> Result<(), Error> {
    let path = path(name);
    let directory = directory();
    fs::create_dir_all(directory).map_err(Error::io("create", directory.to_string_lossy()))?;
    // That of a node without root is its own.
    if directory == Path::new(DIRECTORY) {
        share_directory().map_err(Error::io("mount", DIRECTORY))?;
    }
    File::create_new(&path).map_err(Error::io("create namespace", name))?;
    let bound = mount(
        Some("/proc/thread-self/ns/net"),
        &path,
        None::<&str>,
        MsFlags::MS_BIND,
        None::<&str>,
    );
    bound.map_err(|errno| {
        let _ = fs::remove_file(&path);
        Error::io("bind namespace", name)(errno.into())
    })
}

/// Makes the directory a shared mount, as the first `ip netns add` on a machine does. That would cover
/// the namespaces that are bound already, and they could not be removed.
fn share_directory() -> io::Result<()> {
    let set = |source: Option<&str>, flags| {
        mount(source, DIRECTORY, None::<&str>, flags | MsFlags::MS_REC, None::<&str>)
    };
    // `ip` takes the same lock.
    let _lock = Flock::lock(File::open(DIRECTORY)?, FlockArg::LockExclusive)
        .map_err(|(_, errno)| io::Error::from(errno))?;
    match set(None, MsFlags::MS_SHARED) {
        // Not a mount yet.
        Err(Errno::EINVAL) => {
            set(Some(DIRECTORY), MsFlags::MS_BIND)?;
            Ok(set(None, MsFlags::MS_SHARED)?)
        }
        other => Ok(other?),
    }
}

pub(crate) fn on_thread<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let mut result = None;
    run_on_thread(name, Box::new(|| result = Some(work())))?;
    result.expect("the thread has ended without a panic")
}

/// Not generic, so that the code which starts a thread is compiled once.
fn run_on_thread(name: &str, work: Box<dyn FnOnce() + Send + '_>) -> Result<(), Error> {
    std::thread::scope(|scope| {
        std::thread::Builder::new()
            .name("netns".to_owned())
            .spawn_scoped(scope, work)
            .map_err(Error::io("start a thread for", name))?
            .join()
            .map_err(|_| Error::WorkerLost { name: name.to_owned() })
    })
}
