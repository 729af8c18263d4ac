//! The place of pods' log files: a directory of the host that log shippers read, and others may share.
//!
//! ```text
//! <root>/logs/pods/NAMESPACE_POD_UID ─► /var/log/pods/NAMESPACE_POD_UID/CONTAINER/N.log
//!                                                                      /.coracle         the owner
//! /var/log/containers/POD_NAMESPACE_CONTAINER-ID.log ─► that N.log
//! ```
//!
//! Everything else in the kubelet uses the pod's `own` path, the first one. That is a link, made before its
//! target and removed after it, or a directory where the shared place cannot be used. A shared directory is
//! changed only if it names this node as its owner. All functions block.

use std::ffi::OsString;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use base::file::{self, Survives, optional};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

use crate::layout::Layout;
use crate::pod::types::Pod;
use crate::runtime::Container;
use crate::runtime::host::{tree, untrusted};

/// A link whose text is `OWNER:DIRECTORY_OF_LINKS`. Unlike a file, it is complete without a sync.
const MARK: &str = ".coracle";
/// Longest name of a link before `.log`, as upstream cuts it: a file name has 255 bytes.
const MAX_LINK_STEM: usize = 251;

#[derive(Clone, Debug, Default, serde::Deserialize, serde::Serialize)]
pub struct LogPlace {
    /// The tag of the node's cluster on this host.
    pub owner: String,
    /// `/var/log/pods`. Without, new logs stay in the kubelet's directory.
    pub pods: Option<PathBuf>,
    /// `/var/log/containers`.
    pub links: Option<PathBuf>,
}

/// The record in a shared directory. It suffices to remove the pod's traces without the kubelet's directory.
struct Mark {
    links: Option<PathBuf>,
}

/// The state of a pod's containers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Writers {
    Stopped,
    MayRun,
}

impl LogPlace {
    /// A place for the removal of an owner's logs.
    pub fn of(owner: &str) -> Self {
        Self { owner: owner.to_owned(), ..Self::default() }
    }

    /// The same place for a further node of the owner's machine, which must not take others' pods for its own.
    pub fn for_further_node(&self, node: &str) -> Self {
        Self { owner: format!("{}.{node}", self.owner), ..self.clone() }
    }

    /// Makes `own` lead to a directory: the shared one if that can be had. Idempotent.
    pub fn provide(&self, own: &Path, writers: Writers) -> io::Result<()> {
        fs::create_dir_all(file::parent(own))?;
        if let Err(error) = self.share(own, writers) {
            let path = own.display();
            tracing::warn!(%path, %error, "log shippers will not find the logs of this pod");
            if own.is_symlink() && self.shared(own).is_none() {
                fs::remove_file(own)?;
            }
        }
        fs::create_dir_all(own)
    }

    fn share(&self, own: &Path, writers: Writers) -> io::Result<()> {
        // A pod keeps its place, also if the setting has changed or the directory was lost.
        if let Ok(shared) = fs::read_link(own) {
            return self.claim(&shared);
        }
        let Some((pods, name)) = self.pods.as_ref().zip(own.file_name()) else { return Ok(()) };
        let shared = pods.join(name);
        if !own.exists() {
            symlink(&shared, own)?;
            return self.claim(&shared);
        }
        if self.exchange(own, &shared)? || writers == Writers::MayRun {
            return Ok(());
        }
        let aside = aside(own)?;
        fs::rename(own, &aside)?;
        symlink(&shared, own)?;
        if let Err(error) = self.claim(&shared).and_then(|()| move_logs(&aside, &shared)) {
            self.remove(own)?;
            return fs::rename(&aside, own).and(Err(error));
        }
        tree::remove(&aside)
    }

