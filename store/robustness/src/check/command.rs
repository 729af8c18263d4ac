//! `robustness check FILE`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, ValueEnum};

use super::options::Options;
use super::run::check;
use super::verdict::Verdict;
use crate::history::{FileError, read};

/// Exit code for wrong usage or an unreadable file.
const UNREADABLE: u8 = 2;

/// Arguments of `robustness check`.
#[derive(Args)]
pub struct Arguments {
    /// The history: one JSON object a line
    file: PathBuf,
    /// How the verdict is printed
    #[arg(short, long, value_enum, default_value_t = Output::Table)]
    output: Output,
    /// Let leases run out at any time, as where members' clocks were tampered with
    #[arg(long)]
    ignore_lease_times: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Output {
    Table,
    Json,
}

/// Checks a file and prints the verdict. Exit codes: 0 no violation, 1 violations, 2 unreadable.
pub fn run(arguments: &Arguments) -> ExitCode {
    let options = Options { lease_times: !arguments.ignore_lease_times, ..Options::default() };
    match check_file(&arguments.file, &options) {
        Ok(verdict) => {
            println!("{}", printed(&verdict, arguments.output));
            if verdict.is_fine() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => {
            eprintln!("robustness: {error}");
            ExitCode::from(UNREADABLE)
        }
    }
}

fn check_file(path: &Path, options: &Options) -> Result<Verdict, FileError> {
    Ok(check(&read(path)?, options))
}

fn printed(verdict: &Verdict, output: Output) -> String {
    match output {
        Output::Table => verdict.to_string(),
        Output::Json => serde_json::to_string_pretty(verdict)
            .expect("a verdict has nothing but text and figures"),
    }
}
