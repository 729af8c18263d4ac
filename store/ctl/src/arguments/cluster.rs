//! Arguments of `member`, `endpoint`, `alarm`, `defrag`, `move-leader` and `downgrade`.

use std::path::PathBuf;

use clap::{Arg, Args, Subcommand};

use super::kv::Consistency;
use super::values::member_id;

#[derive(Debug, Subcommand)]
pub enum Member {
    /// Add a member, and print the settings to start it with
    Add {
        #[arg(value_name = "NAME")]
        member_name: String,
        /// Peer URLs of the new member, separated by commas
        #[arg(long, value_name = "URLS")]
        peer_urls: Option<String>,
        /// Add it as a learner, which has no vote until it is promoted
        #[arg(long)]
        learner: bool,
    },
    /// Remove a member
    Remove {
        #[arg(value_parser = member_id)]
        member_id: u64,
    },
    /// Change the peer URLs of a member
    Update {
        #[arg(value_parser = member_id)]
        member_id: u64,
        /// Its peer URLs, separated by commas
        #[arg(long, value_name = "URLS")]
        peer_urls: Option<String>,
    },
    /// List the members
    ///
    /// `simple` prints id, status, name, peer addresses, client addresses, whether a learner.
    List {
        /// `l`: linearizable, confirmed by a quorum; `s`: serializable, from one member
        #[arg(long, value_enum, default_value_t = Consistency::L)]
        consistency: Consistency,
    },
    /// Promote a learner to a voting member
    Promote {
        #[arg(value_parser = member_id)]
        member_id: u64,
    },
}

/// The global flag for a cluster's name, in the commands in which `--cluster` is etcdctl's switch.
fn cluster_name() -> Arg {
    let flag = Arg::new("cluster_name").long("cluster-name").value_name("NAME").global(true);
    flag.help("Name of a cluster of this host, whose endpoint and certificates are used")
}

#[derive(Debug, Args)]
#[command(arg = cluster_name())]
pub struct Endpoint {
    /// Use all endpoints of the cluster's members
    #[arg(long, global = true)]
    pub cluster: bool,
    #[command(subcommand)]
    pub command: EndpointCommand,
}

#[derive(Debug, Subcommand)]
pub enum EndpointCommand {
    /// Check that each endpoint answers a linearizable read and has no alarm
    Health,
    /// Print version, size, leader and indexes of each endpoint
    Status,
    /// Print the hash of each endpoint's history
    Hashkv {
        /// Hash up to this revision, 0 for the latest
        #[arg(long, default_value_t = 0)]
        rev: i64,
    },
}

#[derive(Debug, Subcommand)]
pub enum Alarm {
    /// Clear all alarms
    Disarm,
    /// Print all alarms
    List,
}

#[derive(Debug, Args)]
#[command(arg = cluster_name())]
pub struct Defrag {
    /// Use all endpoints of the cluster's members
    #[arg(long, conflicts_with = "data_dir")]
    pub cluster: bool,
    /// Data directory of a store that does not run
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct MoveLeader {
    /// The new leader
    #[arg(value_parser = member_id)]
    pub member_id: u64,
}

#[derive(Debug, Subcommand)]
pub enum Downgrade {
    /// Check whether the cluster can be downgraded to a version
    Validate { target_version: String },
    /// Start a downgrade to a version
    Enable { target_version: String },
    /// Cancel the downgrade
    Cancel,
}
