//! The program `kubeadm`, where it differs from `coracle`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use serde_json::json;

use crate::cli::Cli;
use crate::exit;

const OF_KUBEADM: [&str; 8] =
    ["certs", "config", "init", "join", "reset", "token", "upgrade", "version"];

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
        Some("yaml") => print!("{}", compat::kubeadm::yaml(&full)),
        Some(_) => println!("{version}"),
        None => println!("kubeadm version: {version}"),
    }
    ExitCode::SUCCESS
}
