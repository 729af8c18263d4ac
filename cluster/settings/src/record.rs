//! The resolved settings of a process.
//!
//! Commands that operate a cluster read this alone. It needs neither the files from which it was resolved nor
//! those that it names, so it also serves on a host that has lost them.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use kubelet_lite::RuntimeKind;
use local::command_line::CommandLine;
use local::data_dir::{self, Entry};
use local::exit::Usage;
use serde::{Deserialize, Serialize};

#[cfg(feature = "node")]
use crate::agent::AgentSettings;
use crate::api::etcd::EtcdOptions;
#[cfg(feature = "node")]
use crate::cluster::Settings;
use crate::declaration::Effect;
use crate::key;
use crate::kinds::Kind;
use crate::recorded::Recorded;
use crate::role::{OfRole, Role};
#[cfg(feature = "node")]
use crate::server::ServerSettings;
use crate::values::Values;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Record {
    pub role: Role,
    #[serde(rename = "settings")]
    pub values: Values,
}

impl Record {
    /// The settings of the process of a data directory, or else of the last one that was ready. `None` if an
    /// earlier release was the last to run there, and has ended.
    pub fn of_directory(path: &Path) -> anyhow::Result<Option<Self>> {
        let file = Recorded::read(path)?;
        match data_dir::holder(path) {
            Some(pid) if file.as_ref().is_none_or(|file| file.pid != pid) => {
                let record = Self::of_process(pid);
                record
                    .map(Some)
                    .with_context(|| format!("cannot tell the settings of process {pid}"))
            }
            _ => Ok(file.map(|file| file.record)),
        }
    }

    /// For a process without a record: one of an earlier release, or one that is starting.
    fn of_process(pid: u32) -> anyhow::Result<Self> {
        let directory = std::fs::read_link(format!("/proc/{pid}/cwd"))?;
        let given = Self::unresolved(&CommandLine::of_process(pid)?.0, &directory)?;
        ensure!(
            given.values.get(key!("config")) != Some("-"),
            "it has read them from standard input; restart it"
        );
        Ok(crate::cluster_file::resolve(given.role, given.values, &directory)?
            .record
            .without_secrets())
    }

    /// The words after `coracle`, as typed in `directory`. Files of settings are not read.
    pub fn unresolved(words: &[String], directory: &Path) -> anyhow::Result<Self> {
        let found = words.iter().enumerate().find_map(|(at, word)| Some((at, Role::named(word)?)));
        let (at, role) = found.context("the command is none of up, server and agent")?;
        let flags = [&words[..at], &words[at + 1..]].concat();
        let (flags, _) = crate::host_words::respell(role, &flags)?;
        Ok(Self {
            role,
            values: Values::read(&role.command(), &flags, directory).map_err(Usage::from)?,
        })
    }

    pub(crate) fn without_secrets(mut self) -> Self {
        self.values.by_name.retain(|_, value| value.kind != Kind::Secret);
        self
    }

    /// The role's struct. Variables and defaults give what is open.
    pub fn settings<T: OfRole>(&self) -> Result<T, Usage> {
        Ok(T::from_arg_matches(&self.values.matches(T::ROLE.command())?)?)
    }

    /// The checks of a start that need no data directory.
    #[cfg(feature = "node")]
    pub fn check(&self) -> anyhow::Result<()> {
        match self.role {
            Role::Test => crate::test_cluster::TestSettings::of(self).map(drop),
            Role::Up => Settings::of(self).map(drop),
            Role::Server => ServerSettings::of(self).map(drop),
            Role::Agent => Ok(self.settings::<AgentSettings>()?.kubelet.check()?),
        }
    }

    /// The words after `coracle` that start the same cluster in `data_dir`, from any working directory.
    pub fn command_line(&self, data_dir: &Path) -> CommandLine {
        let mut values = self.values.clone();
        values.take(key!("data-dir"));
        let place = key!("data-dir").flag(data_dir.display());
        CommandLine([vec![self.role.name().to_owned()], values.words(), vec![place]].concat())
    }

