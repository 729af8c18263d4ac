//! The list of kubeadm's commands.

use super::{arguments, config, init, join, reset};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Create a cluster as `kubeadm init` does: start a server in the background
    #[command(after_help = super::phases::help(init::PHASES))]
    Init(Box<arguments::Init>),
    /// Join a cluster as `kubeadm join` does: start an agent or a server in the background
    #[command(after_help = super::phases::help(join::PHASES))]
    Join(Box<arguments::Join>),
    /// Undo `init` or `join`: stop this host's pods and delete its data
    #[command(after_help = super::phases::help(reset::PHASES))]
    Reset(Box<reset::Arguments>),
    /// Check a coracle.yaml and print its schema; also for the files of kind, k3s and kubeadm
    #[command(subcommand)]
    Config(config::Command),
}

pub fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Init(arguments) => init::run(&arguments),
        Command::Join(arguments) => join::run(&arguments),
        Command::Reset(arguments) => reset::run(*arguments),
        Command::Config(command) => config::run(command),
    }
}
