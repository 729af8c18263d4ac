//! The merge of a backup's images into a store that has others.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;

use base::file;
use runtime_contract::Reference;

use super::HELLO_REFERENCE;
use super::error::Error;
use super::index::{ImageIndex, ImageRecord};
use super::store::{Lock, Role, Store};

/// A merge whose index is still to be put in place. Until then this value keeps the store from removing the new blobs.
pub struct Merge {
    /// The builds that lose all their tags, as they were before. They stay until the user removes them.
    pub displaced: Vec<ImageRecord>,
    _lock: Lock,
}

impl Store {
    /// Takes the blobs of the store in `directory`, and makes the index there one for this store, with the images of
    /// both. A tag that both have means the image from `directory`. An image whose content neither has is left out.
    pub fn prepare_merge(&self, directory: &Path) -> Result<Merge, Error> {
        let other = Self::at(directory.to_owned(), Role::Cluster);
        let incoming = other.read_index()?.images;
        let missing = self.missing_blobs(&other, &incoming)?;
        let lock = self.lock()?;
        let blobs = self.root().join("blobs/sha256");
        fs::create_dir_all(&blobs).map_err(Error::io("create", &blobs))?;
        for digest in &missing {
            let source = other.blob_path(digest)?;
            let synced = File::open(&source).and_then(|blob| blob.sync_all());
            synced.map_err(Error::io("sync", &source))?;
            fs::rename(&source, self.blob_path(digest)?).map_err(Error::io("move", &source))?;
        }
        for changed in [blobs.as_path(), file::parent(&blobs)] {
            file::sync_directory(changed).map_err(Error::io("sync", changed))?;
        }
        let mut whole = Vec::new();
        for image in incoming {
            if self.has_all_blobs(&image)? {
                whole.push(image);
            }
        }
        let mut index = self.read_index()?;
        let displaced = index.merge(whole);
        other.write_index(&index, &lock)?;
        Ok(Merge { displaced, _lock: lock })
    }

    /// The blobs of `other` that no image of this store has intact.
    fn missing_blobs(&self, other: &Self, images: &[ImageRecord]) -> Result<Vec<String>, Error> {
        let present = self.read_index()?.images;
        let known: BTreeSet<&String> = present.iter().flat_map(ImageRecord::blobs).collect();
        let offered: BTreeSet<&String> = images.iter().flat_map(ImageRecord::blobs).collect();
        let mut missing = Vec::new();
        for digest in offered {
            let is_intact = || known.contains(digest) && self.check_blob(digest).unwrap_or(false);
            if other.blob_path(digest)?.exists() && !is_intact() {
                missing.push(digest.clone());
            }
        }
        Ok(missing)
    }

    fn has_all_blobs(&self, image: &ImageRecord) -> Result<bool, Error> {
        for digest in image.blobs() {
            if !self.has_blob(digest)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl ImageIndex {
    /// Adds the images, and returns the imported builds whose last tag they take.
    fn merge(&mut self, images: Vec<ImageRecord>) -> Vec<ImageRecord> {
        let before = self.images.clone();
        for image in images {
            self.add_keeping_nameless(image);
        }
        let mut displaced = Vec::new();
        for former in before {
            let Some(tag) = former.references.iter().find(|tag| *tag != HELLO_REFERENCE) else {
                continue;
            };
            let Some(image) = self.images.iter_mut().find(|image| image.id == former.id) else {
                continue;
            };
            if image.is_pulled || !image.references.is_empty() {
                continue;
            }
            image.is_replaceable = false;
            // The next import would remove an image without any name.
            if !image.has_name()
                && let Ok(name) = Reference::parse(tag)
            {
                image.digests.push(name.at(&image.manifest).to_string());
            }
            displaced.push(former);
        }
        displaced
    }
}
