//! The mount namespace in which the sources of a container's mounts are prepared (see `launch`).

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, setns, unshare};
use nix::unistd::{Gid, Uid, setfsgid, setfsuid};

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
        let failed = |one: &Staged, error| {
            format!("mount {} at {:?}: {error}", one.source.display(), one.destination)
        };
        let trees = staged.iter().map(|one| copy(launch, one).map_err(|error| failed(one, error)));
        let trees: Vec<MountTree> = trees.collect::<Result<_, _>>()?;
        let stage = Self::open().map_err(|error| format!("prepare mounts on {STAGE}: {error}"))?;
        let owner = launch.users.as_ref().map(|(ids, _)| Owner::assume(ids.first));
        let _owner =
            owner.transpose().map_err(|error| format!("act as the pod's root: {error}"))?;
        for (tree, one) in trees.into_iter().zip(staged) {
            tree.attach_without_links(&one.target).map_err(|error| failed(one, error))?;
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

/// Makes a bundle on the stage, which has to be entered, with a `config.json` that only `owner` reads.
pub(super) fn show_bundle(bundle: &Path, owner: u32) -> io::Result<PathBuf> {
    let shown = Path::new(STAGE).join("bundle");
    let file = shown.join("config.json");
    std::fs::create_dir(&shown)?;
    std::fs::copy(bundle.join("config.json"), &file)?;
    for (path, mode) in [(&file, 0o400), (&shown, 0o500)] {
        std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))?;
        std::os::unix::fs::chown(path, Some(owner), Some(owner))?;
    }
    Ok(shown)
}

/// The shim's own ids, while it creates files as a pod's root: an idmapped volume refuses the host's.
struct Owner(Uid, Gid);

impl Owner {
    fn assume(id: u32) -> io::Result<Self> {
        let capabilities = rustix::thread::capabilities(None)?;
        let own = Self(setfsuid(Uid::from_raw(id)), setfsgid(Gid::from_raw(id)));
        // The change has taken those that concern files.
        rustix::thread::set_capabilities(None, capabilities)?;
        Ok(own)
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        setfsuid(self.0);
        setfsgid(self.1);
    }
}

fn copy(launch: &Launch, staged: &Staged) -> io::Result<MountTree> {
    let tree = MountTree::copy(&staged.source, staged.propagation)?;
    if let Some((_, namespace)) = launch.users.as_ref().filter(|_| staged.maps_ids) {
        tree.map_ids(namespace)?;
    }
    tree.restrict(staged.attributes)?;
    if staged.recursive_readonly {
        tree.make_all_read_only()?;
    }
    Ok(tree)
}
