//! Go's flag syntax for clap: `--flag=false`, values that begin with a dash, repeated options (the last
//! counts), commands by a unique prefix. An empty environment variable counts as unset.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use clap::builder::{Resettable, ValueParser};
use clap::{Arg, ArgAction, Command, Parser};

/// Applies that syntax to a command and its subcommands.
pub fn with_go_syntax(command: Command) -> Command {
    command
        .args_override_self(true)
        .infer_subcommands(true)
        .mut_args(accept_go_values)
        .mut_subcommands(with_go_syntax)
}

/// Parses the words of a line of input in that syntax. The error is the first line of clap's.
pub fn parse_words<T: Parser>(words: Vec<Vec<u8>>) -> Result<T, String> {
    let words = words.into_iter().map(OsString::from_vec);
    let matches = with_go_syntax(T::command()).try_get_matches_from(words);
    matches.and_then(|matches| T::from_arg_matches(&matches)).map_err(|error| {
        let text = error.to_string();
        text.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned()
    })
}

fn accept_go_values(arg: Arg) -> Arg {
    let variable = arg.get_env().and_then(std::env::var_os);
    let arg = match variable {
        Some(value) if value.is_empty() => arg.env(Resettable::Reset),
        _ => arg.hide_env_values(true),
    };
    match arg.get_action() {
        ArgAction::SetTrue => arg
            .action(ArgAction::Set)
            .num_args(0..=1)
            .require_equals(true)
            .value_name("BOOL")
            .default_missing_value("true")
            .default_value("false")
            .hide_default_value(true)
            .hide_possible_values(true)
            .value_parser(ValueParser::new(boolean)),
        ArgAction::Set | ArgAction::Append
            if !arg.is_positional() && !arg.is_require_equals_set() =>
        {
            arg.allow_hyphen_values(true)
        }
        _ => arg,
    }
}

fn boolean(text: &str) -> Result<bool, &'static str> {
    base::text::parse_bool(text).ok_or("write true or false")
}
