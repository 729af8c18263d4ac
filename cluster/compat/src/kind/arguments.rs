//! The command line of kind.

use std::path::PathBuf;
use std::time::Duration;

use settings::flags::duration_or_zero;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Print nothing on standard error but failures and warnings
    #[arg(short, long, global = true)]
    pub(super) quiet: bool,
    /// Accepted as by kind; `coracle logs` has the details
    #[arg(short = 'v', long = "verbosity", value_name = "N", global = true)]
    _verbosity: Option<i32>,
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Command {
    /// Create a cluster
    #[command(subcommand)]
    Create(Create),
    /// Delete clusters
    #[command(subcommand)]
    Delete(Delete),
    /// Print clusters, nodes or a kubeconfig
    #[command(subcommand)]
    Get(Get),
    /// Write a cluster's context or its logs
    #[command(subcommand)]
    Export(Export),
    /// Load images into the nodes
    #[command(subcommand)]
    Load(Load),
    /// Print the version of kind whose commands these are
    Version,
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Create {
    /// Create a cluster with real pods, and make kind-NAME the current context
    Cluster(Creation),
}

#[derive(Debug, clap::Args)]
pub(super) struct Creation {
    #[command(flatten)]
    pub name: Name,
    /// kind's configuration file, or a coracle.yaml; - is standard input
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// kind's node image, of which only the version of Kubernetes counts; one that Coracle cannot be needs $CORACLE_ANY_NODE_IMAGE=1
    #[arg(long)]
    pub image: Option<String>,
    /// Keep a cluster that does not start, with its log
    #[arg(long)]
    pub retain: bool,
    /// Accepted as by kind: the command always waits until all nodes are ready
    #[arg(long = "wait", value_name = "DURATION", value_parser = duration_or_zero)]
    _wait: Option<Duration>,
    #[command(flatten)]
    pub file: KubeconfigFile,
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Delete {
    /// Delete a cluster and its context; one that does not exist is not an error
    Cluster {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        file: KubeconfigFile,
    },
    /// Delete several clusters
    Clusters {
        /// Names of the clusters
        #[arg(value_name = "NAME", required_unless_present = "all")]
        names: Vec<String>,
        /// Delete all clusters that `get clusters` lists
        #[arg(short = 'A', long)]
        all: bool,
        #[command(flatten)]
        file: KubeconfigFile,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Get {
    /// List the clusters that `create cluster` has created
    Clusters,
    /// List the nodes of a cluster
    Nodes {
        #[command(flatten)]
        name: Name,
        /// List those of all clusters
        #[arg(short = 'A', long)]
        all_clusters: bool,
    },
    /// Print a kubeconfig for a cluster
    Kubeconfig {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        address: Address,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Export {
    /// Add the context kind-NAME to a kubeconfig, and switch to it
    Kubeconfig {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        file: KubeconfigFile,
        #[command(flatten)]
        address: Address,
    },
    /// Write the logs of all containers and the files of `coracle bundle` into a directory, and print its path
    Logs {
        /// The directory [default: a new temporary one]
        directory: Option<PathBuf>,
        #[command(flatten)]
        name: Name,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Load {
    /// Load images from Docker, or from Podman if there is no Docker or $KIND_EXPERIMENTAL_PROVIDER says so
    DockerImage(Loading),
    /// Load images from archives
    ImageArchive(Loading),
}

#[derive(Debug, clap::Args)]
pub(super) struct Loading {
    /// Names of images, or paths of archives
    #[arg(value_name = "IMAGE", required = true)]
    pub sources: Vec<String>,
    #[command(flatten)]
    pub name: Name,
    /// Nodes that must get the images; the others get them too
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub nodes: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(super) struct Name {
    /// Name of the cluster [default: kind]
    #[arg(short, long, env = "KIND_CLUSTER_NAME")]
    name: Option<String>,
}

impl Name {
    /// `otherwise` is the name in a configuration file. An empty value counts as none.
    pub fn or<'a>(&'a self, otherwise: Option<&'a str>) -> &'a str {
        self.name.as_deref().filter(|name| !name.is_empty()).or(otherwise).unwrap_or("kind")
    }

    /// The name of a cluster that exists already.
    pub fn get(&self) -> anyhow::Result<&str> {
        if self.name.as_deref().is_none_or(str::is_empty) {
            local::choice::confinement::refuse_default("--name")?;
        }
        Ok(self.or(None))
    }
}

#[derive(Debug, clap::Args)]
pub(super) struct KubeconfigFile {
    /// The kubeconfig to change [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<String>,
}

impl KubeconfigFile {
    pub fn merge(&self) -> operate::cluster::Merge {
        match self.kubeconfig.as_deref() {
            None | Some("") => operate::cluster::Merge::Default,
            Some(file) => operate::cluster::Merge::Into(file.into()),
        }
    }
}

#[derive(Debug, clap::Args)]
pub(super) struct Address {
    /// Use the address that works on the nodes and in their pods; only for `get kubeconfig`
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    internal: Option<bool>,
}

impl Address {
    pub fn is_internal(&self) -> bool {
        self.internal == Some(true)
    }
}