    /// Puts the directory `own` at `shared` and a link in its place, in one step, so that containers can go
    /// on writing. False if the two are on different file systems.
    fn exchange(&self, own: &Path, shared: &Path) -> io::Result<bool> {
        if !fs::read_link(shared).is_ok_and(|target| target == shared) {
            fs::create_dir_all(file::parent(shared))?;
            symlink(shared, shared)?;
        }
        let exchange = || renameat_with(CWD, own, CWD, shared, RenameFlags::EXCHANGE);
        match self.write_mark(own).map(|()| exchange()) {
            Ok(Ok(())) => Ok(true),
            Ok(Err(Errno::XDEV | Errno::INVAL)) => fs::remove_file(shared).map(|()| false),
            Ok(Err(errno)) => fs::remove_file(shared).and(Err(errno.into())),
            Err(error) => fs::remove_file(shared).and(Err(error)),
        }
    }

    /// Creates and marks a shared directory, unless it is somebody else's.
    fn claim(&self, shared: &Path) -> io::Result<()> {
        match self.mark(shared) {
            Some(mark) if mark.links == self.links => return Ok(()),
            Some(mark) => unlink(&mark, shared, &[])?,
            None if shared.is_symlink() || !file::list(shared)?.is_empty() => {
                let message = format!("{} belongs to another node", shared.display());
                return Err(io::Error::new(ErrorKind::AlreadyExists, message));
            }
            None => fs::create_dir_all(shared)?,
        }
        self.write_mark(shared)
    }

    fn write_mark(&self, directory: &Path) -> io::Result<()> {
        let mut text = OsString::from(format!("{}:", self.owner));
        text.push(self.links.clone().unwrap_or_default());
        file::remove(&directory.join(MARK), Survives::ProcessCrash)?;
        symlink(text, directory.join(MARK))
    }

    /// `None` unless `shared` is a directory of this owner.
    fn mark(&self, shared: &Path) -> Option<Mark> {
        read_mark(shared, |owner| owner == self.owner)
    }

    /// The directory of this owner to which `own` leads.
    fn shared(&self, own: &Path) -> Option<(PathBuf, Mark)> {
        let shared = fs::read_link(own).ok()?;
        self.mark(&shared).map(|mark| (shared, mark))
    }

    /// Restores the links to this owner's directories that a power loss has taken, so that the directories of
    /// pods that are gone are found.
    pub fn recover(&self, layout: &Layout) -> io::Result<()> {
        let Some(pods) = &self.pods else { return Ok(()) };
        for name in file::list(pods)? {
            let (shared, own) = (pods.join(&name), layout.logs().join(&name));
            if self.mark(&shared).is_some() && own.symlink_metadata().is_err() {
                fs::create_dir_all(layout.logs())?;
                symlink(shared, own)?;
            }
        }
        Ok(())
    }

