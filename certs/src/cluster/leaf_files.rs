//! Checking and replacing one leaf of the table on disk, as a pair of files or inside a kubeconfig.

use std::path::Path;

use time::OffsetDateTime;

use super::authority::ClusterAuthority;
use super::condition::Condition;
use super::ensure::examine_pair;
use super::kubeconfigs;
use super::layout::{Layout, kubeconfig_path};
use super::leaves::{LeafSpec, Place};
use crate::error::Error;
use crate::files::Pair;
use crate::leaf::Leaf;

/// Checks the leaf of `spec` in the PKI `directory`; returns its pair if both parts exist.
pub fn examine(
    directory: &Path,
    spec: &LeafSpec,
    authority: &ClusterAuthority,
    leaf: &Leaf,
    now: OffsetDateTime,
) -> Result<(Condition, Option<Pair>), Error> {
    match spec.place {
        Place::Pair(path) => examine_pair(directory, path, authority, leaf, now),
        Place::Kubeconfig(name) => {
            let path = kubeconfig_path(directory, name);
            let (condition, embedded) = kubeconfigs::examine(&path, authority, leaf, now);
            Ok((condition, embedded.map(|embedded| embedded.pair)))
        }
    }
}

/// Issues the leaf of `spec` with a new key and replaces the present one. Each file is replaced
/// atomically; between the two renames a reader can see the new key with the old certificate. A
/// kubeconfig must exist.
pub fn issue(
    directory: &Path,
    spec: &LeafSpec,
    authority: &ClusterAuthority,
    leaf: &Leaf,
) -> Result<Pair, Error> {
    let pair = authority.issue(leaf)?;
    Layout::beside(directory).put(spec, authority, &pair)?;
    Ok(pair)
}
