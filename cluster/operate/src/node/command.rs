//! The command `coracle node`.

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::ensure;
use local::choice::{ClusterChoice, Intent, LocalCluster};
use local::nodes::LocalNode;
use local::output::{self, OutputFlag};
use run_process::endpoint::{self, NodeClient, NodeRequest, NodeState};
use run_process::stop::{self, GraceFlags};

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
        #[command(flatten)]
        grace: GraceFlags,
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
        #[command(flatten)]
        grace: GraceFlags,
    },
    /// Run a command or a shell on an isolated node, as its root
    Exec {
        /// Name or number of the node
        node: String,
        /// The command, with the machine's programs from /usr [default: a shell]
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
    /// Copy a file or a directory to an isolated node, or from it
    Cp {
        /// PATH on this machine, or NODE:PATH
        source: String,
        /// NODE:PATH, or PATH on this machine
        destination: String,
    },
    /// Freeze all processes of an isolated node, as if its machine hung
    Pause {
        /// Name or number of the node
        node: String,
    },
    /// Let a paused node go on
    #[command(alias = "unpause")]
    Resume {
        /// Name or number of the node
        node: String,
    },
    /// Cut an isolated node off from the network, while its processes go on
    Cut {
        /// Name or number of the node
        node: String,
    },
    /// Connect a node that was cut off
    Heal {
        /// Name or number of the node
        node: String,
    },
}

pub fn run(arguments: NodeArguments) -> anyhow::Result<ExitCode> {
    let NodeArguments { command, choice } = arguments;
    let (intent, request) = match command {
        NodeCommand::List { format } => {
            return list(&choice.existing(Intent::Use)?, format).map(|()| ExitCode::SUCCESS);
        }
        NodeCommand::Exec { node, command } => {
            let cluster = running(&choice, Intent::Change)?;
            return super::enter::exec(&cluster, &node, &command).map(ExitCode::from);
        }
        NodeCommand::Cp { source, destination } => {
            let cluster = running(&choice, Intent::Change)?;
            return super::copy::run(&cluster, &source, &destination).map(|()| ExitCode::SUCCESS);
        }
        NodeCommand::Pause { node } => (Intent::Disrupt, NodeRequest::Pause { node }),
        NodeCommand::Resume { node } => (Intent::Change, NodeRequest::Resume { node }),
        NodeCommand::Cut { node } => (Intent::Disrupt, NodeRequest::Cut { node }),
        NodeCommand::Heal { node } => (Intent::Change, NodeRequest::Heal { node }),
        NodeCommand::Add { label } => {
            (Intent::Change, NodeRequest::Add { labels: label.into_iter().collect() })
        }
        NodeCommand::Start { node } => (Intent::Change, NodeRequest::Start { node }),
        NodeCommand::Stop { node, grace } => {
            (Intent::Disrupt, NodeRequest::Stop { node, limit: grace.limit() })
        }
        NodeCommand::Rm { node, grace } => {
            (Intent::Disrupt, NodeRequest::Remove { node, limit: grace.limit() })
        }
    };
    let data_dir = running(&choice, intent)?.data_dir;
    let client = NodeClient::open(&data_dir)?;
    let show = |line: &str| output::tell(&format!("{line}; --now kills them ..."));
    println!("{}", stop::show_progress(&data_dir, &show, || client.send(&request))?);
    Ok(ExitCode::SUCCESS)
}

fn running(choice: &ClusterChoice, intent: Intent) -> anyhow::Result<LocalCluster> {
    let cluster = choice.running(intent)?;
    ensure!(is_ready(&cluster), "{cluster} is still starting; try again in a moment");
    Ok(cluster)
}

fn is_ready(cluster: &LocalCluster) -> bool {
    local::data_dir::running(&cluster.data_dir).is_some()
}

#[derive(serde::Serialize)]
struct Row {
    #[serde(flatten)]
    node: LocalNode,
    state: NodeState,
}

fn list(cluster: &LocalCluster, format: OutputFlag) -> anyhow::Result<()> {
    let (path, roster) = (&cluster.data_dir, local::nodes::Roster::read(&cluster.data_dir)?);
    // The directory does not know the nodes of any other kind of cluster.
    if roster.members().is_empty()
        && let Err(error) = NodeClient::open(path)
        && is_ready(cluster)
    {
        return Err(error);
    }
    let states = endpoint::state(&cluster.data_dir).map(|state| state.nodes).unwrap_or_default();
    let nodes = Vec::from_iter(local::nodes::list(cluster)?.into_iter().map(|node| {
        // Further nodes outlive a killed process.
        let runs = node.running || run_isolated::is_running(&roster.directory(path, node.number));
        let listed = if runs { NodeState::Running } else { NodeState::Stopped };
        let state = states.get(&node.name).copied().unwrap_or(listed);
        Row { node: LocalNode { running: state != NodeState::Stopped, ..node }, state }
    }));
    if format.is_json() {
        return output::json(&nodes);
    }
    let rows = nodes.into_iter().map(|Row { node, state }| {
        vec![node.name, node.number.to_string(), state.word().to_owned()]
    });
    output::table(&["NAME", "NUMBER", "STATE"], rows.collect());
    Ok(())
}
