//! The store that a user's clusters share, so that each layer is downloaded and unpacked once.
//!
//! ```text
//! <cluster's store>/../shared-images   a link to it, or a private directory that only this cluster's nodes share
//! ```
//!
//! It has the content, and each cluster's own index says which of it that cluster may run. Its own index tells which
//! repository has delivered a blob, and the order in which images go once no cluster has [links](super::links) to them.
//! An image that a cluster removes goes at once. Those of a deleted cluster stay for the next one, within a limit.

use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use base::file;

use super::digest::{hex_of, of_bytes};
use super::error::Error;
use super::index::ImageRecord;
use super::register::CLUSTERS;
use super::store::{Role, Store, chain_of, children, remove_file};
use super::{cache, damage, machine};

/// Beside a cluster's store.
pub const LINK: &str = "shared-images";
/// Names the shared store for a node in namespaces of its own. An isolated node cannot write there.
pub const VARIABLE: &str = "CORACLE_SHARED_IMAGES";

/// The shared store behind the cluster's store at `root`, if there is one.
pub(super) fn behind(root: &Path) -> Option<Store> {
    match std::env::var_os(VARIABLE).filter(|_| network::isolation::is_inside()) {
        Some(path) if machine::is_served() => Some(Store::at(path.into(), Role::ReadOnly)),
        Some(path) => Some(Store::at(path.into(), Role::Shared)),
        None => Some(Store::at(root.with_file_name(LINK).canonicalize().ok()?, Role::Shared)),
    }
}

/// An image of the shared store.
pub struct SharedImage {
    pub image: ImageRecord,
    /// True if a cluster has it, or uses all of its layers.
    pub is_used: bool,
}

/// The images without a cluster that are to go.
#[derive(Clone, Copy)]
pub enum Unwanted<'a> {
    /// Those with these ids, replaced builds, and the oldest ones beyond the limit.
    These(&'a [String]),
    All,
}

impl Store {
    /// The shared store within the directory `place` that suits this process, which need not exist. Owners of files
    /// differ with the ids of a user namespace, so each set of those has a store of its own.
    pub fn shared_within(place: &Path) -> Self {
        let map = |name| fs::read_to_string(format!("/proc/self/{name}")).unwrap_or_default();
        let ids = format!("{} {} {}", nix::unistd::geteuid(), map("uid_map"), map("gid_map"));
        Self::at(place.join(short_hash(ids.as_bytes())), Role::Shared)
    }

    pub fn shared_at(directory: PathBuf) -> Self {
        Self::at(directory, Role::Shared)
    }

    /// Opens a cluster's store, and makes it a member of its shared store. One that has none yet gets that of `place`.
    pub fn open_sharing(root: &Path, place: Option<&Path>) -> Result<Self, Error> {
        let store = Self::open(root)?;
        let joined = match (store.store_of_user(), place) {
            (Some(shared), _) => store.rejoin_or_leave(shared),
            (None, Some(place)) if store.shared.is_none() => {
                store.begin_sharing(&Self::shared_within(place))
            }
            (None, _) => Ok(()),
        };
        if let Err(error) = joined {
            tracing::warn!(%error, "images are not shared with other clusters");
        }
        Self::open(root)
    }

    fn begin_sharing(&self, shared: &Self) -> Result<(), Error> {
        let lock = shared.lock()?;
        self.join(shared, &lock)?;
        let link = self.root().with_file_name(LINK);
        if !link.is_symlink() {
            shared.note_successor(self.root())?;
        }
        // One that is there leads nowhere, as after a copy to another host.
        remove_file(&link)?;
        symlink(shared.root(), &link).map_err(Error::io("create", &link))?;
        file::sync_directory(file::parent(&link)).map_err(Error::io("sync", &link))
    }

    /// A cluster that has moved to another file system cannot hold the shared layers, so it must not use them.
    fn rejoin_or_leave(&self, shared: &Self) -> Result<(), Error> {
        let joined = shared.lock().and_then(|lock| self.join(shared, &lock));
        if joined.as_ref().is_err_and(|error| !error.is_disk_full()) {
            self.copy_from(shared)?;
            remove_file(&self.root().with_file_name(LINK))?;
        }
        joined
    }

    /// As [`Self::open`], for the process that pulls for isolated nodes. It writes only where they cannot, so a cluster
    /// that shares nothing gets a directory of its own for that.
    pub fn open_for_nodes(root: &Path) -> Result<Self, Error> {
        if Self::open(root)?.shared.is_none() {
            let own = root.with_file_name(LINK);
            remove_file(&own)?;
            crate::private::create_directory(&own).map_err(Error::io("create", own))?;
        }
        Self::open(root)
    }

    /// The shared store behind a cluster's.
    pub fn shared(&self) -> Option<&Self> {
        self.shared.as_deref()
    }

    pub fn directory(&self) -> &Path {
        self.root()
    }

    /// The shared store behind a cluster's, if it lies outside of the data directory and this process may write there.
    pub(super) fn store_of_user(&self) -> Option<&Self> {
        self.shared().filter(|shared| shared.role == Role::Shared && !shared.is_private())
    }

    /// True for a shared store that lies in the directory of its only cluster.
    pub(super) fn is_private(&self) -> bool {
        self.root().ends_with(LINK)
    }

