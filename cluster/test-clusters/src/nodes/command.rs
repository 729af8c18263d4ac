//! The commands `coracle test node …`.

use local::output::{self, OutputFlag};
use objects::validation::names;

use super::{NewNode, NodeState, NodeSummary};
use crate::ControlClient;

#[derive(Debug, clap::Subcommand)]
pub enum NodeCommand {
    /// Add a simulated node, and print its name once it is Ready
    Add {
        /// Name of the node [default: the first free one of node-1, node-2, …]
        #[arg(value_parser = node_name)]
        name: Option<String>,
        /// Label of the node; may be repeated
        #[arg(long, value_name = "KEY=VALUE", value_parser = local::nodes::label)]
        label: Vec<(String, String)>,
        /// CPUs that pods can request [default: 64]
        #[arg(long, value_name = "QUANTITY")]
        cpu: Option<String>,
        /// Memory that pods can request [default: 256Gi]
        #[arg(long, value_name = "QUANTITY")]
        memory: Option<String>,
    },
    /// Cut a node off, so that it is unreachable at once
    Stop {
        /// Name of the node
        #[arg(value_parser = node_name)]
        name: String,
    },
    /// Bring a stopped node back, with the pods that it still has
    Start {
        /// Name of the node
        #[arg(value_parser = node_name)]
        name: String,
    },
    /// Stop a node and delete its Node object
    #[command(name = "rm", aliases = ["delete", "remove"])]
    Rm {
        /// Name of the node
        #[arg(value_parser = node_name)]
        name: String,
    },
    /// List the simulated nodes
    #[command(name = "ls", alias = "list")]
    List(OutputFlag),
}

impl NodeCommand {
    pub fn run(&self, client: &ControlClient) -> anyhow::Result<()> {
        match self {
            Self::Add { name, label, cpu, memory } => {
                let node = NewNode {
                    name: name.clone(),
                    labels: label.iter().cloned().collect(),
                    cpu: cpu.clone(),
                    memory: memory.clone(),
                };
                println!("{}", client.post::<NodeSummary>("/nodes", &node)?.name);
                Ok(())
            }
            Self::Stop { name } => client.post(&format!("/nodes/{name}/stop"), &()),
            Self::Start { name } => client.post(&format!("/nodes/{name}/start"), &()),
            Self::Rm { name } => client.delete(&format!("/nodes/{name}")),
            Self::List(flag) => print(&client.get::<Vec<NodeSummary>>("/nodes")?, *flag),
        }
    }
}

fn print(nodes: &[NodeSummary], flag: OutputFlag) -> anyhow::Result<()> {
    if flag.is_json() {
        return output::json(&nodes);
    }
    let row = |node: &NodeSummary| {
        let state = match node.state {
            NodeState::Running => "running",
            NodeState::Stopped => "stopped",
        };
        vec![node.name.clone(), state.to_owned()]
    };
    output::table(&["NAME", "STATE"], nodes.iter().map(row).collect());
    Ok(())
}

/// A node's name is also the value of its label `kubernetes.io/hostname`.
fn node_name(text: &str) -> Result<String, String> {
    let faults = [names::dns1123_subdomain(text), names::label_value(text)].concat();
    faults.into_iter().next().map_or_else(|| Ok(text.to_owned()), Err)
}
