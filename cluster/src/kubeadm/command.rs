//! The list of commands, and the program `kubeadm`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use serde_json::json;

use super::{arguments, config, init, join, reset};
use crate::cli::Cli;
use crate::exit;

const OF_KUBEADM: [&str; 8] =
    ["certs", "config", "init", "join", "reset", "token", "upgrade", "version"];

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Found a cluster as `kubeadm init` does: start a server in the background
    #[command(after_help = super::phases::help(init::PHASES))]
    Init(Box<arguments::Init>),
    /// Join a cluster as `kubeadm join` does: start an agent or a server in the background
    #[command(after_help = super::phases::help(join::PHASES))]
    Join(Box<arguments::Join>),
    /// Undo `init` or `join`: stop this host's pods and delete its data
    #[command(after_help = super::phases::help(reset::PHASES))]
    Reset(Box<reset::Arguments>),
    /// Print, validate and migrate kubeadm's configuration files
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

/// Print the version of Kubernetes
#[derive(Parser)]
struct Version {
    #[arg(short, long, value_parser = ["short", "json", "yaml"])]
    output: Option<String>,
}

/// Runs what differs under the name `kubeadm`; `None` for the commands that `coracle` has too.
pub fn run_by_name(arguments: &[OsString]) -> Option<ExitCode> {
    match arguments.get(1).map_or(Some("--help"), |word| word.to_str())? {
        "-h" | "--help" => {
            let program = Cli::command()
                .about("Set up a cluster of Coracle with kubeadm's commands")
                .long_about(None);
            let program = program.mut_subcommands(|command| {
                let is_listed = OF_KUBEADM.contains(&command.get_name());
                command.hide(!is_listed)
            });
            Some(exit::of_usage(&program.try_get_matches_from(["kubeadm", "-h"]).err()?))
        }
        "kubeconfig" => Some(crate::program::run(
            [&["coracle".into(), "certs".into()], &arguments[1..]].concat(),
        )),
        "version" => Some(
            Version::try_parse_from(&arguments[1..])
                .map_or_else(|error| exit::of_usage(&error), print_version),
        ),
        _ => None,
    }
}

fn print_version(Version { output }: Version) -> ExitCode {
    let version = apiserver::GIT_VERSION;
    let full = json!({"clientVersion": {"major": "1", "minor": version.split('.').nth(1), "gitVersion": version}});
    match output.as_deref() {
        Some("json") => println!("{full:#}"),
        Some("yaml") => print!("{}", config::yaml(&full)),
        Some(_) => println!("{version}"),
        None => println!("kubeadm version: {version}"),
    }
    ExitCode::SUCCESS
}
