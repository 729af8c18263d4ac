//! The volumes of a data directory that was moved.
//!
//! No former place is recorded. Each start compares, so a crash in between loses nothing.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::Options;
use super::cluster_store::ClusterStore;
use super::directory::DataDir;

/// Binds the volumes in the data directory to its path and its node, before any component reads them.
pub async fn claim_volumes(
    options: &Options,
    data_dir: &DataDir,
    store: &ClusterStore,
) -> anyhow::Result<()> {
    let volumes = data_dir.path().join("volumes");
    let names = children(&volumes).filter_map(|path| Some(path.file_name()?.to_str()?.to_owned()));
    let names: Vec<String> = names.collect();
    if names.is_empty() {
        return Ok(());
    }
    relink(&data_dir.kubelet(), &volumes).context("cannot update the pods' links to volumes")?;
    // A server may have an empty directory left from an attempt at a volume that another has provisioned.
    let takes_over = !options.host.is_server;
    let place =
        lifecycle::Place { data_dir: data_dir.path(), node: &options.host.name, takes_over };
    let placed = lifecycle::place_volumes(&*store.shared(), place, &names)
        .await
        .context("cannot update the volumes of the class standard")?;
    for name in placed.moved {
        tracing::info!("PersistentVolume {name} is in {} now", volumes.display());
    }
    Ok(())
}

/// Pods have links to their claims' volumes. In a copy of the directory they would lead into the original.
fn relink(kubelet: &Path, volumes: &Path) -> std::io::Result<()> {
    let plugins = children(&kubelet.join("pods")).flat_map(|pod| children(&pod.join("volumes")));
    for link in plugins.flat_map(|plugin| children(&plugin)) {
        let Ok(target) = fs::read_link(&link) else { continue };
        let Some(own) = target.file_name().map(|name| volumes.join(name)) else { continue };
        let is_provisioned = target.parent().is_some_and(|parent| parent.ends_with("volumes"));
        if is_provisioned && own != target && own.is_dir() {
            // After a crash in between, the kubelet makes the link.
            fs::remove_file(&link)?;
            std::os::unix::fs::symlink(own, &link)?;
        }
    }
    Ok(())
}

fn children(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
}
