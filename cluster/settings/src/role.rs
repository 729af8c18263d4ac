//! The roles of a process, and the flags with which each is started.

use std::marker::PhantomData;
use std::path::Path;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use local::exit::Usage;
use serde::{Deserialize, Serialize};

#[cfg(feature = "node")]
use crate::agent::AgentSettings;
#[cfg(feature = "node")]
use crate::cluster::Settings;
use crate::cluster_file::{self, Resolved, Sources};
#[cfg(feature = "node")]
use crate::cluster_file::{KubeletSources, k3s};
use crate::logging::LogOptions;
#[cfg(feature = "node")]
use crate::server::ServerSettings;
use crate::switches::SWITCHED_OFF;
use crate::test_cluster::TestSettings;
use crate::values::{Values, partial};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, clap::ValueEnum)]
#[serde(rename_all = "camelCase")]
pub enum Role {
    #[default]
    Up,
    Server,
    Agent,
    /// `run` and `test-cluster`.
    #[value(name = "run")]
    Test,
}

impl Role {
    /// The roles that own a data directory.
    pub const WITH_DIRECTORY: [Self; 3] = [Self::Server, Self::Agent, Self::Up];

    pub fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Server => "server",
            Self::Agent => "agent",
            Self::Test => "run",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::WITH_DIRECTORY.into_iter().find(|role| role.name() == name)
    }

    pub(crate) fn augment(self, command: Command) -> Command {
        match self {
            Self::Test => TestSettings::augment_args(Sources::augment_args(command)),
            #[cfg(not(feature = "node"))]
            Self::Up | Self::Server | Self::Agent => command,
            #[cfg(feature = "node")]
            Self::Up => Settings::augment_args(Sources::augment_args(command)),
            #[cfg(feature = "node")]
            Self::Server => {
                k3s::augment(ServerSettings::augment_args(Sources::augment_args(command)))
            }
            #[cfg(feature = "node")]
            Self::Agent => {
                k3s::augment(AgentSettings::augment_args(KubeletSources::augment_args(command)))
            }
        }
    }

    /// All its settings, and the flags that name their sources.
    pub fn command(self) -> Command {
        let command = Command::new(self.name()).bin_name(format!("coracle {}", self.name()));
        self.augment(LogOptions::augment_args(command.no_binary_name(true)))
    }
}

/// The struct with all settings of a role.
pub trait OfRole: Args {
    const ROLE: Role;
}

/// The part of `T` that a command line gives. It has the flags of `T`, and becomes one with its files.
#[derive(Clone, Debug)]
pub struct Given<T>(Values, PhantomData<T>);

impl<T: OfRole> Given<T> {
    /// Reads the files. Warnings go to standard error, because a file may choose the log.
    pub fn resolve(self) -> Result<Resolved, Usage> {
        cluster_file::resolve(T::ROLE, self.0, Path::new(".")).inspect(Resolved::warn)
    }
}

impl<T: OfRole> Args for Given<T> {
    fn augment_args(command: Command) -> Command {
        let flags = command.get_arguments().map(Arg::get_id);
        let others =
            Vec::from_iter(flags.chain(command.get_groups().map(clap::ArgGroup::get_id)).cloned());
        let switched_off =
            Arg::new(SWITCHED_OFF).long(SWITCHED_OFF).action(ArgAction::Append).hide(true);
        partial(T::ROLE.augment(command), &others).arg(switched_off)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<T: OfRole> FromArgMatches for Given<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(Values::of_matches(&T::ROLE.command(), matches, Path::new("."))?, PhantomData))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
