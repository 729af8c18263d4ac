//! The stand-in for `node` in a build without that feature: its commands and programs are refused with the reason.

use std::ffi::OsString;
use std::process::ExitCode;

use crate::cli::Cli;
use crate::exit::{self, Usage};

/// A test of `node` holds this list to its commands.
const COMMANDS: &str = include_str!("commands.txt");
const PROGRAMS: [&str; 7] =
    ["coredns", "ezctl", "flanneld", "kind", "kube-proxy", "kubeadm", "kubelet"];

pub const CLOSING: Option<&str> = Some(
    "This binary was built without the feature `node`, which needs Linux. Its pods are simulated, and it lacks \
     `up` and the other commands for real nodes.",
);

#[derive(Debug, clap::Subcommand)]
pub enum Command {}

/// No cluster of this build has several control planes.
pub const CHANGE_KEYS: Option<certs_tool::ChangeKeys> = None;

pub fn run(command: Command, _log: &settings::logging::LogOptions) -> ExitCode {
    match command {}
}

pub fn read_small(_arguments: &[OsString]) -> Option<Cli> {
    None
}

pub fn run_helper(_arguments: &[OsString]) -> Option<ExitCode> {
    None
}

/// No word of the remaining commands is a name.
pub fn print_names(_words: &[OsString]) -> ExitCode {
    ExitCode::FAILURE
}

pub fn run_by_name(name: &str, _arguments: &[OsString]) -> Option<ExitCode> {
    let is_left_out = PROGRAMS.contains(&name) || name.starts_with("kind-");
    is_left_out.then(|| exit::of_result(Err(left_out(name))))
}

pub fn translate(_name: &str, arguments: Vec<OsString>) -> anyhow::Result<Vec<OsString>> {
    let is_left_out = |word: &&str| COMMANDS.split_whitespace().any(|command| command == *word);
    match command_of(&arguments).filter(is_left_out) {
        Some(command) => Err(left_out(&format!("coracle {command}"))),
        None => Ok(arguments),
    }
}

/// The first word after the flags that all commands share, and after `help`.
fn command_of(arguments: &[OsString]) -> Option<&str> {
    let mut words = arguments.iter().skip(1);
    loop {
        match words.next()?.to_str()? {
            "--log-level" | "--log-format" => _ = words.next(),
            word if word == "help" || word.starts_with("--log-") => {}
            word => return Some(word),
        }
    }
}

fn left_out(what: &str) -> anyhow::Error {
    Usage(format!(
        "`{what}` is not in this binary: it was built without the feature `node`, which needs Linux. \
         `coracle run -- COMMAND` gives a command a cluster with simulated pods; for real ones, install Coracle \
         on Linux without --no-default-features"
    ))
    .into()
}
