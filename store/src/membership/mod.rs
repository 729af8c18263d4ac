//! Cluster membership: ids, bootstrap, and changes at run time.
//!
//! [`ids`] computes etcd's ids, [`bootstrap`] creates a cluster on the first start and [`join`] joins one,
//! [`rules`] decides which changes are allowed, and [`change`] executes them on the leader. Members
//! are nodes of Raft's membership, so they are replicated, stored and restored with it.
//!
//! An id alone does not make a member. [`directories`] ties it to one data directory. From the peers' [`report`]s,
//! [`admission`] decides whether a member may take part, and [`leaderless`] whether it has to end; [`standing`] runs them.
//! A member that others have gone on without comes back by [`rejoin`].
//!
//! A member that is added as a voter is a Raft learner until it is in sync, and is then promoted
//! automatically (see [`crate::raft::types::MemberNode::joining`]). Clients see an unstarted voter,
//! as in etcd, and from its start to its promotion a learner.

mod admission;
mod bootstrap;
mod census;
mod change;
mod directories;
mod force;
pub(crate) mod ids;
mod join;
mod leaderless;
#[cfg(test)]
pub(crate) mod lost_disk_test;
mod rejoin;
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
