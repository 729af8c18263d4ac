//! Snapshots of a named cluster's store, laid out as kubeasz does: one file for each, and the latest once
//! more as `snapshot.db`. Also the saved settings as backup and restore see them.

use std::path::Path;

use anyhow::{Context, ensure};
use local::{files, output};
use settings::{Record, Role};
use store::snapshot::SnapshotFormat;

use super::named::Cluster;
use super::saved::Saved;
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

impl Cluster {
    /// The recorded settings, or else those that an earlier release has saved.
    pub(crate) fn last_record(&self) -> anyhow::Result<Option<Record>> {
        match Record::of_directory(&self.local.data_dir)? {
            None if self.settings_file().exists() => {
                Ok(Some(Record { role: Role::Up, values: self.values(&self.settings()?)? }))
            }
            recorded => Ok(recorded),
        }
    }

    /// Makes a restored cluster's settings those of the next start without flags.
    pub(crate) fn adopt(&self, record: &Record) -> anyhow::Result<()> {
        if record.role != Role::Up && !self.settings_file().exists() {
            return Ok(());
        }
        let mut flags = super::flags::saved_form(&record.values)?;
        // Without this flag a named cluster keeps the port that it once got.
        let is_implied = |word: &str| self.has_own_directory() && word == "--secure-port=0";
        flags.0.retain(|word| record.role == Role::Up && !is_implied(word));
        // A damaged file must not stand in the way of a restore.
        self.save(&Saved { flags, former_flags: None, ..self.settings().unwrap_or_default() })
    }
}