    /// The images of this shared store, the most recently fetched one last.
    pub fn shared_images(&self) -> Result<Vec<SharedImage>, Error> {
        // A pull or an import holds its image until its cluster has it, so the holds are read first.
        let mut all = Vec::new();
        for image in self.read_index()?.images {
            all.push(SharedImage { is_used: self.is_held(&image)?, image });
        }
        let clusters = self.unlinked_clusters()?;
        let has_vanished = !self.vanished_clusters()?.is_empty();
        for SharedImage { image, is_used } in &mut all {
            let mut of_clusters = clusters.iter().flat_map(|cluster| &cluster.images);
            *is_used |= of_clusters.any(|own| own.id == image.id);
            *is_used |= has_vanished && image.is_unlinked_import();
        }
        Ok(all)
    }

    /// Removes images that no cluster has from this shared store, and returns them.
    pub fn trim(&self, unwanted: Unwanted<'_>) -> Result<Vec<ImageRecord>, Error> {
        let lock = self.lock()?;
        let mut index = self.read_index()?;
        self.forget_vanished(&index)?;
        let all = self.shared_images()?;
        let (used, mut unused): (Vec<_>, Vec<_>) = all.iter().partition(|entry| entry.is_used);
        unused.retain(|SharedImage { image, .. }| match unwanted {
            Unwanted::These(ids) => !ids.contains(&image.id) && !image.is_replaced(),
            Unwanted::All => false,
        });
        let mut counted = HashSet::new();
        for one in &used {
            self.further_bytes(&one.image, &mut counted)?;
        }
        let mut sizes = Vec::new();
        for one in unused.iter().rev() {
            sizes.push(self.further_bytes(&one.image, &mut counted)?);
        }
        let total = sizes.iter().copied().fold(0, u64::saturating_add);
        let kept = fitting(&sizes, cache::room(self.root(), total)?);
        let stay = Vec::from_iter(used.iter().chain(unused.iter().rev().take(kept)));
        let removed;
        (index.images, removed) = (index.images.into_iter())
            .partition(|image| stay.iter().any(|one| one.image.id == image.id));
        if !removed.is_empty() {
            self.write_index(&index, &lock)?;
        }
        self.sweep(&index, &lock)?;
        Ok(removed)
    }

    /// The bytes of the image's content that is not `counted` yet.
    fn further_bytes(
        &self,
        image: &ImageRecord,
        counted: &mut HashSet<PathBuf>,
    ) -> Result<u64, Error> {
        let mut bytes = 0_u64;
        for (layer, chain_id) in image.layers.iter().zip(chain_of(image)) {
            let (blob, tree) = (self.blob_path(&layer.blob)?, self.layer_dir(&chain_id)?);
            let blob_bytes = blob.metadata().map_or(0, |found| found.len());
            for (size, path) in [(blob_bytes, blob), (damage::counted_bytes(&tree), tree)] {
                bytes = bytes.saturating_add(if counted.insert(path) { size } else { 0 });
            }
        }
        Ok(bytes)
    }

    /// After a change of this cluster's images: updates its links, and frees the room of those with `removed_ids`, unless
    /// another cluster has them. The caller must not have this store's lock.
    pub fn report_change(&self, removed_ids: Vec<String>) -> Result<(), Error> {
        if self.shared().is_some_and(|shared| shared.role == Role::ReadOnly) {
            return machine::give_back(removed_ids);
        }
        self.update_links()?;
        let Some(shared) = self.shared() else { return Ok(()) };
        shared.trim(Unwanted::These(&removed_ids)).map(drop)
    }

    /// As [`Self::report_change`], for a change that has succeeded either way.
    pub(super) fn give_back(&self, removed: &[ImageRecord]) {
        let ids = removed.iter().map(|image| image.id.clone()).collect();
        if let Err(error) = self.report_change(ids) {
            tracing::warn!(%error, "unused images stay in the shared store");
        }
    }

    /// After the deletion of a cluster: trims this shared store, and removes it if nothing is left of it.
    pub fn tidy(&self) -> Result<(), Error> {
        if !self.root().exists() {
            return Ok(());
        }
        self.trim(Unwanted::These(&[]))?;
        let _lock = self.lock()?;
        let mut is_empty = self.read_index()?.images.is_empty() && !self.has_members();
        for name in [CLUSTERS, "layers", "tmp"] {
            is_empty &= children(&self.root().join(name))?.is_empty();
        }
        if is_empty {
            fs::remove_dir_all(self.root()).map_err(Error::io("remove", self.root()))?;
            // It fails if the user has another store.
            let _ = fs::remove_dir(file::parent(self.root()));
        }
        Ok(())
    }
}

/// The number of leading sizes that fit into `room`.
fn fitting(sizes: &[u64], room: u64) -> usize {
    let mut sum = 0_u64;
    let fits = |size: &&u64| {
        sum = sum.saturating_add(**size);
        sum <= room
    };
    sizes.iter().take_while(fits).count()
}

pub(super) fn short_hash(bytes: &[u8]) -> String {
    hex_of(&of_bytes(bytes)).expect("it is a digest")[..16].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_images_stay_as_long_as_they_fit() {
        let kept = [0, 9, 10, 29, 30, 31].map(|room| fitting(&[10, 0, 20, 1], room));
        assert_eq!(kept, [0, 0, 2, 2, 3, 4]);
    }
}
