//! The table of `coracle test …`.

use std::path::PathBuf;

use anyhow::Context;

use crate::ControlClient;

#[derive(Debug, clap::Args)]
pub struct TestArguments {
    /// The administrator's kubeconfig of the test cluster [default: $KUBECONFIG]
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    #[command(subcommand)]
    command: TestCommand,
}

#[derive(Debug, clap::Subcommand)]
enum TestCommand {
    /// Set, show and clear the rules for pods and faults
    #[command(subcommand)]
    Rules(crate::rules::RulesCommand),
    /// Add, stop, start and remove simulated nodes
    #[command(subcommand)]
    Node(crate::nodes::NodeCommand),
    /// Report what clients did: requests, denials, loops, changes, and the role that they need
    Report(crate::report::ReportCommand),
    /// Wait until no client or controller makes requests
    Quiet(crate::report::QuietCommand),
    /// Save the cluster's objects, to a file or for `reset`
    Save(crate::state::SaveArguments),
    /// Restore a saved state, while clients keep running
    Reset(crate::state::ResetArguments),
    /// Show the cluster's time, or advance it
    Clock(crate::clock::ClockArguments),
}

pub fn run(arguments: &TestArguments) -> anyhow::Result<()> {
    let client = ControlClient::open(&arguments.kubeconfig()?)?;
    match &arguments.command {
        TestCommand::Rules(command) => command.run(&client),
        TestCommand::Node(command) => command.run(&client),
        TestCommand::Report(command) => command.run(&client),
        TestCommand::Quiet(command) => command.run(&client),
        TestCommand::Save(arguments) => arguments.run(&client),
        TestCommand::Reset(arguments) => arguments.run(&client),
        TestCommand::Clock(arguments) => arguments.run(&client),
    }
}

impl TestArguments {
    /// Never `~/.kube/config`, which is about clusters that people care for.
    fn kubeconfig(&self) -> anyhow::Result<PathBuf> {
        let inherited = || {
            let list = std::env::var_os("KUBECONFIG")?;
            std::env::split_paths(&list).find(|path| !path.as_os_str().is_empty())
        };
        self.kubeconfig.clone().or_else(inherited).context(
            "no test cluster is named: run this inside `coracle run`, set KUBECONFIG, or give --kubeconfig",
        )
    }
}
