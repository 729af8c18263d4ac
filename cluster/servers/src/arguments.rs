//! The command line of `coracle server`.

use std::path::PathBuf;

use local::choice::ClusterChoice;
use local::output::OutputFlag;
use settings::Given;
use settings::flags::node_name;
use settings::server::ServerSettings;

#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Option<Command>,
    #[command(flatten)]
    pub given: Given<ServerSettings>,
}

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List the servers of the cluster
    #[command(name = "ls", alias = "list")]
    List {
        #[command(flatten)]
        format: OutputFlag,
        #[command(flatten)]
        cluster: ClusterFlags,
    },
    /// Remove a server, running or lost, with its Node
    #[command(name = "rm", aliases = ["delete", "remove"])]
    Remove {
        #[arg(value_parser = node_name)]
        name: String,
        #[command(flatten)]
        cluster: ClusterFlags,
    },
    /// Remove the server of this data directory; it stops its pods and ends
    Leave(ClusterFlags),
    /// Print an administrator's kubeconfig for other hosts, with a context for each server
    Kubeconfig(ClusterFlags),
    /// Make this stopped server the only one, after the majority is permanently lost
    ///
    /// It refuses while a quorum of the others is reachable. Writes that had not reached this server stay
    /// only in the directories of the others: keep these, and join the others with new ones. In a stopped
    /// isolated cluster it keeps the newest whole store, from which the next start rebuilds the others.
    Recover(OwnChoice),
}

// A global flag would take the value that `server` itself has from the environment.
#[derive(Debug, clap::Args)]
#[command(mut_args(|flag| flag.global(false)))]
pub struct OwnChoice {
    #[command(flatten)]
    pub choice: ClusterChoice,
}

#[derive(Debug, clap::Args)]
pub struct ClusterFlags {
    #[command(flatten)]
    pub own: OwnChoice,
    /// Kubeconfig with a certificate in system:masters [default: admin.kubeconfig in the data directory]
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    pub kubeconfig: Option<PathBuf>,
}
