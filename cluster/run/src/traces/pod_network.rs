//! `network.json`: the tag and the address ranges of a node's pods.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use controller_manager::PodRanges;
use ipnet::Ipv4Net;
use network::{Names, ipv6};
use serde::{Deserialize, Serialize};

use super::copied;

const FILE: &str = local::data_dir::POD_NETWORK;

/// Chosen at the first start and persisted, so that pods that survive a crash keep their addresses.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct PodNetwork {
    /// Part of the names of this cluster's interfaces and cgroups.
    pub cluster_id: String,
    pub cluster_cidr: Ipv4Net,
    pub pod_cidr: Ipv4Net,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<ipv6::Ranges>,
    /// The cluster's own range, while a copy leaves that to its original.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home: Option<PodRanges>,
    /// The runtime directory that has the file.
    #[serde(skip)]
    pub directory: PathBuf,
}

/// True if this runtime directory has a pod network already, which it then keeps.
pub fn has_pod_network(runtime_dir: &Path) -> bool {
    runtime_dir.join(FILE).exists()
}

impl PodNetwork {
    /// The network of a runtime directory, if it has one of its own. A copy has none until it runs containers.
    pub fn read(runtime_dir: &Path) -> anyhow::Result<Option<Self>> {
        Ok(Self::read_file(runtime_dir)?.filter(|network| copied::owner(network).is_none()))
    }

    /// The content of a runtime directory's file, whose tag may be another directory's.
    pub fn read_file(runtime_dir: &Path) -> anyhow::Result<Option<Self>> {
        let path = runtime_dir.join(FILE);
        let placed = |read| Some(Self { directory: runtime_dir.to_owned(), ..read });
        match std::fs::read(&path) {
            Ok(text) => serde_json::from_slice(&text).map(placed).with_context(|| {
                format!(
                    "{} is damaged; remove it, and a new address range is chosen",
                    path.display()
                )
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// True if a start with this runtime directory may continue with the network of `names`.
    pub fn is_in(runtime_dir: &Path, names: &Names) -> bool {
        match Self::read_file(runtime_dir) {
            Ok(network) => network.is_some_and(|network| network.names() == *names),
            // Damaged or unreadable: its owner decides.
            Err(_) => true,
        }
    }

    pub fn ranges(&self) -> PodRanges {
        let ipv6 = self.ipv6.map(|ranges| ranges.cluster);
        PodRanges { ipv4: self.cluster_cidr, ipv6, node_prefix_len: self.pod_cidr.prefix_len() }
    }

    /// This node's ranges, separated by a comma.
    pub fn pod_cidrs(&self) -> String {
        let ipv4 = self.pod_cidr;
        self.ipv6.map_or(ipv4.to_string(), |ipv6| format!("{ipv4},{}", ipv6.node))
    }

    pub fn names(&self) -> Names {
        Names::of(&self.cluster_id)
    }

    pub(crate) fn write(&self, runtime_dir: &Path) -> anyhow::Result<()> {
        let (path, text) = (runtime_dir.join(FILE), serde_json::to_vec_pretty(self)?);
        let data_dir = base::file::parent(runtime_dir);
        local::reserve::spend_on(data_dir, || Ok(certs::write_public(&path, &text)?))
    }
}
