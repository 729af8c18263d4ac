//! Detection of content that a disk has lost or cut although it was synced.
//!
//! Damage is turned into absence, which the store knows how to mend: a tree without its mark is unpacked again, and
//! an image that lacks what it needs is not there for pods, so that it is pulled or imported again. Hashing all
//! content at each start would take minutes on a small host. So trees are counted once in each process, and layers'
//! blobs are hashed only after a use has failed.

use std::collections::HashSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use base::file::{self, Survives};
use runtime_contract::host::tree::{Entry, walk};

use super::digest;
use super::error::Error;
use super::index::ImageRecord;
use super::store::{Store, chain_of};

/// Beside a layer's tree: the mark that it is on disk, and what it had then. Earlier releases wrote no census.
const SYNCED: &str = "synced";
const CENSUS: &str = "census";

/// The form in which a use of an image needs its layers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Needs {
    /// A layer that is unpacked needs no blob.
    Trees,
    Blobs,
}

/// The directories of the layers that this process has found whole.
#[derive(Debug, Default)]
pub(super) struct Counted(Mutex<HashSet<PathBuf>>);

impl Counted {
    /// True if the layer has its mark, and its tree has lost nothing since. Otherwise it loses the mark.
    pub(super) fn is_whole(&self, layer: &Path) -> Result<bool, Error> {
        let counted = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !is_marked(layer) {
            return Ok(false);
        }
        if counted().contains(layer) {
            return Ok(true);
        }
        let path = layer.join(CENSUS);
        let recorded = file::optional(fs::read(&path)).map_err(Error::io("read", path))?;
        if recorded.is_some_and(|recorded| recorded != census(layer).as_bytes()) {
            tracing::warn!(layer = %layer.display(), "an unpacked layer is damaged, and is made again");
            unmark(layer).map_err(Error::io("unmark", layer))?;
            return Ok(false);
        }
        let mut counted = counted();
        counted.retain(|other| other.exists());
        counted.insert(layer.to_owned());
        Ok(true)
    }
}

pub(super) fn is_marked(layer: &Path) -> bool {
    layer.join(SYNCED).exists() && layer.join("fs").exists()
}

/// Marks a layer whose tree is on disk. A lost mark or a torn census costs one comparison.
pub(super) fn mark(layer: &Path, census: &str) -> io::Result<()> {
    fs::write(layer.join(CENSUS), census)?;
    fs::write(layer.join(SYNCED), "")
}

pub(super) fn unmark(layer: &Path) -> io::Result<()> {
    file::remove(&layer.join(SYNCED), Survives::PowerLoss)
}

/// The number of entries in the tree `fs` of `directory`, and the sum of its files' lengths.
pub(super) fn census(directory: &Path) -> String {
    let (mut entries, mut bytes) = (0_u64, 0_u64);
    // A walk that fails counts less, and so leads to the comparison.
    let _ = walk(&directory.join("fs"), |Entry { metadata, .. }| {
        entries += 1;
        bytes = bytes.saturating_add(if metadata.is_file() { metadata.len() } else { 0 });
        Ok(())
    });
    format!("{entries} {bytes}\n")
}

impl Store {
    /// False if no container can be made of the image: its configuration is damaged, or a layer is there neither
    /// unpacked nor as a blob.
    pub(super) fn is_runnable(&self, image: &ImageRecord) -> Result<bool, Error> {
        for (layer, chain_id) in image.layers.iter().zip(chain_of(image)) {
            if !is_marked(&self.layer_dir(&chain_id)?) && !self.has_blob(&layer.blob)? {
                return Ok(false);
            }
        }
        self.check_blob(&image.id)
    }

    fn has_blob(&self, digest: &str) -> Result<bool, Error> {
        let path = self.blob_path(digest)?;
        path.try_exists().map_err(Error::io("open", path))
    }

    /// True if the store has the blob with the content of its digest. One with other content is removed.
    pub(super) fn check_blob(&self, digest: &str) -> Result<bool, Error> {
        let path = self.blob_path(digest)?;
        let is_damaged = || match digest::of_file(&path) {
            Ok((actual, _)) => Ok(Some(actual != digest)),
            Err(Error::Io { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        };
        if let found @ (None | Some(false)) = is_damaged()? {
            return Ok(found.is_some());
        }
        // A pull may have replaced it meanwhile.
        let _lock = self.lock()?;
        let found = is_damaged()?;
        if found == Some(true) {
            tracing::warn!(path = %path.display(), "a blob of an image is damaged, and is removed");
            file::remove(&path, Survives::ProcessCrash).map_err(Error::io("remove", &path))?;
        }
        Ok(found == Some(false))
    }

    /// After a use of the image has failed with `error`: if a blob that it needs is missing or damaged, the image
    /// stops being [runnable](Self::is_runnable), and the error says so.
    pub(super) fn explain_failure(&self, image: &ImageRecord, needs: Needs, error: Error) -> Error {
        if error.is_disk_full() || matches!(error, Error::OverlayRefused(_)) {
            return error;
        }
        let mut error = error;
        for (layer, chain_id) in image.layers.iter().zip(chain_of(image)) {
            let Ok(dir) = self.layer_dir(&chain_id) else { continue };
            if (needs == Needs::Blobs || !is_marked(&dir))
                && matches!(self.check_blob(&layer.blob), Ok(false))
                && (!dir.exists() || unmark(&dir).is_ok())
            {
                error = Error::Damaged { image: image.id.clone() };
            }
        }
        error
    }
}
