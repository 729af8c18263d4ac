//! Composition of the commands of the crate `lifecycle`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Parser;
use local::exit::Usage;
use run::host::rootless;

use crate::cli::{Cli, Command};
use crate::{exit, program};

pub fn run(command: &operate::Command) -> anyhow::Result<()> {
    operate::run(command, &host())
}

pub fn host() -> operate::Host {
    operate::Host {
        node_name: local::node_name::host_name(),
        check_arguments,
        up_flags: super::up::flags,
        claim_data_dir: |path| local::data_dir::claim(path).map(drop),
        enter_user_namespace: |data_dir| {
            rootless::enter_for_files(&local::data_dir::runtime_path(data_dir));
        },
    }
}

pub fn run_ezctl(arguments: Vec<OsString>) -> ExitCode {
    match compat::ezctl::translate(arguments) {
        Ok(arguments) => program::run(arguments),
        Err(refusal) => exit::of_result(Err(Usage(refusal).into())),
    }
}

fn check_arguments(words: &[String]) -> anyhow::Result<()> {
    let mut line = vec![OsString::from("coracle")];
    line.extend(words.iter().map(OsString::from));
    line = settings::cluster_file::expand(line)?;
    if words.first().is_some_and(|command| command == "agent" || command == "kubelet") {
        line = settings::kubelet::upstream::translate(line)?;
    }
    let cli = Cli::try_parse_from(line).map_err(|error| usage(&error, words))?;
    if let Command::Node(command) = cli.command
        && let super::Command::Up(mut up) = *command
    {
        up.options.harden()?;
        up.options.check()?;
    }
    Ok(())
}

/// The refusal of a command line that another one contains: `words` are those after `coracle`. Ends the process
/// if they ask for help or the version.
pub fn usage(error: &clap::Error, words: &[String]) -> Usage {
    if crate::help::answer(error, words).is_some() {
        std::process::exit(0);
    }
    if !error.use_stderr() {
        error.exit();
    }
    Usage(error.to_string().trim_start_matches("error: ").trim_end().to_owned())
}
