//! The way in which new pods are attached. The network between hosts decides it, and the runtime reads it.
//!
//! It is a file, so that it holds from the start of a node, before the API is reached.

use std::fs;
use std::path::Path;

use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use crate::Error;

const FILE: &str = "attachment.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodSettings {
    /// MTU of the way to other hosts.
    pub mtu: Option<u32>,
    /// Address blocks beyond the node's own range.
    pub blocks: Vec<Ipv4Net>,
    /// True if other hosts reach the pods by plain routes, without a tunnel.
    #[serde(default)]
    pub direct: bool,
    /// Names of the nodes that are attached to this one ([`crate::further_node`]).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further_nodes: Vec<String>,
}

impl PodSettings {
    /// The defaults, unless the runtime's directory has the file.
    pub fn read(directory: &Path) -> Self {
        Self::load(directory).unwrap_or_else(|error| {
            tracing::warn!(%error, "pods get the default network settings");
            Self::default()
        })
    }

    /// The file is not synced, so a power loss may leave one that does not parse.
    fn load(directory: &Path) -> Result<Self, Error> {
        let path = directory.join(FILE);
        let bytes = base::file::optional(fs::read(&path))
            .map_err(Error::io("read", path.to_string_lossy()))?;
        Ok(serde_json::from_slice(&bytes.unwrap_or_default()).unwrap_or_default())
    }

    /// The MTU of a new pod's default route: the smaller of those to other hosts and to the world.
    pub fn route_mtu(&self) -> Option<u32> {
        self.mtu.into_iter().chain(crate::mtu::of_default_route()).min()
    }

    /// Replaces the file atomically, if `change` changes anything.
    pub fn update(directory: &Path, change: impl FnOnce(&mut Self)) -> Result<(), Error> {
        let former = Self::load(directory)?;
        let mut settings = former.clone();
        change(&mut settings);
        if settings == former {
            Ok(())
        } else {
            crate::ipam::write(&directory.join(FILE), &File { routed: true, settings })
        }
    }
}

#[derive(Serialize)]
struct File {
    /// The format requires it. After a rollback, a file without it would count as empty and lose the node's blocks.
    routed: bool,
    #[serde(flatten)]
    settings: PodSettings,
}
