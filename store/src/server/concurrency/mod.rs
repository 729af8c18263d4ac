//! Locks and elections served by the member (`v3lockpb.Lock`, `v3electionpb.Election`), for clients
//! without etcd's concurrency library.
//!
//! A contender puts `name/` followed by its lease id in hexadecimal, attached to that lease. The
//! oldest key owns the name; each contender waits for the one before it to be deleted. The keys are
//! those of etcd's library, so both kinds of clients can contend for one name.
//!
//! As in etcd, errors of the store are returned with code `Unknown` and the store's text: there
//! they pass through an internal client, which loses the code.

mod election;
mod lock;
mod queue;
#[cfg(test)]
mod waiting_test;

pub(super) use election::ElectionService;
pub(super) use lock::LockService;