    /// True if the objects end with the process.
    pub fn is_temporary(&self) -> bool {
        self.values.has(key!("memory")) || self.values.has(key!("ephemeral"))
    }

    /// `None` if the store is in the process.
    pub fn external_etcd(&self) -> Result<Option<EtcdOptions>, Usage> {
        Ok(Some(self.values.part()?).filter(EtcdOptions::is_external))
    }

    pub fn encryption_config(&self) -> Option<&Path> {
        self.values.get(key!("encryption-provider-config")).map(Path::new)
    }

    pub fn node_name(&self) -> Option<&str> {
        self.values.get(key!("node-name"))
    }

    pub fn set_node_name(&mut self, name: &str) {
        self.values.set(key!("node-name"), Kind::Plain, name);
    }

    pub fn nodes(&self) -> usize {
        self.values.get(key!("nodes")).and_then(|text| text.parse().ok()).unwrap_or(1)
    }

    pub fn cri_endpoint(&self) -> Option<&str> {
        self.values.get(key!("container-runtime-endpoint"))
    }

    /// The version of Kubernetes, if one is chosen.
    pub fn version(&self) -> Option<kubernetes::Minor> {
        self.values.get(key!("kubernetes-version"))?.parse().ok()
    }

    /// The version that was chosen at the last start in a directory.
    pub(crate) fn former_version(data_dir: &Path) -> Option<kubernetes::Minor> {
        Self::last_written(data_dir)?.version()
    }

    pub fn last_written(data_dir: &Path) -> Option<Self> {
        Some(Recorded::parse(data_dir).ok()?.record)
    }

    /// The directory of the flag or its variable, or else the default.
    pub fn data_dir(&self) -> anyhow::Result<PathBuf> {
        let variable =
            std::env::var_os(local::choice::DATA_DIR_VARIABLE).filter(|path| !path.is_empty());
        data_dir::or_default(
            self.values.get(key!("data-dir")).map(PathBuf::from).or(variable.map(PathBuf::from)),
        )
    }

    /// For a directory that has run: keeps its version if none is chosen. Refuses an earlier one, which would hide
    /// objects and drop fields.
    pub fn keeping_version(&self, data_dir: &Path) -> anyhow::Result<Self> {
        let (mut record, former) = (self.clone(), Self::former_version(data_dir));
        if Entry::Imported.at(data_dir).exists() && !Entry::Settings.at(data_dir).exists() {
            return Ok(record); // Its first start.
        }
        match (self.version(), former.unwrap_or(kubernetes::Minor::NEWEST)) {
            (Some(wanted), former) if wanted < former => anyhow::bail!(Usage(format!(
                "this cluster has run as Kubernetes {former}, and cannot go back to {wanted}; create another with \
                 --cluster NAME or --data-dir"
            ))),
            (None, former) if former != kubernetes::Minor::NEWEST => {
                record.values.set(key!("kubernetes-version"), Kind::Plain, former);
            }
            _ => {}
        }
        Ok(record)
    }

    /// `Auto` if no setting names or implies a runtime.
    pub fn runtime(&self) -> RuntimeKind {
        match self
            .values
            .get(key!("runtime"))
            .and_then(|text| text.parse().ok())
            .unwrap_or(RuntimeKind::Auto)
        {
            RuntimeKind::Auto if self.cri_endpoint().is_some() => RuntimeKind::Cri,
            RuntimeKind::Auto if self.values.has(key!("oci-runtime")) => RuntimeKind::Containers,
            RuntimeKind::Auto if self.values.has(key!("isolated")) => RuntimeKind::Containers,
            RuntimeKind::Auto if self.values.has(key!("isolated-if-new")) => {
                RuntimeKind::Containers
            }
            kind => kind,
        }
    }

    /// The settings for a restored directory, which has its join behind it and keeps its data.
    pub fn for_restore(mut self) -> Self {
        self.values.retain(|key| key.effect() != Effect::OneStart && key != key!("data-dir"));
        self.without_secrets()
    }
}
