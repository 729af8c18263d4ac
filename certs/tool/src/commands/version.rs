//! `version`: prints the version.

use crate::command::{Call, Command, Group};

pub(crate) const COMMAND: Command = Command {
    name: "version",
    group: Group::Inspect,
    summary: "Print the version of this tool",
    usage: &[""],
    help: "Example:\n  {name} version",
    flags: &[],
    run,
};

fn run(_call: &Call<'_>) -> anyhow::Result<()> {
    print!("{}", text());
    Ok(())
}

/// Also the output of `cfssljson -version`.
pub(crate) fn text() -> String {
    format!("Version: coracle {}\nRuntime: Rust\n", env!("CARGO_PKG_VERSION"))
}
