//! Exit codes: 0 done, 1 failed, 2 wrong usage.

use std::process::ExitCode;

/// A usage error that clap cannot detect.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Usage(pub String);

pub fn usage() -> ExitCode {
    ExitCode::from(2)
}

/// Prints an error with its causes and turns it into an exit code.
pub fn of_result(result: anyhow::Result<()>) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    eprintln!("error: {}", crate::output::error_text(&client::readable(&*error)));
    if error.is::<Usage>() { usage() } else { ExitCode::FAILURE }
}

/// The first paragraph: the usage that follows would be of a command line that nobody has typed.
impl From<clap::Error> for Usage {
    fn from(error: clap::Error) -> Self {
        let text = error.to_string();
        Self(
            text.trim_start_matches("error: ")
                .split("\n\n")
                .next()
                .unwrap_or_default()
                .trim_end()
                .to_owned(),
        )
    }
}
