//! Exit codes: 0 done, 1 failed, 2 wrong usage.
//!
//! A command that runs as the child of another one can be asked for a finer code in place of 1: see [`Cause`].

use std::process::ExitCode;

/// Set for a child that is to exit with the code of its [`Cause`]. Users' scripts rely on the code 1.
pub(crate) const CAUSE_VARIABLE: &str = "CORACLE_EXIT_WITH_CAUSE";

/// The failures on which a parent process acts, with their exit codes. The codes may change, since
/// [`crate::process::output_with_cause`] is only for children of the same binary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No quorum of the store has confirmed a request.
    NoQuorum = 11,
}

impl Cause {
    pub fn from_error(error: &anyhow::Error) -> Option<Self> {
        error.downcast_ref::<Failure>().map(|failure| failure.cause)
    }

    pub(crate) fn from_code(code: i32) -> Option<Self> {
        Some(Self::NoQuorum).filter(|cause| *cause as i32 == code)
    }

    /// The code with which this process exits: 1, unless its parent has asked for the cause.
    pub fn exit_code(self) -> ExitCode {
        if std::env::var_os(CAUSE_VARIABLE).is_some() {
            ExitCode::from(self as u8)
        } else {
            ExitCode::FAILURE
        }
    }
}

/// An error, or the context of one, with its [`Cause`].
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    cause: Cause,
    message: String,
}

impl Failure {
    pub fn new(cause: Cause, message: &str) -> Self {
        Self { cause, message: message.to_owned() }
    }
}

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
    if error.is::<Usage>() {
        return usage();
    }
    Cause::from_error(&error).map_or(ExitCode::FAILURE, Cause::exit_code)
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
