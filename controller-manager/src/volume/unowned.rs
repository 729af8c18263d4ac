//! Removal of the local provisioner's directories that have neither claim nor volume.
//!
//! A directory is made before its PersistentVolume, so a fault between the two leaves one that no
//! object names once the claim is deleted. No pod has written to it, and only empty ones go.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use client::Delta;
use client::light::{Claim, Volume};
use client::local_volume::PREFIX;

use super::live;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::kit::{Controller, Requeue, Session, Sweeper};
use crate::objects::Light;

/// Runs until cancelled. `parent` holds the directories.
pub async fn run(context: &Context, parent: PathBuf) {
    let controller = Controller::new(context, Collector { parent });
    let controller = controller.reads::<Volume>().watches::<Claim>(|delta, api| {
        if let Delta::Deleted(_) = delta {
            api.queue_sweep(Duration::ZERO);
        }
    });
    controller.sweeps_at_start().run_sweeps().await;
}

struct Collector {
    parent: PathBuf,
}

impl Sweeper for Collector {
    const ACCOUNT: &'static str = super::ACCOUNT;

    async fn sweep(&self, api: &Session) -> Result<Requeue> {
        let failed = |source| Error::Directory { verb: "tidy", path: self.parent.clone(), source };
        // Before the objects, so that the claim of every directory in the list is known.
        let mut unowned = directories(&self.parent).map_err(failed)?;
        for claim in api.cache::<Claim>().list() {
            unowned.remove(&self.parent.join(format!("{PREFIX}{}", claim.uid())));
        }
        for volume in api.cache::<Volume>().list() {
            // The path in the object may be that of a former place.
            unowned.remove(&self.parent.join(volume.name()));
            if let Some(path) = volume.annotation(local_volumes::PATH_ON_DISK) {
                unowned.remove(&self.parent.join(path));
            }
            if let Some(path) = volume.path() {
                unowned.remove(Path::new(path));
            }
        }
        // Another cluster on the same disk may have the claim.
        for lent in local_volumes::users::lent(base::file::parent(&self.parent)).map_err(failed)? {
            unowned.remove(&lent.path);
        }
        unowned.retain(|path| is_empty_directory(path));
        if !unowned.is_empty() {
            for name in live::claimed_names(api).await? {
                unowned.remove(&self.parent.join(name));
            }
        }
        for path in unowned {
            // The kernel refuses one that has content or is mounted.
            if fs::remove_dir(path).is_ok() {
                base::file::sync_directory(&self.parent).map_err(failed)?;
            }
        }
        Ok(None)
    }
}

fn is_empty_directory(path: &Path) -> bool {
    !path.is_symlink() && fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none())
}

fn directories(parent: &Path) -> io::Result<HashSet<PathBuf>> {
    let entries = match fs::read_dir(parent) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(HashSet::new()),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    // k3s's directories have an underscore, and may belong to a cluster that is no longer here.
    let is_ours = |entry: &&fs::DirEntry| {
        entry
            .file_name()
            .to_str()
            .is_some_and(|name| name.starts_with(PREFIX) && !name.contains('_'))
    };
    Ok(entries.iter().filter(is_ours).map(fs::DirEntry::path).collect())
}
