//! Errors of store operations, with etcd's texts.
//!
//! Clients match these texts exactly, so they are written once, here. The gRPC services map each
//! error to its status code.

use crate::auth::Refusal;
use crate::membership;
use crate::value::Damaged;

/// A failed store operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted { compact_revision: i64 },
    #[error("etcdserver: mvcc: required revision is a future revision")]
    FutureRevision { current_revision: i64 },
    #[error("etcdserver: key is not provided")]
    EmptyKey,
    #[error("etcdserver: key not found")]
    KeyNotFound,
    #[error("etcdserver: value is provided")]
    ValueProvided,
    #[error("etcdserver: lease is provided")]
    LeaseProvided,
    #[error("etcdserver: duplicate key given in txn request")]
    DuplicateKey,
    #[error("etcdserver: too many operations in txn request")]
    TooManyOps,
    #[error("etcdserver: request is too large")]
    RequestTooLarge,
    /// The queue of writes is full.
    #[error("etcdserver: too many requests")]
    TooManyRequests,
    #[error("etcdserver: requested lease not found")]
    LeaseNotFound,
    #[error("etcdserver: lease already exists")]
    LeaseExists,
    #[error("etcdserver: too large lease TTL")]
    LeaseTtlTooLarge,
    #[error("etcdserver: mvcc: database space exceeded")]
    NoSpace,
    #[error("etcdserver: corrupt cluster")]
    Corrupt,
    /// A write whose response has the value may have been applied.
    #[error(transparent)]
    Damaged(#[from] Damaged),
    /// An error of authentication or authorization.
    #[error(transparent)]
    Auth(#[from] Refusal),
    #[error("etcdserver: no leader")]
    NoLeader,
    #[error("etcdserver: leader changed")]
    LeaderChanged,
    #[error("etcdserver: request timed out")]
    TimedOut,
    /// Timed out while the leader changed.
    #[error("etcdserver: request timed out, possibly due to previous leader failure")]
    TimedOutLeaderFailed,
    /// An error of a membership change.
    #[error(transparent)]
    Membership(#[from] membership::Refusal),
    #[error("etcdserver: server stopped")]
    Stopped,
    /// The member's disk or Raft core failed; it accepts no more requests.
    #[error("store failed: {reason}")]
    Fatal { reason: String },
    /// Any other error of a remote endpoint.
    #[error("{message}")]
    Remote { code: i32, message: String },
}
