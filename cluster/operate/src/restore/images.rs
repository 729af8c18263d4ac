//! The restore of images. A backup may have only some, so a data directory keeps those that it has.
//!
//! The backup's blobs join the present store, and only the index is exchanged, for one with the images of both. An undo
//! merges in the same way, so it takes back what the tags mean and removes no image either.

use std::path::Path;

use anyhow::Context;
use container_runtime::image::{Merge, Store};
use local::data_dir::{IMAGES, images_path};

use crate::backup::pull_records;

/// The entry of a data directory that a merge exchanges.
pub const INDEX: &str = "runtime/images/index.json";

/// True if both the unpacked backup in `staged` and the data directory have images. A store whose index is damaged goes
/// aside instead.
pub fn are_merged(staged: &Path, data_dir: &Path) -> bool {
    staged.join(IMAGES).exists()
        && data_dir.join(INDEX).exists()
        && Store::open(images_path(data_dir)).and_then(|store| store.list()).is_ok()
}

/// Prepares the exchange of [`INDEX`] if the images are merged. The result has to outlive that exchange.
pub fn settle(staged: &Path, data_dir: &Path) -> anyhow::Result<Option<Merge>> {
    if !are_merged(staged, data_dir) {
        return Ok(None);
    }
    pull_records::merge(staged, data_dir)?;
    merge(staged, data_dir).map(Some)
}

/// Adds the images of `data_dir` to the index in `incoming`, a directory of the same layout.
pub fn merge(incoming: &Path, data_dir: &Path) -> anyhow::Result<Merge> {
    let prepared = Store::open(images_path(data_dir))
        .and_then(|store| store.prepare_merge(&incoming.join(IMAGES)))
        .context("cannot restore the images")?;
    for image in &prepared.displaced {
        eprintln!(
            "note: {} gets the restored build; the present one stays as {} until `coracle image prune`",
            image.references.join(", "),
            image.id
        );
    }
    Ok(prepared)
}
