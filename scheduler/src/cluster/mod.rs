//! The scheduler's in-memory model of the cluster: nodes and the pods on them.

mod budget;
mod images;
mod labels;
mod node;
mod nominations;
mod on_demand;
mod peer_rules;
mod peer_term;
mod pod;
mod ports;
mod requests;
mod resources;
mod spread;
mod state;
mod tally;

pub use budget::Budget;
pub use client::placement::{NodeAffinity, Term};
pub use images::Images;
pub use labels::Labels;
pub use node::{HOSTNAME, NodeId, NodeInfo, ZONE};
pub use nominations::Nominations;
pub use on_demand::{Csi, Devices, Objects, OnDemand, Owners};
pub use peer_rules::PeerRules;
pub use peer_term::PeerTerm;
pub use pod::PodInfo;
pub use ports::HostPort;
pub use resources::Resources;
pub use spread::SpreadRule;
pub use state::{Cluster, Placed, Removed};
pub use tally::Tally;
