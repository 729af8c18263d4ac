//! `completion`: shell completion scripts.

use clap_complete::{Shell as Script, generate};

use crate::arguments::offline::{Completion, Shell};
use crate::arguments::{ProgramName, program};
use crate::output::write;

/// `coracle ctl completion` prints the script for `etcdctl`: `coracle completion` covers `coracle ctl`.
pub fn run(called: ProgramName, arguments: &Completion) -> anyhow::Result<()> {
    let called = if called == ProgramName::Ctl { ProgramName::Etcdctl } else { called };
    let shell = match arguments.shell {
        Shell::Bash => Script::Bash,
        Shell::Zsh => Script::Zsh,
        Shell::Fish => Script::Fish,
        Shell::Powershell => Script::PowerShell,
    };
    let mut script = Vec::new();
    generate(shell, &mut program(called), called.name(), &mut script);
    write(&script)
}
