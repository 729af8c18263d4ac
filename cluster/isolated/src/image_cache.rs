//! The variables by which a node finds the images that its cluster shares with others.

use std::path::{Path, PathBuf};

use container_runtime::image::{links, shared};
use local::data_dir::images_path;
use settings::node::image_cache::{OFF, VARIABLE, of_node};
use settings::node::shared_images::linked;

/// The cache of a cluster's first node, which its further nodes see at the same path.
pub(crate) fn directory(data_dir: &Path) -> anyhow::Result<Option<PathBuf>> {
    Ok(of_node(data_dir)?.map(|cache| cache.directory().to_owned()))
}

/// The variable for a node that sees the cache at `place`.
pub(crate) fn variable(place: Option<&Path>) -> (String, String) {
    (VARIABLE.to_owned(), place.and_then(Path::to_str).unwrap_or(OFF).to_owned())
}

/// The variables for a node that has the machine's files, and so uses the user's store as the first node does.
pub(crate) fn store_variables(data_dir: &Path) -> Vec<(String, String)> {
    let Some(store) = linked(data_dir) else { return Vec::new() };
    let paths = [(shared::VARIABLE, store), (links::VARIABLE, images_path(data_dir))];
    let variables = paths.into_iter();
    variables
        .filter_map(|(name, path)| Some((name.to_owned(), path.to_str()?.to_owned())))
        .collect()
}
