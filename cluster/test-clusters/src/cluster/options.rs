//! The flags that `coracle test-cluster` and `coracle run` share.

use std::path::PathBuf;

use settings::Given;
use settings::declaration::Topic;
use settings::test_cluster::TestSettings;

#[derive(Clone, Debug, clap::Args)]
pub struct TestClusterOptions {
    /// Install the CustomResourceDefinitions in a file or directory, and wait until they are served; may be repeated
    #[arg(long, value_name = "PATH")]
    pub crds: Vec<PathBuf>,
    /// Rules for pods and faults, as `coracle test rules set` takes them
    #[arg(long, value_name = "FILE")]
    pub rules: Option<PathBuf>,
    /// Start from a state that `coracle test save` has written, or from a backup's file or repository
    #[arg(long, value_name = "FILE")]
    pub from: Option<PathBuf>,
    /// Name of the backup in the repository of --from [default: the latest]
    #[arg(long, value_name = "NAME", requires = "from")]
    #[arg(help_heading = Topic::Cluster.heading())]
    pub from_backup: Option<String>,
    /// Private keys of age that decrypt the backup of --from
    #[arg(long, value_name = "FILE", requires = "from")]
    #[arg(help_heading = Topic::Cluster.heading())]
    pub identity: Option<PathBuf>,
    /// Start the cluster's clock at this distance from real time, such as -24h
    #[arg(long, value_name = "DURATION", allow_hyphen_values = true, value_parser = crate::clock::parse_start)]
    pub clock_start: Option<jiff::SignedDuration>,
    /// Let the controller's kubeconfig act as this ServiceAccount, with only the permissions that manifests give it
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = account)]
    pub controller_account: Option<Account>,
    #[command(flatten)]
    pub given: Given<TestSettings>,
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
