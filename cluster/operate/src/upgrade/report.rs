//! The state of a host, and the files of its way back.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::kubernetes::Api;
use local::{data_dir, files, process};
use serde::{Deserialize, Serialize};

use super::peers::Peers;
use super::plain_unit::PlainUnit;
use super::{newer_flags, service_settings};
use crate::instance::Instance;

/// The directory `upgrade` of a data directory.
pub struct Saved {
    pub directory: PathBuf,
    pub binary: PathBuf,
    pub snapshot: PathBuf,
    pub format: PathBuf,
    pub instance: PathBuf,
    pub report: PathBuf,
    /// Only if the upgrade has renewed the service's unit.
    pub unit: PathBuf,
}

impl Saved {
    pub fn of(data_dir: &Path) -> Self {
        Self::at(data_dir::Entry::Upgrade.at(data_dir))
    }

    pub fn at(directory: PathBuf) -> Self {
        Self {
            binary: directory.join("coracle"),
            snapshot: directory.join("store.db"),
            format: directory.join("format"),
            instance: directory.join("instance.json"),
            report: directory.join("report.json"),
            unit: directory.join("unit"),
            directory,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Release {
    pub coracle: String,
    pub kubernetes: String,
    /// Tells apart builds of one version.
    #[serde(default)]
    pub sha256: String,
}

impl Release {
    pub fn of(binary: &Path) -> anyhow::Result<Self> {
        let text = process::output(&mut process::coracle(binary, &["version", "-o", "json"]))?;
        let release: Self = serde_json::from_str(&text)
            .with_context(|| format!("{} is not a binary of Coracle", binary.display()))?;
        Ok(Self { sha256: files::sha256_of_file(binary)?, ..release })
    }
}

impl std::fmt::Display for Release {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({:.8})", self.coracle, self.sha256)
    }
}

/// In the order of an upgrade: no node may be newer than a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub enum Role {
    #[default]
    Server,
    Agent,
}

/// A row of `coracle server ls`.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Server {
    pub name: String,
    pub serving: bool,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Report {
    pub node: String,
    pub role: Role,
    /// Milliseconds since 1970, on a server.
    pub time: i64,
    pub running: Option<Release>,
    /// The release that a rollback brings back.
    pub saved: Option<Release>,
    /// True if a server has the store in its own process.
    pub has_store: bool,
    /// True for `coracle up`, whose pods end with it.
    #[serde(default)]
    pub restarts_pods: bool,
    /// For a cluster of `up` that is to stay at one address: what other machines will reach, and how to open it.
    pub exposure: Option<String>,
    /// All servers of the cluster, as a server sees them.
    pub servers: Vec<Server>,
    /// The present servers, for a command that replaces the store.
    pub peers: Option<Peers>,
    /// The flags that a rollback leaves out, because the previous binary lacks them.
    #[serde(default)]
    pub dropped_flags: Vec<String>,
    /// The place of settings that a rollback cannot check against the previous binary.
    pub unchecked: Option<String>,
}

impl Report {
    /// Fails unless the host runs and its cluster answers.
    pub fn current(path: &Path) -> anyhow::Result<Self> {
        if !data_dir::is_agent(path) {
            crate::backup::snapshot::wait_for_start(path)?;
        }
        let pid = running_process(path)?;
        Instance::of_process(pid, path)?;
        let record = crate::instance::record(path)?;
        let running = Some(Release::of(&process::binary_of(pid))?);
        if data_dir::is_agent(path) {
            let node = Api::of_agent(path)?.own_node()?;
            return Ok(Self { node, role: Role::Agent, running, ..Self::default() });
        }
        ensure!(data_dir::running(path).is_some(), "no server is ready in {}", path.display());
        Ok(Self {
            restarts_pods: record.role == settings::Role::Up,
            exposure: exposure(&record, path),
            node: data_dir::server_name(path)
                .unwrap_or_else(|| local::node_name::node_name_of(path)),
            role: Role::Server,
            time: jiff::Timestamp::now().as_millisecond(),
            running,
            saved: None,
            peers: None,
            dropped_flags: Vec::new(),
            unchecked: None,
            has_store: record.external_etcd()?.is_none(),
            servers: if record.role == settings::Role::Server {
                servers(path)?
            } else {
                Vec::new()
            },
        })
    }

    /// The state before the last upgrade, with the release that runs now. Needs no working cluster.
    pub fn for_rollback(path: &Path) -> anyhow::Result<Self> {
        let file = Saved::of(path).report;
        ensure!(
            file.exists(),
            "{} has had no upgrade to roll back; a host that has joined since cannot take part",
            path.display()
        );
        let before: Self = files::read_json(&file)?;
        let pid = process::find(path)?;
        let unchecked = service_settings::check(path, pid)?;
        // A process that would not come back as it is must be refused before any host stops.
        let dropped_flags = if let Some(pid) = pid {
            Instance::of_process(pid, path)?;
            newer_flags::check(pid, path)?
        } else {
            newer_flags::check_stopped(path)?
        };
        PlainUnit::plan(path)?;
        let running = pid.map(|pid| Release::of(&process::binary_of(pid)));
        Ok(Self {
            running: running.transpose()?,
            saved: before.running,
            dropped_flags,
            unchecked,
            ..before
        })
    }
}

fn exposure(record: &settings::Record, path: &Path) -> Option<String> {
    let address = record.only_address().filter(|_| !data_dir::is_isolated(path))?;
    Some(format!(
        "all ports of the cluster, node ports and host ports too, are open only at {address}; {}",
        record.opening_advice(path)
    ))
}

pub fn running_process(path: &Path) -> anyhow::Result<u32> {
    process::find(path)?.with_context(|| {
        format!("nothing runs in {}; start it, or see `coracle upgrade rollback`", path.display())
    })
}

fn servers(path: &Path) -> anyhow::Result<Vec<Server>> {
    let words = ["server", "list", "-o", "json", "--data-dir"];
    let mut list = process::coracle(&process::own_binary(), &words);
    Ok(serde_json::from_str(&process::output(list.arg(path).env_remove("KUBECONFIG"))?)?)
}
