//! The cluster under test: real processes, each with its own network namespace and disk.

mod admin;
mod binary;
mod error;
mod member;
mod members;
mod pki;

pub use admin::{Admin, Health};
pub use binary::Binary;
pub use error::ClusterError;
pub use member::{Ended, Member};
pub use members::{Cluster, ClusterSettings};
pub use pki::Pki;

/// Ports of the members, each of which has its own address.
pub const CLIENT_PORT: u16 = 2379;
pub const PEER_PORT: u16 = 2380;

/// `--election-timeout` of all members.
pub const ELECTION_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(1000);
