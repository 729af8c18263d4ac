//! The command `coracle node`.

use anyhow::ensure;
use local::choice::{ClusterChoice, Intent, LocalCluster};
use local::output::{self, OutputFlag};
use run::endpoint::{NodeClient, NodeRequest};

/// Arguments of `coracle node`. Its help text is in `cli.rs`.
#[derive(Debug, clap::Args)]
pub struct NodeArguments {
    #[command(subcommand)]
    command: NodeCommand,
    #[command(flatten)]
    choice: ClusterChoice,
}

#[derive(Debug, clap::Subcommand)]
enum NodeCommand {
    /// Add a node to the running cluster, and wait until it is ready
    Add {
        /// Label of the node; may be repeated
        #[arg(long, alias = "node-label", value_name = "KEY=VALUE", value_parser = local::nodes::label)]
        label: Vec<(String, String)>,
    },
    /// List the nodes that this host runs
    #[command(name = "ls", alias = "list")]
    List {
        #[command(flatten)]
        format: OutputFlag,
    },
    /// Stop a node and its pods, as if its machine were shut down
    Stop {
        /// Name or number of the node
        node: String,
    },
    /// Start a stopped node, and wait until it is ready
    Start {
        /// Name or number of the node
        node: String,
    },
    /// Remove a node with its pods; the data of its persistent volumes stays
    #[command(name = "rm", aliases = ["delete", "remove"])]
    Rm {
        /// Name or number of the node
        node: String,
    },
}

pub fn run(arguments: NodeArguments) -> anyhow::Result<()> {
    let NodeArguments { command, choice } = arguments;
    let (intent, request) = match command {
        NodeCommand::List { format } => return list(&choice.existing(Intent::Use)?, format),
        NodeCommand::Add { label } => {
            (Intent::Use, NodeRequest::Add { labels: label.into_iter().collect() })
        }
        NodeCommand::Start { node } => (Intent::Use, NodeRequest::Start { node }),
        NodeCommand::Stop { node } => (Intent::Disrupt, NodeRequest::Stop { node }),
        NodeCommand::Rm { node } => (Intent::Disrupt, NodeRequest::Remove { node }),
    };
    let cluster = choice.existing(intent)?;
    ensure!(
        is_ready(&cluster),
        "{cluster} is stopped or still starting; start it with `coracle up -d {}`",
        cluster.flag()
    );
    println!("{}", NodeClient::open(&cluster.data_dir)?.send(&request)?);
    Ok(())
}

fn is_ready(cluster: &LocalCluster) -> bool {
    local::data_dir::running(&cluster.data_dir).is_some()
}

fn list(cluster: &LocalCluster, format: OutputFlag) -> anyhow::Result<()> {
    if is_ready(cluster) {
        // The directory does not know the nodes of any other kind of cluster.
        NodeClient::open(&cluster.data_dir)?;
    }
    let nodes = local::nodes::list(cluster)?;
    if format.is_json() {
        return output::json(&nodes);
    }
    let rows = nodes.into_iter().map(|node| {
        let state = if node.running { "running" } else { "stopped" };
        vec![node.name, node.number.to_string(), state.to_owned()]
    });
    output::table(&["NAME", "NUMBER", "STATE"], rows.collect());
    Ok(())
}
