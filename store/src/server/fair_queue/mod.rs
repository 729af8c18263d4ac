//! Fair queueing of writes between clients when the store is busier than its disk.
//!
//! Proposals in flight are limited by count and bytes. Beyond that requests wait, each client in
//! its own queue, and the queues are served round-robin: a client with ten thousand puts delays
//! another client by one request, not by ten thousand. Queues are bounded too; past that a request
//! fails with etcd's `too many requests`. Reads do not queue.
//!
//! [`Schedule`] decides, without time or tasks; [`Gate`] wakes the waiting requests. Rejected:
//! etcd's limit on the gap between committed and applied index, which refuses all clients alike as
//! soon as one is too fast.

mod gate;
mod schedule;

use std::sync::atomic::{AtomicU64, Ordering};

pub(super) use gate::{Gate, Permit};
pub(super) use schedule::Limits;

/// A client of the queue: one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct ClientId(pub u64);

/// Id of the connection that a request arrived on, in the extensions of each of its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionId(u64);

impl ConnectionId {
    /// A new id, unique in this process.
    pub fn next() -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

impl From<ConnectionId> for ClientId {
    fn from(connection: ConnectionId) -> Self {
        Self(connection.0)
    }
}
