//! Shell completion scripts.

use clap::CommandFactory;
use clap_complete::{Shell, generate};

use crate::cli::Cli;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum SupportedShell {
    Bash,
    Zsh,
    Fish,
}

/// Arguments of `coracle completion`. Its help text is in `cli.rs`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[arg(value_enum)]
    shell: SupportedShell,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let shell = match arguments.shell {
        SupportedShell::Bash => Shell::Bash,
        SupportedShell::Zsh => Shell::Zsh,
        SupportedShell::Fish => Shell::Fish,
    };
    let mut script = Vec::new();
    // clap does not parse the arguments of `store` and `certs`, so their flags are added here.
    let mut command = Cli::command().mut_subcommand("store", |store| {
        cluster::alone::store::command(store.mut_arg("_flags", |flags| flags.hide(true)))
    });
    command = command.mut_subcommand("certs", certs);
    generate(shell, &mut command, "coracle", &mut script);
    print!("{}", String::from_utf8(script)?);
    Ok(())
}

fn certs(command: clap::Command) -> clap::Command {
    let command = command.mut_arg("_words", |words| words.hide(true));
    certs_tool::overview().into_iter().fold(command, |command, subcommand| {
        let flags = subcommand.flags.iter().map(|flag| {
            let action = match flag.takes_value {
                true => clap::ArgAction::Set,
                false => clap::ArgAction::SetTrue,
            };
            clap::Arg::new(flag.name).long(flag.name).help(flag.help).action(action)
        });
        // Some have their own flag `version`, which would clash with clap's.
        let subcommand = clap::Command::new(subcommand.name)
            .about(subcommand.summary)
            .disable_version_flag(true);
        command.subcommand(subcommand.args(flags))
    })
}
