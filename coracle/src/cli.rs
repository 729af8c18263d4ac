//! The command line of `coracle`.

use std::ffi::OsString;

use clap::{CommandFactory, Parser, Subcommand};
use settings::logging::LogOptions;

use crate::{completion, node, test_commands, version};

/// A whole Kubernetes cluster in one binary.
///
/// `coracle COMMAND --help` describes a command, with examples.
#[derive(Debug, Parser)]
#[command(name = "coracle", version, propagate_version = true, arg_required_else_help = true)]
#[command(after_help = node::CLOSING)]
pub struct Cli {
    #[command(flatten)]
    pub log: LogOptions,
    #[command(subcommand)]
    pub command: Command,
}

impl Cli {
    /// Help and errors always come from the whole description.
    pub fn read(arguments: &[OsString]) -> Result<Self, clap::Error> {
        node::read_small(arguments).map_or_else(|| settings::switches::parse(arguments), Ok)
    }
}

/// The whole command line for help and completion, built. clap does not parse the arguments of `store` and
/// `certs`, so their flags are added here.
pub fn description() -> clap::Command {
    let store = |store: clap::Command| {
        alone::store::command(store.mut_arg("_flags", |flags| flags.hide(true)))
    };
    let program = Cli::command().bin_name("coracle");
    let mut program = program.mut_subcommand("store", store).mut_subcommand("certs", certs);
    program.build();
    program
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

#[derive(Debug, Subcommand)]
pub enum Command {
    #[command(flatten)]
    Node(Box<node::Command>),
    #[command(flatten)]
    Testing(test_commands::Command),
    /// Run one member of the store alone, with etcd's flags
    ///
    /// Also under the name `etcd`, by a link to this binary. `coracle store --help` lists every flag.
    #[command(disable_help_flag = true)]
    Store(StoreArguments),
    /// Read, write and back up the store, as etcdctl and etcdutl do
    ///
    /// Without `--endpoints` the running cluster of this host is used, with its certificates: the
    /// one that flags or variables name, that of kubectl's current context, or that of `coracle up`.
    Ctl(Box<ctl::Arguments>),
    /// Keep what is whole of a damaged store that does not start
    ///
    /// It shows which writes are lost, and asks before it gives them up. The damaged files are kept. `--data-dir`
    /// takes the directory of a cluster, or that of `coracle store`.
    Salvage(Box<alone::store::salvage::Arguments>),
    /// Serve the Kubernetes API alone, on an external etcd
    ///
    /// Also under the name `kube-apiserver`, with that program's flags. An unsupported upstream flag is
    /// rejected with the reason.
    Apiserver(Box<settings::api::alone::Options>),
    /// Run the controllers alone
    ///
    /// Also under the name `kube-controller-manager`. Replicas elect a leader, with upstream's too.
    ControllerManager(Box<alone::component::ControllerOptions>),
    /// Run the scheduler alone
    ///
    /// Also under the name `kube-scheduler`. Replicas elect a leader, with upstream's too.
    Scheduler(Box<alone::component::SchedulerOptions>),
    /// Show why each node rejects or how it scores a pod, or which route takes a URL
    Explain(Box<alone::explain::Arguments>),
    /// Open a live page with problems, applications, changes, nodes and the store
    ///
    /// Needs only a kubeconfig, and has only its rights. The page is served on 127.0.0.1 until Ctrl-C.
    Dashboard(Box<dashboard::Arguments>),
    /// Show who changed what, and when
    ///
    /// Needs only a kubeconfig. Also a plug-in of kubectl, by a link to this binary with the name `kubectl-history`.
    History(Box<history::HistoryArguments>),
    /// Take back a change or a deletion, with all that went with it
    ///
    /// It shows its plan first. Objects return with their UIDs, and local volumes with their data. Also a plug-in of
    /// kubectl, by a link to this binary with the name `kubectl-undo`.
    Undo(Box<history::UndoArguments>),
    /// Create, sign, inspect, revoke and serve certificates, as CFSSL does
    ///
    /// Also under the names `cfssl` and `cfssljson`, by a link to this binary. `coracle certs --help`
    /// lists the commands, `coracle certs COMMAND --help` describes one.
    #[command(disable_help_flag = true)]
    Certs(CertsArguments),
    /// Print a completion script for a shell
    ///
    /// For bash: `source <(coracle completion bash)`.
    Completion(completion::Arguments),
    /// Print the version of this binary and of the APIs that it serves
    Version(version::Arguments),
}

/// Placeholder: [`alone::store`] parses the arguments of `store`, in the syntax of etcd's flags.
#[derive(Debug, clap::Args)]
pub struct StoreArguments {
    #[arg(value_name = "FLAGS", trailing_var_arg = true, allow_hyphen_values = true)]
    _flags: Vec<std::ffi::OsString>,
}

/// Placeholder: the crate `certs-tool` parses the arguments of `certs`, in the syntax of CFSSL's flags.
#[derive(Debug, clap::Args)]
pub struct CertsArguments {
    #[arg(value_name = "COMMAND", trailing_var_arg = true, allow_hyphen_values = true)]
    _words: Vec<std::ffi::OsString>,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::Cli;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn a_switch_that_is_false_neither_conflicts_nor_meets_a_requirement() {
        for (line, is_accepted) in [
            ("up -d --memory=false", true),
            ("up -d --memory=true", false),
            ("up --memory=perhaps", false),
            ("up --detach=false --no-merge-kubeconfig", false),
            ("server --ingress=false --no-proxy=true", true),
            ("down --all=false", true),
        ] {
            let words: Vec<_> = ["coracle"]
                .into_iter()
                .chain(line.split(' '))
                .map(std::ffi::OsString::from)
                .collect();
            assert_eq!(Cli::read(&words).is_ok(), is_accepted, "{line}");
        }
    }
}
