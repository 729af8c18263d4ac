//! Removal of content that no image has and no container holds.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use base::file;

use super::damage;
use super::digest::hex_of;
use super::error::Error;
use super::index::{ImageIndex, ImageRecord};
use super::staging::Staging;
use super::store::{Lock, Role, Store, chain_of, children, remove_file};
use super::unpacking::REPLACED;

/// Downloads that nothing was added to for so long are removed.
const DOWNLOAD_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

impl Store {
    pub(super) fn remove_unused(&self) -> Result<(), Error> {
        let lock = self.lock()?;
        self.sweep(&self.read_index()?, &lock)
    }

    /// Also removes abandoned downloads, and temporary files of dead processes.
    pub(super) fn sweep(&self, index: &ImageIndex, _lock: &Lock) -> Result<(), Error> {
        self.release_abandoned()?;
        for staging in children(&self.root().join("tmp"))? {
            if !Staging::is_alive(&staging) {
                let removed = file::optional(fs::remove_dir_all(&staging));
                removed.map_err(Error::io("remove", staging))?;
            }
        }
        for download in children(&self.root().join("downloads"))? {
            if age(&download).is_some_and(|age| age > DOWNLOAD_LIFETIME) {
                remove_file(&download)?;
            }
        }
        let clusters =
            if self.role == Role::Shared { self.unlinked_clusters()? } else { Vec::new() };
        let of_clusters = clusters.iter().flat_map(|cluster| &cluster.images);
        let (blobs, layers) = content(index.images.iter().chain(of_clusters))?;
        for blob in children(&self.root().join("blobs/sha256"))? {
            if !is_in(&blobs, &blob) {
                remove_file(&blob)?;
            }
        }
        for layer in children(&self.root().join("layers"))? {
            let stores = std::iter::once(self).chain(clusters.iter().map(|cluster| &cluster.store));
            if has_users(stores, &layer)? {
                continue;
            }
            let removed = match is_in(&layers, &layer) {
                true => file::optional(fs::remove_dir_all(layer.join(REPLACED))).map(drop),
                // The mark goes first: half a tree must not pass for a whole one.
                false => damage::unmark(&layer).and_then(|()| fs::remove_dir_all(&layer)),
            };
            removed.map_err(Error::io("remove", layer))?;
        }
        Ok(())
    }
}

/// The names of the images' blobs and layers.
fn content<'a>(
    images: impl Iterator<Item = &'a ImageRecord>,
) -> Result<(BTreeSet<String>, BTreeSet<String>), Error> {
    let (mut blobs, mut layers) = (BTreeSet::new(), BTreeSet::new());
    for image in images {
        for digest in image.blobs() {
            blobs.insert(hex_of(digest)?.to_owned());
        }
        for chain_id in chain_of(image) {
            layers.insert(hex_of(&chain_id)?.to_owned());
        }
    }
    Ok((blobs, layers))
}

fn has_users<'a>(stores: impl Iterator<Item = &'a Store>, layer: &Path) -> Result<bool, Error> {
    let name = layer.file_name().unwrap_or_default();
    for store in stores {
        if !children(&store.root().join("layers").join(name).join("users"))?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_in(names: &BTreeSet<String>, path: &Path) -> bool {
    path.file_name().and_then(|name| name.to_str()).is_some_and(|name| names.contains(name))
}

/// Time since the last write.
fn age(path: &Path) -> Option<Duration> {
    fs::metadata(path).ok()?.modified().ok()?.elapsed().ok()
}
