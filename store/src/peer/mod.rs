//! The peer protocol: communication between the members of a cluster.
//!
//! ```text
//!  raft, proposals, reads ──► Links ──► dyn Peer ──(gRPC over mTLS | memory)──► PeerHandler ──► raft
//! ```
//!
//! [`Links`] holds the connections and sends this member's [`CallerIdentity`] along. A [`Peer`] is
//! one member reached over some [`Network`]: [`grpc`] over sockets, `memory` in tests.
//! [`PeerHandler`] is the receiving end: it checks the caller, then answers.
//!
//! There are three kinds of calls: a stream of appends that is pipelined, a snapshot in pieces, and
//! questions. Rejected: one RPC method per question, which repeats each of them in the client, the
//! service, and every transport that a test brings.

mod appends;
#[cfg(test)]
mod callers_test;
#[cfg(test)]
mod chaos_test;
#[cfg(test)]
pub(crate) mod cluster_test;
mod confirm;
#[cfg(test)]
mod conformance_test;
mod contact;
mod contradiction;
#[cfg(test)]
mod contradiction_test;
#[cfg(test)]
mod fast_failover_test;
mod forward;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzz_targets;
mod grpc;
mod handler;
mod identity;
mod install;
mod links;
#[cfg(test)]
mod members_test;
#[cfg(test)]
pub(crate) mod memory;
mod network;
mod pieces;
mod round_trips;
#[cfg(test)]
mod rounds_test;
mod service;
#[cfg(test)]
mod slow_link_test;
#[cfg(test)]
pub(crate) mod testing;
mod traffic;
mod versions;
pub(crate) mod wire;

pub(crate) use confirm::{Confirmer, Mandate};
pub(crate) use forward::{Forwarder, Outcome};
pub(crate) use grpc::Sockets;
#[cfg(feature = "simulation")]
pub use handler::PeerHandler;
pub use identity::CallerIdentity;
pub(crate) use identity::REMOVED;
pub(crate) use links::{Link, Links};
#[cfg(feature = "simulation")]
pub use network::Peer;
pub use network::{Network, Responses};
pub(crate) use pieces::send as send_snapshot;
pub(crate) use service::router;
pub(crate) use traffic::Traffic;
pub(crate) use versions::STORAGE as STORAGE_VERSION;
