//! Cluster membership: ids, bootstrap, and changes at run time.
//!
//! [`ids`] computes etcd's ids, [`bootstrap`] creates or joins a cluster on the first start,
//! [`rules`] decides which changes are allowed, and [`change`] executes them on the leader. Members
//! are nodes of Raft's membership, so they are replicated, stored and restored with it.
//!
//! A member that is added as a voter is a Raft learner until it is in sync, and is then promoted
//! automatically (see [`crate::raft::types::MemberNode::joining`]). Clients see an unstarted voter,
//! as in etcd, where it would count for the quorum immediately.

mod bootstrap;
mod census;
mod change;
mod force;
pub(crate) mod ids;
mod requests;
mod rules;

pub use census::Census;
pub use ids::{cluster_id, member_id};
pub use store_contract::membership::Refusal;

pub(crate) use bootstrap::{Plan, bootstrap_members_again, plan};
pub(crate) use force::keep_only;
pub(crate) use rules::is_learner;