    /// Gives each of these containers its link, and removes the pod's other links.
    pub fn link(&self, own: &Path, pod: &Pod, containers: &[Container]) -> io::Result<()> {
        let Some((shared, mark)) = self.shared(own) else { return Ok(()) };
        let Some(links) = &self.links else { return Ok(()) };
        let wanted: Vec<_> = containers.iter().map(|one| links.join(link_name(pod, one))).collect();
        unlink(&mark, &shared, &wanted)?;
        fs::create_dir_all(links)?;
        for (link, container) in wanted.iter().zip(containers) {
            match symlink(shared.join(Layout::log(&container.name, container.attempt)), link) {
                Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Removes the logs of a pod, wherever they are. Idempotent.
    pub fn remove(&self, own: &Path) -> io::Result<()> {
        if let Ok(shared) = fs::read_link(own) {
            match self.mark(&shared) {
                Some(mark) => remove_shared(&mark, &shared)?,
                // Works only on an empty one, which a crash has left before its mark.
                None => _ = fs::remove_dir(shared),
            }
        }
        optional(tree::remove(own)).map(drop)
    }

    /// Takes the logs of a node whose pods have all stopped into the kubelet's directory, so that nothing of
    /// it stays on the host. Logs that do not fit there are dropped. Goes on after a failure.
    pub fn withdraw(&self, layout: &Layout) -> io::Result<()> {
        let withdraw = |own: &Path, shared: &Path| {
            let aside = aside(own)?;
            if let Err(error) = fs::create_dir(&aside).and_then(|()| move_logs(shared, &aside)) {
                tracing::warn!(path = %shared.display(), %error, "logs of a stopped pod dropped");
            }
            self.remove(own)?;
            optional(fs::rename(&aside, own)).map(drop)
        };
        self.each_shared(layout, withdraw)
    }

    /// Removes a node's logs from the shared place. Goes on after a failure.
    pub fn discard(&self, layout: &Layout) -> io::Result<()> {
        self.each_shared(layout, |own, _| self.remove(own))
    }

    fn each_shared(
        &self,
        layout: &Layout,
        work: impl Fn(&Path, &Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut result = Ok(());
        for name in file::list(&layout.logs())? {
            let own = layout.logs().join(name);
            if let Some((shared, _)) = self.shared(&own) {
                result = result.and(work(&own, &shared));
            }
        }
        result
    }

    /// Removes the directories of this owner and its further nodes in `pods`, for a node whose own directory may
    /// be gone.
    pub fn sweep(&self, pods: &Path) -> io::Result<()> {
        let is_own = |owner: &str| owner.split('.').next() == Some(self.owner.as_str());
        let mut result = Ok(());
        for shared in file::list(pods)?.iter().map(|name| pods.join(name)) {
            if let Some(mark) = read_mark(&shared, is_own) {
                result = result.and(remove_shared(&mark, &shared));
            }
        }
        result
    }
}

fn read_mark(shared: &Path, is_own: impl Fn(&str) -> bool) -> Option<Mark> {
    let text = fs::read_link(shared.join(MARK)).ok()?;
    let (owner, links) = text.to_str()?.split_once(':')?;
    let links = (!links.is_empty()).then(|| PathBuf::from(links));
    (is_own(owner) && !shared.is_symlink()).then_some(Mark { links })
}

/// A free name beside `own`. If a crash leaves it, the kubelet takes it for an orphan's and removes it.
fn aside(own: &Path) -> io::Result<PathBuf> {
    let mut name = own.as_os_str().to_owned();
    name.push("~");
    let path = PathBuf::from(name);
    optional(tree::remove(&path)).map(|_| path)
}

/// Gives `to` the regular files in the containers' directories of `from`, which the caller removes next.
/// Hard links keep their inodes, by which shippers know what they have read.
fn move_logs(from: &Path, to: &Path) -> io::Result<()> {
    for container in fs::read_dir(from)? {
        let container = container?;
        if !container.file_type()?.is_dir() {
            continue;
        }
        let directory = to.join(container.file_name());
        fs::create_dir_all(&directory)?;
        for log in fs::read_dir(container.path())? {
            let log = log?;
            let target = directory.join(log.file_name());
            if log.file_type()?.is_file() && fs::hard_link(log.path(), &target).is_err() {
                let source = untrusted::open(&log.path())?;
                fs::copy(untrusted::path_of(&source), &target)?;
            }
        }
    }
    Ok(())
}

/// With the mark last, so that an interrupted removal can be repeated.
fn remove_shared(mark: &Mark, shared: &Path) -> io::Result<()> {
    unlink(mark, shared, &[])?;
    for path in file::list(shared)?.iter().map(|name| shared.join(name)) {
        if path.is_dir() {
            tree::remove(&path)?;
        }
    }
    tree::remove(shared)
}

/// Removes the links that lead into `shared`, other than those to keep.
fn unlink(mark: &Mark, shared: &Path, keep: &[PathBuf]) -> io::Result<()> {
    let Some(links) = &mark.links else { return Ok(()) };
    for link in file::list(links)?.iter().map(|name| links.join(name)) {
        let leads_here = fs::read_link(&link).is_ok_and(|target| target.starts_with(shared));
        if leads_here && !keep.contains(&link) {
            file::remove(&link, Survives::ProcessCrash)?;
        }
    }
    Ok(())
}

fn link_name(pod: &Pod, container: &Container) -> String {
    let stem = format!("{}_{}_{}-{}", pod.name(), pod.namespace(), container.name, container.id);
    format!("{}.log", stem.get(..MAX_LINK_STEM).unwrap_or(&stem))
}
