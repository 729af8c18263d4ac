//! The mount namespace in which the sources of a container's mounts are prepared (see `launch`).

use std::fs::File;
use std::io;
use std::path::PathBuf;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, setns, unshare};

use crate::containers::launch::{Launch, STAGE, Staged};
use crate::containers::mount_tree::MountTree;

/// The shim is in the namespace until this is dropped.
pub(super) struct Stage {
    host: File,
    directory: PathBuf,
}

impl Stage {
    /// `None` if there is nothing to prepare.
    pub(super) fn enter(launch: &Launch, staged: &[Staged]) -> Result<Option<Self>, String> {
        if staged.is_empty() {
            return Ok(None);
        }
        let failed = |one: &Staged, error| format!("mount {}: {error}", one.source.display());
        let trees = staged.iter().map(|one| copy(launch, one).map_err(|error| failed(one, error)));
        let trees: Vec<MountTree> = trees.collect::<Result<_, _>>()?;
        let stage = Self::open().map_err(|error| format!("prepare mounts on {STAGE}: {error}"))?;
        for (tree, one) in trees.into_iter().zip(staged) {
            tree.attach(&one.target).map_err(|error| failed(one, error))?;
        }
        Ok(Some(stage))
    }

    fn open() -> io::Result<Self> {
        let (host, directory) = (File::open("/proc/self/ns/mnt")?, std::env::current_dir()?);
        unshare(CloneFlags::CLONE_NEWNS)?;
        let stage = Self { host, directory };
        mount(None::<&str>, STAGE, None::<&str>, MsFlags::MS_PRIVATE, None::<&str>)?;
        mount(Some("stage"), STAGE, Some("tmpfs"), MsFlags::empty(), Some("mode=755"))?;
        Ok(stage)
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        setns(&self.host, CloneFlags::CLONE_NEWNS)
            .expect("a single thread may go back where it was");
        let _ = std::env::set_current_dir(&self.directory);
    }
}

fn copy(launch: &Launch, staged: &Staged) -> io::Result<MountTree> {
    let tree = MountTree::copy(&staged.source, staged.propagation)?;
    if let Some((_, namespace)) = launch.users.as_ref().filter(|_| staged.maps_ids) {
        tree.map_ids(namespace)?;
    }
    tree.restrict(staged.attributes)?;
    Ok(tree)
}
