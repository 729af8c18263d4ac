//! The nodes with real containers that one process runs, as its data directory lists them.
//!
//! Unless the nodes are [isolated](crate::isolated), the first is the host's and the others are its neighbours.
//! All share one process, and so one log, and one
//! container runtime. An image in `runtime/images` of the cluster's data directory is therefore on all nodes, also
//! on those that are added later, and so are the settings of registries. Nothing has to be copied for a node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use ipnet::Ipv4Net;
use objects::validation::names;
use serde::{Deserialize, Serialize};

use crate::choice::LocalCluster;
use crate::isolated::Isolated;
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
    /// The cluster's, unless the node is isolated and not the first.
    pub log: PathBuf,
    pub running: bool,
}

/// The node that the cluster's host is, then its neighbours. Works whether the cluster runs or not. Simulated
/// nodes and those of other hosts are known to the API alone.
pub fn list(cluster: &LocalCluster) -> anyhow::Result<Vec<LocalNode>> {
    let (path, is_running) = (&cluster.data_dir, cluster.is_running());
    let roster = Roster::read(path)?;
    if let Some(isolated) = roster.isolated {
        let nodes = isolated.nodes.iter().map(|(&number, node)| LocalNode {
            number,
            name: isolated.name(number),
            data_dir: isolated.kubelet(path, number),
            log: isolated.log(path, number).unwrap_or_else(|| cluster.log.clone()),
            running: is_running && !node.stopped,
        });
        return Ok(nodes.collect());
    }
    let first = data_dir::node_name(path).map(|name| LocalNode {
        number: 1,
        name,
        data_dir: path.join("kubelet"),
        log: cluster.log.clone(),
        running: is_running,
    });
    let others = roster.neighbours.into_iter().map(|neighbour| LocalNode {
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
    /// All nodes, in place of the first and its neighbours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolated: Option<Isolated>,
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
        self.isolated.iter().try_for_each(Isolated::check)?;
        for name in self.names() {
            let is_plain = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
            ensure!(!name.is_empty() && name.bytes().all(is_plain), "{name:?} is no node's name");
        }
        Ok(self)
    }

    pub fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        files::write(&data_dir.join(FILE), files::PRIVATE, &serde_json::to_vec_pretty(self)?)
    }

    /// The number of nodes, with the first.
    pub fn count(&self) -> usize {
        self.isolated.as_ref().map_or(self.neighbours.len() + 1, |isolated| isolated.nodes.len())
    }

    pub fn is_stopped(&self, name: &str) -> bool {
        match &self.isolated {
            Some(all) => all.find(name).is_some_and(|number| all.nodes[&number].stopped),
            None => self.neighbours.iter().any(|one| one.name == name && one.stopped),
        }
    }

    /// Those of the neighbours.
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
