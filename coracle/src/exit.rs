//! The end of the process after help or wrong usage.

use std::process::ExitCode;

pub use local::exit::{Usage, of_result, usage};

/// Prints help and version to standard output (exit code 0), and usage errors to standard error (2).
pub fn of_usage(error: &clap::Error) -> ExitCode {
    let printed = error.print();
    match (error.use_stderr(), printed) {
        (true, _) => usage(),
        (false, Ok(())) => ExitCode::SUCCESS,
        (false, Err(_)) => ctl::end_by_sigpipe(),
    }
}
