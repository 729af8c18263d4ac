//! The place of a setting in the help.

use super::{Declaration, Declared};

/// A heading on a long page. Pages have them in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    Cluster,
    Testing,
    Kubeconfig,
    Nodes,
    Runtime,
    Images,
    Network,
    Listeners,
    Store,
    ControlPlane,
    Election,
    Certificates,
    Access,
    Admission,
    Audit,
    Other,
    Logging,
}

impl Topic {
    pub const ALL: [Self; 17] = [
        Self::Cluster,
        Self::Testing,
        Self::Kubeconfig,
        Self::Nodes,
        Self::Runtime,
        Self::Images,
        Self::Network,
        Self::Listeners,
        Self::Store,
        Self::ControlPlane,
        Self::Election,
        Self::Certificates,
        Self::Access,
        Self::Admission,
        Self::Audit,
        Self::Other,
        Self::Logging,
    ];

    pub fn heading(self) -> &'static str {
        match self {
            Self::Cluster => "Cluster",
            Self::Testing => "Controller and tests",
            Self::Kubeconfig => "kubectl's context",
            Self::Nodes => "Nodes and pods",
            Self::Runtime => "Container runtime",
            Self::Images => "Images and registries",
            Self::Network => "Network",
            Self::Listeners => "Listeners",
            Self::Store => "Store",
            Self::ControlPlane => "API, controllers and scheduler",
            Self::Election => "Leader election",
            Self::Certificates => "Certificates and TLS",
            Self::Access => "Authentication and authorization",
            Self::Admission => "Admission and hardening",
            Self::Audit => "Audit",
            Self::Other => "Other",
            Self::Logging => "Logging",
        }
    }
}

/// The page of a command whose flags are settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Page {
    Up,
    Server,
    Agent,
    /// `run` and `test-cluster`.
    Test,
    ApiServer,
    Kubelet,
}

impl Page {
    pub fn from_command(name: &str) -> Option<Self> {
        Some(match name {
            "up" => Self::Up,
            "server" => Self::Server,
            "agent" => Self::Agent,
            "run" | "test-cluster" => Self::Test,
            "apiserver" => Self::ApiServer,
            "kubelet" => Self::Kubelet,
            _ => return None,
        })
    }

    /// True if only `--help-all` shows the flags that are not common.
    pub fn is_abridged(self) -> bool {
        !matches!(self, Self::ApiServer | Self::Kubelet)
    }

    /// Returns `None` for a flag of the command that is no setting, such as `--detach`.
    pub fn declaration(self, flag: &clap::Arg) -> Option<&'static Declaration> {
        let own = match self {
            Self::Test => crate::test_cluster::TestSettings::GROUP,
            Self::ApiServer => crate::api::alone::Options::GROUP,
            #[cfg(feature = "node")]
            Self::Up | Self::Server => crate::server::ServerSettings::GROUP,
            #[cfg(feature = "node")]
            Self::Agent | Self::Kubelet => crate::agent::AgentSettings::GROUP,
            #[cfg(not(feature = "node"))]
            Self::Up | Self::Server | Self::Agent | Self::Kubelet => return None,
        };
        let groups = [own, crate::cluster_file::Sources::GROUP, crate::logging::LogOptions::GROUP];
        groups.into_iter().find_map(|group| group.find_id(flag.get_id().as_str()))
    }
}
