//! The reading of blobs. One that is a plain tar archive lies on the disk only as the tree that was made of it.

use std::collections::{HashMap, HashSet};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use base::file;
use runtime_contract::host::disk::usage;
use runtime_contract::host::untrusted;

use super::error::Error;
use super::index::ImageRecord;
use super::layer::Rebuilt;
use super::store::{Store, chain_of};

/// In a layer's directory.
pub(super) const TREE: &str = "fs";
pub(super) const RECIPE: &str = "recipe";

/// The content of a blob, which nobody has verified yet.
pub struct Blob {
    pub length: u64,
    content: Box<dyn Read + Send>,
}

impl Blob {
    pub(super) fn new(length: u64, content: impl Read + Send + 'static) -> Self {
        Self { length, content: Box::new(content) }
    }

    pub(super) fn of_bytes(bytes: Vec<u8>) -> Self {
        Self::new(bytes.len() as u64, io::Cursor::new(bytes))
    }

    /// `None` if there is no such file.
    pub(super) fn of_file(path: &Path) -> Result<Option<Self>, Error> {
        // The machine reads the store of a cluster whose pods may have put a link or a pipe there.
        let opened =
            untrusted::open(path).and_then(|file| Ok(Self::new(file.metadata()?.len(), file)));
        file::optional(opened).map_err(Error::io("open", path))
    }

    /// The archive that the layer in this directory was unpacked from.
    pub(super) fn of_layer(directory: &Path) -> Result<Self, Error> {
        let rebuilt = Rebuilt::open(&directory.join(RECIPE), &directory.join(TREE));
        let rebuilt = rebuilt.map_err(Error::io("open", directory))?;
        Ok(Self::new(rebuilt.length, rebuilt))
    }
}

impl Read for Blob {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.content.read(buffer)
    }
}

pub(super) fn has_recipe(layer: &Path) -> bool {
    layer.join(RECIPE).exists() && layer.join(TREE).exists()
}

impl Store {
    pub(super) fn open_blob(&self, digest: &str) -> Result<Blob, Error> {
        for store in self.places() {
            if let Some(blob) = Blob::of_file(&store.blob_path(digest)?)? {
                return Ok(blob);
            }
        }
        let missing = || Error::MissingBlob {
            what: self.root().display().to_string(),
            digest: digest.to_owned(),
        };
        Blob::of_layer(&self.layer_of_blob(digest)?.ok_or_else(missing)?)
    }

    pub(super) fn has_blob(&self, digest: &str) -> Result<bool, Error> {
        Ok(self.blob_file(digest)?.is_some() || self.layer_of_blob(digest)?.is_some())
    }

    pub(super) fn blob_file(&self, digest: &str) -> Result<Option<PathBuf>, Error> {
        for store in self.places() {
            let path = store.blob_path(digest)?;
            if path.try_exists().map_err(Error::io("open", &path))? {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// The directory of a layer from which the blob can be made.
    pub(super) fn layer_of_blob(&self, digest: &str) -> Result<Option<PathBuf>, Error> {
        for image in self.read_index()?.images.iter().filter(|image| image.has_blob(digest)) {
            let layers = image.layers.iter().zip(chain_of(image));
            for (_, chain_id) in layers.filter(|(layer, _)| layer.diff_id == digest) {
                for store in self.places() {
                    let directory = store.layer_dir(&chain_id)?;
                    if has_recipe(&directory) {
                        return Ok(Some(directory));
                    }
                }
            }
        }
        Ok(None)
    }

    /// The bytes that each image takes on the disk, as blobs and unpacked. Content that images share counts for
    /// each of them.
    pub fn disk_bytes(&self, images: &[ImageRecord]) -> Result<Vec<u64>, Error> {
        let mut known = HashMap::new();
        let mut of_image = |image: &ImageRecord| {
            let mut paths = HashSet::new();
            for digest in image.blobs() {
                paths.extend(self.blob_file(digest)?);
            }
            for store in self.places() {
                for chain_id in chain_of(image) {
                    paths.insert(store.layer_dir(&chain_id)?);
                }
            }
            let bytes = |path| *known.entry(path).or_insert_with_key(|path: &PathBuf| usage(path));
            Ok(paths.into_iter().map(bytes).sum())
        };
        images.iter().map(&mut of_image).collect()
    }

    /// The bytes of all that the store and the shared one behind it have.
    pub fn total_bytes(&self) -> u64 {
        let own = usage(self.root());
        let Some(shared) = self.shared() else { return own };
        let linked = usage(&self.root().join(super::links::DIRECTORY));
        own.saturating_sub(linked) + usage(shared.root())
    }
}
