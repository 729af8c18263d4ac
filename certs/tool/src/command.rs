//! The description of a command: name, help, flags and function.

use crate::failure::Usage;
use crate::flag::{Flag, Flags, Order};
use crate::{Host, Program};

/// Groups of commands in `--help`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Group {
    Make,
    Sign,
    Inspect,
    Revoke,
    Serve,
    Cluster,
}

impl Group {
    pub const ALL: [Self; 6] =
        [Self::Make, Self::Sign, Self::Inspect, Self::Revoke, Self::Serve, Self::Cluster];

    /// The commands for a cluster are kubeadm's, the others CFSSL's.
    pub fn order(self) -> Order {
        if self == Self::Cluster { Order::Anywhere } else { Order::FlagsFirst }
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Make => "Create keys, requests and CAs",
            Self::Sign => "Sign",
            Self::Inspect => "Inspect",
            Self::Revoke => "Revoke",
            Self::Serve => "Serve",
            Self::Cluster => "Manage the PKI of a cluster",
        }
    }
}

pub(crate) struct Command {
    pub name: &'static str,
    pub group: Group,
    /// One line, without a full stop.
    pub summary: &'static str,
    /// Synopses without the command's name, one per line.
    pub usage: &'static [&'static str],
    /// The rest of the help: arguments, notes and at least one example.
    pub help: &'static str,
    /// Supported flags besides `-loglevel`.
    pub flags: &'static [Flag],
    pub run: fn(&Call<'_>) -> anyhow::Result<()>,
}

impl Command {
    /// The words that run it in `program`.
    pub fn called(&self, program: Program) -> String {
        match program.only_command() {
            Some(_) => program.name().to_owned(),
            None => format!("{} {}", program.name(), self.name),
        }
    }
}

/// One invocation of a command.
pub(crate) struct Call<'a> {
    pub program: Program,
    pub command: &'static Command,
    pub flags: Flags,
    pub arguments: Vec<String>,
    pub host: &'a Host,
}

impl Call<'_> {
    /// Fails if there are arguments, for commands that take only flags.
    pub fn no_arguments(&self) -> anyhow::Result<()> {
        match self.arguments.first() {
            None => Ok(()),
            Some(argument) => Err(Usage::error(format!(
                "{} takes no arguments, but got {argument:?}: see --help",
                self.command.name
            ))),
        }
    }
}
