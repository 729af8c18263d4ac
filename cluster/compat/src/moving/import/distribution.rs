//! The interface by which an import reads kubeadm and k3s.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use certs::Pair;
use certs::x509::Certificate;
pub use servers::brought_keys::{Keys, bundle, check, optional, public_keys};
use settings::Role;
use settings::cluster_file::Flags;
use settings::moved::Moved;
use store::snapshot::Contents;

use super::stores::Place;

/// The directory that stands for `/`.
#[derive(Clone)]
pub struct Root(pub PathBuf);

impl Root {
    pub fn at(&self, path: impl AsRef<Path>) -> PathBuf {
        self.0.join(path.as_ref().strip_prefix("/").unwrap_or(path.as_ref()))
    }
}

/// A kubelet's way into its cluster.
pub struct Credentials {
    pub server: String,
    pub authorities: String,
    pub pair: Pair,
}

pub trait Distribution {
    fn name(&self) -> &'static str;

    /// `Server` or `Agent`.
    fn role(&self) -> Role;

    fn credentials(&self) -> anyhow::Result<Credentials>;

    fn store(&self) -> anyhow::Result<Place>;

    /// `store` may have the keys too.
    fn keys(&self, store: Option<&Contents>) -> anyhow::Result<Keys>;

    /// The issuers and audiences that hold without a setting.
    fn tokens(&self) -> Moved;

    /// The API's former certificates.
    fn certificates(&self) -> Vec<String>;

    fn add_settings(&self, flags: &mut Flags) -> anyhow::Result<()>;

    /// containerd's directory.
    fn images(&self) -> PathBuf;

    /// The services that would start it again, its own first, and the commands that stop all of it.
    fn stopping(&self) -> (Vec<String>, String);

    /// The variables of its service that Coracle reads too.
    fn variables(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// k3s's directory, and true unless its metrics-server is the user's own.
    fn of_k3s(&self) -> Option<(&Path, bool)> {
        None
    }

    /// The place for the new data directory, if the user has chosen one for the former data.
    fn data_dir(&self) -> Option<&Path> {
        None
    }

    /// The plan's notes on the former service and commands.
    fn notes(&self) -> Vec<String> {
        Vec::new()
    }

    /// The minor version of the control plane, if it may be ahead of the kubelets.
    fn minor(&self) -> Option<u32> {
        None
    }

    /// Files of static pods that are the user's own.
    fn static_pods(&self) -> anyhow::Result<Vec<PathBuf>> {
        Ok(Vec::new())
    }
}

/// The name in the kubelet's certificate.
pub fn node_name(credentials: &Credentials) -> anyhow::Result<String> {
    let certificate = Certificate::from_pem(&credentials.pair.certificate)?;
    local::node_name::certified_name(&certificate)
        .context("the kubelet's certificate names no node")
}
