//! Snapshots of a named cluster's store, laid out as kubeasz does: one file for each, and the latest once
//! more as `snapshot.db`. Also the saved settings as backup and restore see them.

use std::path::Path;

use anyhow::{Context, ensure};
use local::{files, output};
use settings::{Key, Record, Role, key};
use store::snapshot::SnapshotFormat;

use super::named::Cluster;
use super::saved::Saved;
use crate::backup::manifest::Manifest;
use crate::{backup, restore};

const PORT: Key = key!("secure-port");
const DIRECTORY: &str = local::data_dir::Entry::Snapshots.name();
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
    let record = cluster.record(&settings)?;
    ensure!(record.external_etcd()?.is_none(), "restore an external etcd with etcdutl");
    let replacement = restore::Replacement::open(&file, &record, &cluster.local.data_dir)
        .context("the cluster is left as it is")?;
    cluster.require_own_process()?;
    cluster.stop()?;
    replacement.install(&cluster.local.data_dir)
}

impl Cluster {
    /// The recorded settings, or else those that an earlier release has saved.
    pub(crate) fn last_record(&self) -> anyhow::Result<Option<Record>> {
        backup::follow_move(&self.local.data_dir)?;
        let recorded = Record::of_directory(&self.local.data_dir)?;
        // Earlier releases let a run with --memory replace the record of a persistent cluster.
        let holds = |record: &Record| !record.is_temporary() || self.local.is_running();
        if recorded.as_ref().is_some_and(holds) || !self.settings_file().exists() {
            return Ok(recorded);
        }
        Ok(Some(Record { role: Role::Up, values: self.values(&self.settings()?)? }))
    }

    /// Makes a restored cluster known by its name.
    pub(crate) fn enlist(&self) -> anyhow::Result<()> {
        let is_unknown = self.has_own_directory() && !self.settings_file().exists();
        if is_unknown { self.save(&Saved::default()) } else { Ok(()) }
    }

    pub(crate) fn has_automatic_port(&self) -> bool {
        let saved = self.settings().and_then(|saved| self.values(&saved));
        self.settings_file().exists() && saved.is_ok_and(|values| !values.has(PORT))
    }

    /// Withdraws the flags that were requested for the cluster that a restore has replaced.
    pub(crate) fn adopt(&self, record: &Record, manifest: &Manifest) -> anyhow::Result<()> {
        if record.role != Role::Up && !self.settings_file().exists() {
            return Ok(());
        }
        let mut values =
            if record.role == Role::Up { record.values.clone() } else { Default::default() };
        // A damaged file must not stand in the way of a restore.
        let mut saved = self.settings().unwrap_or_default();
        // An automatic port is kept only while it is free.
        let was_automatic = self.settings_file().exists()
            && self.requested(&saved).is_ok_and(|requested| !requested.flags.has(PORT));
        if manifest.has_automatic_port || manifest.settings.is_none() && was_automatic {
            let port = values.take(PORT).and_then(|mut items| items.pop()?.parse().ok());
            saved.port = port.filter(|port| *port != 0).unwrap_or(saved.port);
        }
        self.save(&Saved {
            flags: super::flags::saved_form(&values)?,
            former_flags: None,
            data_dir: Some(self.local.data_dir.clone()),
            ..saved
        })
    }
}
