//! The settings by which a running host offers what a k3s host offers.

use std::path::PathBuf;

use crate::declaration::Declared;
use crate::kinds::Directory;

/// The value of `--skip-manifest` that stands for k3s's `disable: traefik`, and has the packaged Traefik removed.
///
/// A setting or a [`K3sPart`] of its own would keep 0.2.0 from starting after a rollback. The plain name would skip a
/// user's own `traefik.yaml`.
pub const PACKAGED_TRAEFIK: &str = "packaged:traefik";

#[derive(Clone, Debug, Default, Declared)]
pub struct K3sDirectory {
    /// k3s's directory: load the images in agent/images, and link a server's tokens in server [default with k3s's settings]
    #[arg(long, value_name = "DIR")]
    #[setting(scope = EachNode, topic = Nodes, no_export_flag)]
    k3s_dir: Option<Directory>,
}

impl K3sDirectory {
    /// The path of one of k3s's places, if the host has them.
    pub fn at(&self, place: &str) -> Option<PathBuf> {
        self.k3s_dir.as_ref().map(|directory| directory.join(place))
    }

    /// Creates a folder into which k3s's guides copy files once the host runs. The host does without one that cannot be made.
    pub fn offer(&self, place: &str) {
        let Some(directory) = self.k3s_dir.as_deref() else { return };
        let made = std::fs::create_dir_all(directory).map_err(anyhow::Error::from);
        if let Err(error) =
            made.and_then(|()| local::files::private_directory(&directory.join(place)))
        {
            tracing::warn!("k3s's folder {place} is missing: {error:#}");
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum K3sPart {
    /// k3s's role labels on the server's Node
    Roles,
    /// The role etcd as well
    EtcdRole,
    /// Containers without root, as in `coracle up`
    Rootless,
    /// The RuntimeClasses crun, nvidia and nvidia-experimental
    Runtimes,
    /// The real Traefik, once an object configures it
    TraefikOnDemand,
    /// With traefik-on-demand: without such an object too, if its charts can be had
    TraefikIfAvailable,
    /// The kinds of traefik.containo.us, as up to k3s 1.31
    TraefikV2Kinds,
    /// The real Traefik, from the start
    Traefik,
    /// A pod and a Deployment metrics-server that stand for the built-in metrics
    MetricsPod,
    /// The real metrics-server
    MetricsServer,
    /// No built-in metrics.k8s.io, as with --disable metrics-server
    NoMetrics,
}

#[derive(Clone, Debug, Default, Declared)]
pub struct K3sServer {
    #[command(flatten)]
    pub directory: K3sDirectory,
    /// Parts of k3s to provide, beside those of k3s's defaults, such as traefik,metrics-server
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    #[setting(scope = EachNode, topic = Nodes, adds_to_file, no_export_flag)]
    k3s_parts: Vec<K3sPart>,
}

impl K3sServer {
    /// True for a server with k3s's settings, and for one that was imported from k3s.
    pub fn is_used(&self) -> bool {
        self.directory.k3s_dir.is_some() || !self.k3s_parts.is_empty()
    }

    pub fn has(&self, part: K3sPart) -> bool {
        self.k3s_parts.contains(&part)
    }

    /// The role labels of a server's Node: k3s's, or else kubeadm's.
    pub fn role_labels(&self) -> Vec<(String, String)> {
        let value = if self.has(K3sPart::Roles) { "true" } else { "" };
        let mut roles = vec!["control-plane"];
        roles.extend(self.has(K3sPart::Roles).then_some("master"));
        roles.extend(self.has(K3sPart::EtcdRole).then_some("etcd"));
        let label = |role: &str| (format!("node-role.kubernetes.io/{role}"), value.to_owned());
        roles.into_iter().map(label).collect()
    }
}
