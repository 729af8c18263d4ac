//! The flags that `coracle test-cluster` and `coracle run` share.

use std::path::PathBuf;

/// The parts that run beside the API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Level {
    /// None
    Api,
    /// The garbage collector and the namespace controller
    Cleanup,
    /// All controllers, the scheduler and hollow nodes
    Cluster,
}

#[derive(Clone, Debug, clap::Args)]
pub struct TestClusterOptions {
    /// Install the CustomResourceDefinitions in a file or directory, and wait until they are served; may be repeated
    #[arg(long, value_name = "PATH")]
    pub crds: Vec<PathBuf>,
    /// Apply a manifest, or all in a directory, before the cluster is ready; may be repeated
    #[arg(long, value_name = "PATH")]
    pub apply: Vec<PathBuf>,
    /// Number of hollow nodes at the level `cluster`; those of --from count, and all stay [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(..=5000))]
    pub nodes: Option<u32>,
    /// The parts that run beside the API server
    #[arg(long, value_enum, default_value_t = Level::Cluster)]
    pub level: Level,
    /// Rules for pods and faults, as `coracle test rules set` takes them
    #[arg(long, value_name = "FILE")]
    pub rules: Option<PathBuf>,
    /// Start from a state that `coracle test save` has written
    #[arg(long, value_name = "FILE")]
    pub from: Option<PathBuf>,
    /// Start the cluster's clock at this distance from real time, such as -24h
    #[arg(long, value_name = "DURATION", allow_hyphen_values = true, value_parser = crate::clock::parse_start)]
    pub clock_start: Option<jiff::SignedDuration>,
    /// Let the controller's kubeconfig act as this ServiceAccount, with only the rights that manifests give it
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = account)]
    pub controller_account: Option<Account>,
}

/// The name of a ServiceAccount.
#[derive(Clone, Debug)]
pub struct Account {
    pub namespace: String,
    pub name: String,
}

fn account(text: &str) -> Result<Account, String> {
    let is_name = |part: &str| !part.is_empty() && !part.contains(['/', ':', '?', '#', '%', ' ']);
    match text.split_once('/') {
        Some((namespace, name)) if is_name(namespace) && is_name(name) => {
            Ok(Account { namespace: namespace.to_owned(), name: name.to_owned() })
        }
        _ => Err("write NAMESPACE/NAME, as in system/controller-manager".to_owned()),
    }
}
