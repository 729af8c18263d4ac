//! Error types and exit codes.
//!
//! `coracle ctl` exits with 1 for failures and 2 for wrong usage; `etcdctl` and `etcdutl` with the codes
//! of the stock programs.

use crate::arguments::ProgramName;

/// A usage error that the argument parser cannot detect.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Usage(pub String);

/// Failures with an exit code of their own; all other errors exit with 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Connection failed, or a refusal that stock etcdctl reports with the same code.
    Connection,
    /// Invalid standard input.
    Input,
    /// Unsupported value of a valid flag.
    Feature,
    /// Cancelled by the server.
    Interrupted,
    /// A command run by `lock` failed with this code.
    Command(u8),
}

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    pub kind: Kind,
    pub message: String,
}

impl Failure {
    pub fn new(kind: Kind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }
}

/// Wraps an error to give it the exit code of `kind`.
pub fn with_kind(kind: Kind) -> impl Fn(anyhow::Error) -> anyhow::Error {
    move |error| Failure::new(kind, format!("{error:#}")).into()
}

/// The server has no leader, or has waited for its peers in vain.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NoQuorum(String);

impl NoQuorum {
    /// etcd gives other errors the same gRPC code, and may append the likely reason to a time-out.
    pub fn from_message(message: &str) -> Option<Self> {
        let errors = [store_contract::Error::NoLeader, store_contract::Error::TimedOut];
        let is_known = errors.iter().any(|error| message.starts_with(&error.to_string()));
        is_known.then(|| Self(message.to_owned()))
    }
}

/// The command failed and has already printed why.
#[derive(Debug, thiserror::Error)]
#[error("failed")]
pub struct AlreadyReported;

pub fn exit_code(called: ProgramName, error: &anyhow::Error) -> u8 {
    let kind = error.downcast_ref::<Failure>().map(|failure| failure.kind);
    let usage = error.is::<Usage>();
    match (called, kind) {
        (_, Some(Kind::Command(code))) => code,
        (ProgramName::Ctl, Some(Kind::Input | Kind::Feature)) => 2,
        (ProgramName::Ctl, Some(Kind::Connection | Kind::Interrupted)) => 1,
        (ProgramName::Ctl, None) if usage => 2,
        (_, Some(Kind::Connection)) => 2,
        (_, Some(Kind::Input)) => 3,
        (_, Some(Kind::Feature)) => 4,
        (_, Some(Kind::Interrupted)) => 5,
        (_, None) if usage => 128,
        (_, None) => 1,
    }
}

/// The exit code for a command line that the parser refused. Stock etcdctl exits with 128 for positional
/// arguments, 1 for flags, and 4 for values of flags that it checks only when it uses them.
pub fn parse_exit_code(called: ProgramName, error: &clap::Error) -> u8 {
    use clap::error::{ContextKind, ContextValue, ErrorKind};
    let argument = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(argument)) => argument.as_str(),
        Some(ContextValue::Strings(arguments)) => arguments.first().map_or("", String::as_str),
        _ => "",
    };
    const CHECKED_ON_USE: [&str; 4] = ["--write-out", "--order", "--sort-by", "--consistency"];
    match (called, error.kind()) {
        (_, ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) => 0,
        (ProgramName::Ctl, _) => 2,
        (_, ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand) => 0,
        (_, ErrorKind::InvalidValue) if argument.starts_with("--load") => 4,
        (_, ErrorKind::InvalidValue)
            if CHECKED_ON_USE.iter().any(|flag| argument.starts_with(flag)) =>
        {
            4
        }
        (_, ErrorKind::InvalidSubcommand | ErrorKind::MissingSubcommand) => 1,
        _ if ["--lease", "--cert", "--key", "--cacert"]
            .iter()
            .any(|flag| argument.starts_with(&format!("{flag} "))) =>
        {
            128
        }
        (_, ErrorKind::ValueValidation) if argument == "<REVISION>" => 1,
        _ if argument.starts_with('-') => 1,
        _ => 128,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::parse;

    #[test]
    fn wrong_command_lines_have_the_codes_of_etcdctl() {
        for (line, code) in [
            ("get", 128),
            ("get a b c", 128),
            ("lease grant ten", 128),
            ("lease revoke xyz", 128),
            ("get k --frobnicate", 1),
            ("get k --limit ten", 1),
            ("put k v --lease xyz", 128),
            ("get k --cert=", 128),
            ("compaction x", 1),
            ("compaction", 128),
            ("frobnicate", 1),
            ("get k -w xml", 4),
            ("get k --order up", 4),
            ("check perf --load huge", 4),
            ("lease", 0),
            ("--help", 0),
        ] {
            let words = std::iter::once("etcdctl").chain(line.split(' ')).map(Into::into);
            let error = parse(ProgramName::Etcdctl, words.collect()).expect_err(line);
            assert_eq!(parse_exit_code(ProgramName::Etcdctl, &error), code, "{line}: {error}");
        }
    }

    #[test]
    fn the_lack_of_a_quorum_gets_a_type_and_keeps_its_message() {
        for (message, expected) in [
            ("etcdserver: no leader", true),
            ("etcdserver: request timed out", true),
            ("etcdserver: request timed out, possibly due to connection lost", true),
            ("etcdserver: leader changed", false),
            ("cannot open /backups/no leader", false),
        ] {
            let error = crate::command::refusal(&tonic::Status::unavailable(message));
            assert_eq!(error.is::<NoQuorum>(), expected, "{message}");
            assert_eq!(error.to_string(), message);
        }
    }

    #[test]
    fn failures_have_the_codes_of_etcdctl() {
        let errors: [(anyhow::Error, u8, u8); 5] = [
            (Usage("wrong".to_owned()).into(), 128, 2),
            (anyhow::anyhow!("refused"), 1, 1),
            (Failure::new(Kind::Input, "wrong").into(), 3, 2),
            (Failure::new(Kind::Command(7), "exit status 7").into(), 7, 7),
            (Failure::new(Kind::Interrupted, "over").into(), 5, 1),
        ];
        for (error, etcdctl, ctl) in errors {
            assert_eq!(exit_code(ProgramName::Etcdctl, &error), etcdctl, "{error}");
            assert_eq!(exit_code(ProgramName::Ctl, &error), ctl, "{error}");
        }
    }
}
