//! Parsers of values that several commands' flags have.

use std::time::Duration;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    #[default]
    Text,
    Json,
}

/// A duration in Go's syntax that is not zero.
pub fn duration(text: &str) -> Result<Duration, &'static str> {
    let parsed = base::duration::parse(text).ok().filter(|duration| !duration.is_zero());
    parsed.ok_or("a duration such as 8760h or 90m is expected")
}

pub fn duration_or_zero(text: &str) -> Result<Duration, &'static str> {
    base::duration::parse(text).or(Err("a duration such as 5m or 90s is expected"))
}

/// Parses a group of flags as a command that has no others.
#[cfg(test)]
pub fn parse<A: clap::Args>(arguments: &[&str]) -> Result<A, String> {
    let command = A::augment_args(clap::Command::new("coracle").no_binary_name(true));
    let matches = command.try_get_matches_from(arguments);
    matches.and_then(|matches| A::from_arg_matches(&matches)).map_err(|error| error.to_string())
}
