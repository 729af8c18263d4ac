//! The clusters that rely on a shared store without [links](super::links) to it.
//!
//! These are the one cluster of a private store, and clusters of 0.3.0 until their next start. That release has entered
//! them in `clusters/<hash>`, as a symbolic link to each one's store.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use base::file;

use super::error::Error;
use super::index::{ImageIndex, ImageRecord};
use super::shared::short_hash;
use super::store::{Role, Store, children, remove_file};

pub(super) const CLUSTERS: &str = "clusters";
/// The start of the names under which a data directory keeps what a restore has replaced.
const REPLACED: &str = "replaced-";

/// A cluster's store, or one that a restore has set aside, with the images that it has.
pub(super) struct Cluster {
    pub store: Store,
    pub images: Vec<ImageRecord>,
}

/// An entry of the register.
pub struct Registered {
    pub link: PathBuf,
    /// The path of the cluster's store.
    pub root: PathBuf,
    has_vanished: bool,
}

impl Store {
    fn registered(&self) -> Result<Vec<Registered>, Error> {
        let mut entries = Vec::new();
        for link in children(&self.root().join(CLUSTERS))? {
            let root = file::optional(fs::read_link(&link)).map_err(Error::io("read", &link))?;
            let Some(root) = root else { continue };
            let is_there = file::parent(&root).try_exists().map_err(Error::io("open", &root))?;
            entries.push(Registered { link, root, has_vanished: !is_there });
        }
        Ok(entries)
    }

    /// It fails if one cannot be read, so that nothing of that one goes.
    pub(super) fn unlinked_clusters(&self) -> Result<Vec<Cluster>, Error> {
        let roots: Vec<PathBuf> = if self.is_private() {
            vec![self.root().with_file_name("images")]
        } else {
            let present = self.registered()?.into_iter().filter(|entry| !entry.has_vanished);
            present.map(|entry| entry.root).collect()
        };
        let mut clusters = Vec::new();
        for own in roots {
            for root in replaced_stores(&own)?.into_iter().chain([own]) {
                let store = Self::at(root, Role::Cluster);
                clusters.push(Cluster { images: store.read_index()?.images, store });
            }
        }
        Ok(clusters)
    }

    /// The clusters of 0.3.0 whose directories are gone. They may only have moved, so this shared store keeps all
    /// images that the release has imported.
    pub fn vanished_clusters(&self) -> Result<Vec<Registered>, Error> {
        let mut entries = self.registered()?;
        entries.retain(|entry| entry.has_vanished && !self.is_private());
        Ok(entries)
    }

    /// Removes the entries of vanished clusters if they keep no image.
    pub(super) fn forget_vanished(&self, index: &ImageIndex) -> Result<(), Error> {
        if index.images.iter().any(ImageRecord::is_unlinked_import) {
            return Ok(());
        }
        self.vanished_clusters()?.iter().try_for_each(|entry| remove_file(&entry.link))
    }

    /// Removes the cluster with the store at `root` from the register of this shared store.
    pub fn forget(&self, root: &Path) -> Result<(), Error> {
        self.entry_of(root)?.map_or(Ok(()), |entry| remove_file(&entry))
    }

    /// A new cluster at `root` shows that the one of that entry has vanished.
    pub(super) fn note_successor(&self, root: &Path) -> Result<(), Error> {
        let Some(entry) = self.entry_of(root)?.filter(|entry| entry.is_symlink()) else {
            return Ok(());
        };
        let former = entry.with_extension("former");
        remove_file(&former)?;
        symlink(root.join("former/images"), &former).map_err(Error::io("create", &former))?;
        remove_file(&entry)
    }

    fn entry_of(&self, root: &Path) -> Result<Option<PathBuf>, Error> {
        let root = file::optional(root.canonicalize()).map_err(Error::io("open", root))?;
        let name = root.map(|root| short_hash(root.as_os_str().as_encoded_bytes()));
        Ok(name.map(|name| self.root().join(CLUSTERS).join(name)))
    }
}

/// The stores that restores have set aside in the data directory of the store at `root`.
pub(super) fn replaced_stores(root: &Path) -> Result<Vec<PathBuf>, Error> {
    let Some(data_dir) = root.ancestors().nth(2) else { return Ok(Vec::new()) };
    let within = root.strip_prefix(data_dir).unwrap_or(root);
    let mut stores = Vec::new();
    for entry in children(data_dir)? {
        let name = entry.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let store = entry.join(within);
        // A restore that merges the images sets only an index aside.
        if name.starts_with(REPLACED) && store.join("lock").exists() {
            stores.push(store);
        }
    }
    Ok(stores)
}
