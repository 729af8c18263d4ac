//! Cluster membership: ids, bootstrap, and changes at run time.
//!
//! [`ids`] computes etcd's ids, [`bootstrap`] creates a cluster on the first start and [`join`] joins one,
//! [`rules`] decides which changes are allowed, and [`change`] executes them on the leader. Members
//! are nodes of Raft's membership, so they are replicated, stored and restored with it.
//!
//! An id alone does not make a member. [`directories`] ties it to one data directory, and [`admission`]
//! decides from the peers' [`report`]s whether a member may take part; [`standing`] runs both.
//!
//! A member that is added as a voter is a Raft learner until it is in sync, and is then promoted
//! automatically (see [`crate::raft::types::MemberNode::joining`]). Clients see an unstarted voter,
//! as in etcd, where it would count for the quorum immediately.

mod admission;
mod bootstrap;
mod census;
mod change;
mod directories;
mod force;
pub(crate) mod ids;
mod join;
#[cfg(test)]
mod lost_disk_test;
mod report;
mod requests;
mod rules;
mod standing;

pub use census::Census;
pub use ids::{cluster_id, member_id};
pub use store_contract::membership::Refusal;

pub(crate) use bootstrap::{Plan, bootstrap_members_again, plan, refuse_etcd};
pub(crate) use directories::Directories;
pub(crate) use force::keep_only;
pub(crate) use rules::is_learner;
pub(crate) use standing::Admission;
