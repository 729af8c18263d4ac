//! A snapshot that is to replace a cluster's store, and the proof that the cluster's keys open it.
//!
//! A backup brings its own keys, and has the same trial in [`crate::backup::Unpacked::check`].

use std::path::{Path, PathBuf};

use anyhow::Context;
use local::data_dir::Entry;
use local::{files, process};
use settings::Record;

use super::Staging;
use crate::backup::contents::REGISTRY;
use crate::backup::trial::Trial;

pub struct Replacement<'a> {
    snapshot: &'a Path,
}

impl<'a> Replacement<'a> {
    /// Reads all objects as the cluster of `data_dir` would with the settings `record`. The cluster may run.
    pub fn open(snapshot: &'a Path, record: &Record, data_dir: &Path) -> anyhow::Result<Self> {
        Self::open_with(snapshot, &keys_of(record, data_dir))
    }

    pub(super) fn open_with(snapshot: &'a Path, keys: &Path) -> anyhow::Result<Self> {
        let scratch = files::scratch()?;
        let trial = Trial::read_in(snapshot, REGISTRY, scratch.path())?;
        trial.decrypt(keys).context("the cluster would not start")?;
        Ok(Self { snapshot })
    }

    /// For a directory that has no store to lose, and for a user who insists.
    pub(super) fn unchecked(snapshot: &'a Path) -> Self {
        Self { snapshot }
    }

    /// Replaces the store of the stopped cluster; its keys, settings and volumes stay.
    pub fn install(&self, data_dir: &Path) -> anyhow::Result<()> {
        let staging = Staging::begin(data_dir)?;
        staging.create_store(self.snapshot, &process::own_binary())?;
        staging.commit()
    }
}

/// The place of a cluster's EncryptionConfiguration, which may not exist.
pub(super) fn keys_of(record: &Record, data_dir: &Path) -> PathBuf {
    let own = || Entry::Pki.at(data_dir).join("encryption.yaml");
    record.encryption_config().map_or_else(own, Path::to_owned)
}
