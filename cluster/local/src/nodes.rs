//! The nodes with real containers that one process runs, as its data directory lists them.
//!
//! The first node is the host's; the others are its neighbours. All share one process, and so one log, and one
//! container runtime. An image in `runtime/images` of the cluster's data directory is therefore on all nodes, also
//! on those that are added later, and so are the settings of registries. Nothing has to be copied for a node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use ipnet::Ipv4Net;
use objects::validation::names;
use serde::{Deserialize, Serialize};

use crate::choice::LocalCluster;
use crate::{data_dir, files};

/// Most nodes with real containers in one process, the first included. Each has its own watches and listener.
pub const MAX_NODES: u32 = 32;
/// The file of the [`Roster`] in a data directory.
pub const FILE: &str = crate::data_dir::Entry::Roster.name();
/// Has a kubelet's directory for each neighbour.
pub const DIRECTORY: &str = crate::data_dir::Entry::Nodes.name();

/// A node of a cluster on this host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LocalNode {
    /// From 1, as `@NODE` in the flags of `up` has it.
    pub number: u32,
    pub name: String,
    /// Has the volumes and logs of its pods. Images and persistent volumes are in the cluster's directory.
    pub data_dir: PathBuf,
    /// The same for all nodes of a cluster.
    pub log: PathBuf,
    pub running: bool,
}

/// The node that the cluster's host is, then its neighbours. Works whether the cluster runs or not. Simulated
/// nodes and those of other hosts are known to the API alone.
pub fn list(cluster: &LocalCluster) -> anyhow::Result<Vec<LocalNode>> {
    let (path, is_running) = (&cluster.data_dir, cluster.is_running());
    let first = data_dir::node_name(path).map(|name| LocalNode {
        number: 1,
        name,
        data_dir: path.join("kubelet"),
        log: cluster.log.clone(),
        running: is_running,
    });
    let others = Roster::read(path)?.neighbours.into_iter().map(|neighbour| LocalNode {
        number: neighbour.number,
        data_dir: path.join(DIRECTORY).join(&neighbour.name),
        log: cluster.log.clone(),
        running: is_running && !neighbour.stopped,
        name: neighbour.name,
    });
    Ok(first.into_iter().chain(others).collect())
}

/// The nodes beside the first. Only the cluster's process writes the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Roster {
    /// The last value of `--nodes` above 1. A start with the same value brings no removed node back.
    pub declared: u32,
    /// By their numbers.
    pub neighbours: Vec<Neighbour>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Neighbour {
    pub number: u32,
    pub name: String,
    /// Addresses of its pods. The first is the node's own.
    pub range: Ipv4Net,
    /// Those of `coracle node add`.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    #[serde(default)]
    pub stopped: bool,
}

impl Roster {
    /// Empty if the data directory has none.
    pub fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let path = data_dir.join(FILE);
        if !path.exists() {
            return Ok(Self::default());
        }
        let read = files::read_json(&path).and_then(Self::checked);
        read.with_context(|| {
            format!("{} is damaged; remove it, and only the first node is left", path.display())
        })
    }

    /// Names become paths.
    fn checked(self) -> anyhow::Result<Self> {
        for name in self.names() {
            let is_plain = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
            ensure!(!name.is_empty() && name.bytes().all(is_plain), "{name:?} is no node's name");
        }
        Ok(self)
    }

    pub fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        files::write(&data_dir.join(FILE), files::PRIVATE, &serde_json::to_vec_pretty(self)?)
    }

    pub fn names(&self) -> Vec<String> {
        self.neighbours.iter().map(|neighbour| neighbour.name.clone()).collect()
    }
}

/// Parser of `KEY=VALUE`, for clap.
pub fn label(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("a label such as tier=gold is expected")?;
    match [names::qualified_name(key), names::label_value(value)].concat().first() {
        Some(fault) => Err(fault.clone()),
        None => Ok((key.to_owned(), value.to_owned())),
    }
}
