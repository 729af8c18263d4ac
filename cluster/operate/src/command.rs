//! The commands of this crate, and their view of the binary.

use std::path::Path;
use std::time::Duration;

use crate::{backup, cluster, install, restore, upgrade};

/// Facts and functions that the binary provides.
pub struct Host {
    /// Default name of this host's node.
    pub node_name: String,
    /// Parses the words after `coracle` without running them.
    pub check_arguments: fn(&[String]) -> anyhow::Result<()>,
    /// Spells flags of `coracle up` in one way: one word each, with the full name and with absolute paths.
    pub up_flags: fn(&[String]) -> anyhow::Result<Vec<String>>,
    /// Creates and marks a data directory; refuses one with foreign files.
    pub claim_data_dir: fn(&Path) -> anyhow::Result<()>,
    /// Gives a user other than root access to the files of the containers of a data directory. Must be
    /// called while the process has one thread.
    pub enter_user_namespace: fn(&Path),
}

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Stop a cluster and its pods; its data stays
    ///
    /// Also stops a `coracle up` in another terminal, and the pods that a killed one has left.
    Down(cluster::Down),
    /// List the clusters of this host
    Ls(cluster::Listing),
    /// Delete a cluster: its pods, its data and its context
    Rm(cluster::Removal),
    /// Back up a cluster: to one file, or incrementally to a directory or an S3 bucket
    ///
    /// The cluster may run. A backup has its objects, certificates, keys and configuration, unencrypted.
    Backup(Box<backup::Arguments>),
    /// Restore a backup into a data directory, on the same host or a new one
    Restore(Box<restore::Arguments>),
    /// Create, list, change, stop, start and delete clusters by name, in the background
    Cluster(cluster::Arguments),
    /// Run a server, an agent or scheduled backups as a systemd service
    Install(install::Install),
    /// Stop and remove the services of `install`; data stays
    Uninstall(install::Uninstall),
    /// Move a running cluster to this binary, one host after the other, or back
    Upgrade(upgrade::Arguments),
}

pub fn run(command: &Command, host: &Host) -> anyhow::Result<()> {
    match command {
        Command::Down(arguments) => arguments.run(),
        Command::Ls(arguments) => arguments.run(),
        Command::Rm(arguments) => arguments.run(),
        Command::Backup(arguments) => backup::run(arguments, host),
        Command::Restore(arguments) => restore::run(arguments, host),
        Command::Cluster(arguments) => cluster::run(arguments, host),
        Command::Install(arguments) => arguments.run(host),
        Command::Uninstall(arguments) => arguments.run(),
        Command::Upgrade(arguments) => upgrade::run(arguments, host),
    }
}

/// Parses a duration in Go's syntax.
pub fn duration(text: &str) -> Result<Duration, &'static str> {
    let parsed = base::duration::parse(text).ok().filter(|duration| duration.as_secs() > 0);
    parsed.ok_or("a duration of a second or more is expected, such as 90s or 24h")
}
