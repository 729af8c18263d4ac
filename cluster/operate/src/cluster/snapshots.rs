//! Snapshots of a named cluster's store, laid out as kubeasz does: one file for each, and the latest once
//! more as `snapshot.db`.

use std::path::Path;

use anyhow::{Context, ensure};
use local::{files, output};
use store::snapshot::SnapshotFormat;

use super::named::Cluster;
use crate::{backup, restore};

const DIRECTORY: &str = "backup";
pub const LATEST: &str = "snapshot.db";

pub fn save(cluster: &Cluster) -> anyhow::Result<()> {
    let directory = cluster.directory().join(DIRECTORY);
    files::private_directory(&directory)?;
    let file = directory.join(format!("snapshot_{}.db", output::stamp()));
    backup::snapshot::save(&cluster.local.data_dir, &file, SnapshotFormat::Etcd)?;
    files::copy(&file, &directory.join(LATEST), files::PRIVATE)?;
    println!("saved {}", file.display());
    Ok(())
}

/// Leaves the cluster stopped.
pub fn restore(cluster: &Cluster, name: &Path) -> anyhow::Result<()> {
    let (file, settings) = (cluster.directory().join(DIRECTORY).join(name), cluster.settings()?);
    ensure!(
        cluster.record(&settings)?.external_etcd()?.is_none(),
        "restore an external etcd with etcdutl"
    );
    store::snapshot::status(&file).context("the cluster is left as it is")?;
    cluster.require_own_process()?;
    cluster.stop()?;
    restore::replace_store(&cluster.local.data_dir, &file)?;
    Ok(())
}
