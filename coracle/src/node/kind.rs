//! The program `kind`, by that name or as `coracle kind`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Parser;

use crate::exit;

/// Create and use clusters of Coracle with kind's commands
#[derive(Parser)]
// clap puts the name before the version, and kind the word `version` too.
#[command(name = "kind", display_name = "kind version", version = compat::kind::VERSION)]
struct Kind {
    #[command(flatten)]
    arguments: compat::kind::Arguments,
}

/// True for `kind`, and for the names under which tools keep it, such as `kind-v0.17.0`.
pub fn is_name(name: &str) -> bool {
    name == "kind" || name.starts_with("kind-")
}

pub fn run_by_name(line: &[OsString]) -> ExitCode {
    match settings::switches::parse::<Kind>(line) {
        Ok(Kind { arguments }) => run(&arguments),
        // kind has one exit code for all failures.
        Err(error) if error.use_stderr() => {
            eprint!("ERROR: {}", error.to_string().trim_start_matches("error: "));
            ExitCode::FAILURE
        }
        Err(help) => exit::of_usage(&help),
    }
}

pub fn run(arguments: &compat::kind::Arguments) -> ExitCode {
    compat::kind::run(arguments)
}
