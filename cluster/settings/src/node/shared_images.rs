//! The place of the store of images that a user's clusters share, and the clusters that use it.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use container_runtime::image::shared::LINK;
use local::choice::Places;
use local::data_dir::runtime_path;

use super::image_cache;

/// Among the named clusters, none of which has such a name. It is no cache: running containers use its layers.
const DIRECTORY: &str = ".images";

/// Must be called outside of a user namespace, in which every user is root.
pub fn of_user() -> anyhow::Result<PathBuf> {
    Ok(Places::of_user()?.clusters_dir.join(DIRECTORY))
}

/// As [`of_user`], for a cluster that may use it.
///
/// A directory that only `--data-dir` reaches leaves nothing elsewhere, unless it is a temporary one. No hard link leads
/// to one that has a file system of its own, such as a container's volume.
pub fn place_for(data_dir: &Path, is_temporary: bool) -> Option<PathBuf> {
    let (places, place) = (Places::of_user().ok()?, of_user().ok()?);
    let nearest = |path: &Path| path.ancestors().find_map(|path| path.metadata().ok());
    let (ours, theirs) = (nearest(&std::path::absolute(data_dir).ok()?)?, nearest(&place)?);
    let is_usual = is_temporary || places.at(data_dir).ok()?.name.is_some();
    // Under `sudo -E` it would be another user's.
    let is_own = theirs.uid() == nix::unistd::geteuid().as_raw();
    (is_usual && is_own && ours.dev() == theirs.dev() && !image_cache::is_off()).then_some(place)
}

/// The user's store, if the cluster's images lie there.
pub fn linked(data_dir: &Path) -> Option<PathBuf> {
    runtime_path(data_dir).join(LINK).read_link().ok().filter(|store| store.is_dir())
}
