//! The binary as the crate `operate` sees it.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{Args, CommandFactory};
use settings::logging::LogOptions;

use crate::cli::Cli;
use crate::exit::{self, Usage};
use crate::program;

pub fn run(command: &operate::Command) -> anyhow::Result<()> {
    operate::run(command, &operate::Host { command: described, answer_help })
}

pub fn run_ezctl(arguments: Vec<OsString>) -> ExitCode {
    match compat::ezctl::translate(arguments) {
        Ok(arguments) => program::run(arguments),
        Err(refusal) => exit::of_result(Err(Usage(refusal).into())),
    }
}

fn described(name: &str) -> clap::Command {
    let command = Cli::command().find_subcommand(name).expect("`install` has checked it").clone();
    LogOptions::augment_args(command.bin_name(format!("coracle {name}")))
}

fn answer_help(error: &clap::Error, words: &[String]) {
    if crate::help::answer(error, words).is_some() {
        std::process::exit(0);
    }
    if !error.use_stderr() {
        error.exit();
    }
}
