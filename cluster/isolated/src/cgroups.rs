//! The names of the cgroups of a cluster's nodes.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use container_runtime::containers::nest;

/// By the directory's inode, so that a copy has other groups, and a directory that was moved the same.
fn of_cluster(data_dir: &Path) -> std::io::Result<String> {
    let directory = std::fs::metadata(data_dir)?;
    Ok(format!("/coracle.{:x}.{:x}", directory.dev(), directory.ino()))
}

pub(crate) fn of_node(data_dir: &Path, number: u32) -> std::io::Result<String> {
    Ok(format!("{}/node-{number}", of_cluster(data_dir)?))
}

/// Removes the groups of nodes that have ended. The caller holds the directory.
pub fn sweep(data_dir: &Path) {
    if let Ok(group) = of_cluster(data_dir)
        && let Err(error) = nest::remove(&group)
    {
        tracing::warn!(%error, "the cgroup {group} stays");
    }
}
