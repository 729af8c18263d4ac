//! The directory of a PersistentVolume on one node.

use std::path::Path;

use client::local_volume;
use kubelet_lite::volume::transfer::HOST_PATH_PREFIX;
use local::kubernetes::text;
use serde_json::Value;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provisioned {
    pub node: String,
    /// Its name in the node's directory of volumes, or the name that stands for a path of the host.
    pub directory: String,
    /// The directory of a backup whose files it gets, if that is not its own.
    pub saved_as: Option<String>,
    /// `namespace/name`.
    pub claim: String,
    pub is_bound: bool,
}

impl Provisioned {
    /// `None` unless the built-in provisioner serves it, and for a simulated one, which has no node.
    pub fn of(volume: &Value) -> Option<Self> {
        let node = objects::local_volume::host(volume)?;
        let path = ["/spec/hostPath/path", "/spec/local/path"].map(|at| text(volume, at)).concat();
        let place = local_volume::place(Path::new(""), text(volume, "/metadata/name"), Some(&path));
        let claim = ["/spec/claimRef/namespace", "/spec/claimRef/name"].map(|at| text(volume, at));
        Some(Self {
            node: node.to_owned(),
            directory: place.to_str()?.to_owned(),
            saved_as: None,
            claim: claim.join("/"),
            is_bound: text(volume, "/status/phase") == "Bound",
        })
    }

    /// The name of its PersistentVolume.
    pub fn volume_name(&self) -> &str {
        let name = self.directory.strip_prefix(HOST_PATH_PREFIX).unwrap_or(&self.directory);
        name.split('_').next().unwrap_or_default()
    }
}

impl std::fmt::Display for Provisioned {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the volume of {} on node {}", self.claim, self.node)
    }
}
