//! Counters since the start of this member, for `/metrics`.
//!
//! Each count is one atomic addition: no locks, no disk.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::mvcc::Changes;
use crate::types::EventType;

/// The counters. Those of applied changes are equal on all members; the others are this member's
/// own.
#[derive(Debug, Default)]
pub struct Meters {
    pub puts: AtomicU64,
    /// Bytes of the keys and values that were put.
    pub put_bytes: AtomicU64,
    pub deletes: AtomicU64,
    /// Revisions made: transactions that changed something.
    pub txns: AtomicU64,
    /// Range requests of this member's clients.
    pub ranges: AtomicU64,
    pub leases_granted: AtomicU64,
    pub leases_revoked: AtomicU64,
    /// Leases that ran out while this member led.
    pub leases_expired: AtomicU64,
    /// Lease renewals of this member's clients.
    pub leases_renewed: AtomicU64,
    /// Observed changes of the leader.
    pub leader_changes: AtomicU64,
    /// Rounds of linearizable reads that got no read index in the time of one attempt.
    pub slow_read_indexes: AtomicU64,
    /// Events handed to watchers.
    pub events: AtomicU64,
    /// Watch streams of clients that are open.
    pub watch_streams: AtomicU64,
}

/// Increments a counter.
pub fn count(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}

impl Meters {
    /// Counts an applied revision.
    pub fn changed(&self, changes: &Changes) {
        let (mut puts, mut bytes, mut deletes) = (0, 0, 0);
        for event in changes.events.iter() {
            match event.event_type {
                EventType::Put => {
                    puts += 1;
                    bytes += event.kv.key.len() + event.kv.value.len();
                }
                EventType::Delete => deletes += 1,
            }
        }
        self.puts.fetch_add(puts, Ordering::Relaxed);
        self.put_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.deletes.fetch_add(deletes, Ordering::Relaxed);
        count(&self.txns);
    }
}
