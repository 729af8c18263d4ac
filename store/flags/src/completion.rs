//! clap definition of `coracle store`, only for completion scripts: the flags are parsed in Go's syntax.

use clap::{Arg, ArgAction, Command};

use crate::flags::{self, Kind};

/// Flags that clap gives to every command of `coracle`.
const EVERYWHERE: [&str; 3] = ["log-level", "log-format", "version"];

/// Adds all flags to the command.
pub fn command(command: Command) -> Command {
    let own = flags::all().filter(|flag| !EVERYWHERE.contains(&flag.name));
    own.fold(command, |command, flag| {
        let arg = Arg::new(flag.name).long(flag.name).help(flag.help);
        command.arg(match flag.kind {
            Kind::Switch => arg.action(ArgAction::SetTrue),
            Kind::Value if is_path(flag.name) => arg.value_hint(clap::ValueHint::AnyPath),
            Kind::Value => arg.action(ArgAction::Set),
        })
    })
}

fn is_path(name: &str) -> bool {
    name.ends_with("-file") || name.ends_with("-dir")
}
