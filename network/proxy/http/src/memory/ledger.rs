//! The sum of all holders, its limit, and the queue of those that wait for room.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use http_server::budget::{Purpose, Room, tenant_share};
use tokio::sync::Notify;

use super::entrance::Shares;
use super::holder::Holder;
use super::policy::Levels;
use super::socket::Gauge;
use super::sweep;
use crate::workers::Workers;

/// Concurrent requests on an HTTP/2 connection. A gRPC client with more streams waits, and opens no second one.
pub const MAX_STREAMS: u32 = http_server::Limits::DEFAULT.max_streams;
/// Unread bytes of one body on HTTP/2, and so the most that it moves in a round trip. nginx has 64 KiB.
pub(crate) const STREAM_WINDOW: u32 = 256 << 10;
/// Room for all streams, so that an upload which its endpoint does not read holds up no other.
pub const CONNECTION_WINDOW: u32 = MAX_STREAMS * STREAM_WINDOW;

/// The limit is one part in so many of the process's memory, which the node's other processes may share.
const MEMORY_DIVISOR: u64 = 3;
const MIN_LIMIT: u64 = 16 << 20;
/// The limit if the size of the memory is unknown, or beyond the address space.
const FALLBACK_LIMIT: usize = 1 << 30;

/// The figures for metrics.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    pub used_bytes: u64,
    pub limit_bytes: u64,
    /// Connections and streams that were ended because their client read nothing.
    pub stalled: u64,
    /// Connections and streams that were ended to make room.
    pub displaced: u64,
}

#[derive(Default)]
pub struct Ledger {
    /// False if the limit follows the process's cgroup.
    is_fixed: bool,
    limit: AtomicUsize,
    descriptors: usize,
    /// The result of the last sweep, with the reserves of those that came since and without those that left.
    used: AtomicUsize,
    /// Bytes of large reads since the last sweep, by which queues may have grown.
    pub(super) traffic: AtomicUsize,
    next_id: AtomicU64,
    entries: Mutex<Entries>,
    /// Held by the first of those that wait for room. The lock is fair.
    queue: tokio::sync::Mutex<()>,
    /// Held by the only request that has a place in `queue`.
    request_queue: tokio::sync::Mutex<()>,
    pub(super) sweep_wanted: Notify,
    pub(super) swept: Notify,
    pub(super) stalled: AtomicU64,
    pub(super) displaced: AtomicU64,
    /// Without them, connections run beside their listener.
    pub(super) workers: Option<Workers>,
}

/// Each entry removes itself when it is dropped, so none may be dropped under the lock.
#[derive(Default)]
pub(super) struct Entries {
    /// By ID, so a connection precedes its streams.
    pub holders: BTreeMap<u64, Weak<Holder>>,
    pub gauges: BTreeMap<u64, Weak<Gauge>>,
    pub shares: Shares,
    pub has_sweeper: bool,
}

impl Ledger {
    /// A ledger whose limit follows the memory that the process may use.
    pub fn for_process() -> Arc<Self> {
        Arc::new(Self::new(process_limit()))
    }

    /// The same, for connections that run on threads of their own.
    pub fn with_workers() -> Arc<Self> {
        Arc::new(Self { workers: Some(Workers::for_process()), ..Self::new(process_limit()) })
    }

    pub fn with_limit(bytes: usize) -> Arc<Self> {
        Arc::new(Self { is_fixed: true, ..Self::new(bytes) })
    }

    fn new(limit: usize) -> Self {
        // Only the ledger ends established connections for newcomers, so it has to be full before the budget refuses a
        // tenant. The second cut leaves room for listening sockets, which the ledger does not see.
        let descriptors =
            tenant_share(tenant_share(Room::most_descriptors(Purpose::Services))).max(1);
        Self { limit: limit.into(), descriptors, ..Self::default() }
    }

    pub fn usage(&self) -> Usage {
        Usage {
            used_bytes: self.used() as u64,
            limit_bytes: self.levels().limit as u64,
            stalled: self.stalled.load(Relaxed),
            displaced: self.displaced.load(Relaxed),
        }
    }

    /// True if buffers should stay small, at some cost in speed.
    pub(crate) fn is_tight(&self) -> bool {
        self.used() > self.levels().thrift()
    }

    pub(super) fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    pub(super) fn levels(&self) -> Levels {
        Levels { limit: self.limit.load(Relaxed) }
    }

    pub(super) fn refresh_limit(&self) {
        if !self.is_fixed {
            self.limit.store(process_limit(), Relaxed);
        }
    }

    /// The least that a socket counts. With it, a lack of file descriptors looks like a lack of memory, and has
    /// the same remedy.
    pub(super) fn descriptor_cost(&self) -> usize {
        self.levels().admission() / self.descriptors
    }

    pub(super) fn next_id(&self) -> u64 {
        self.next_id.fetch_add(1, Relaxed)
    }

    pub(super) fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn register(self: &Arc<Self>, holder: &Arc<Holder>) {
        let mut entries = self.entries();
        entries.holders.insert(holder.id, Arc::downgrade(holder));
        let has_sweeper = std::mem::replace(&mut entries.has_sweeper, true);
        drop(entries);
        if !has_sweeper {
            base::task::spawn(sweep::run(self.clone()));
        }
    }

    /// Changes one part of the sum, which is remembered in `counted`.
    pub(super) fn recount(&self, counted: &mut usize, bytes: usize) {
        // The addition wraps, and so subtracts if the part has shrunk.
        self.used.fetch_add(bytes.wrapping_sub(*counted), Relaxed);
        *counted = bytes;
    }

    pub(super) fn note_traffic(&self, bytes: usize) {
        let levels = self.levels();
        // A sweep visits every connection, so a download asks for few of them while there is much room.
        let headroom = levels.eviction().saturating_sub(self.used());
        if self.traffic.fetch_add(bytes, Relaxed) > (headroom / 4).max(levels.limit / 32) {
            self.sweep_wanted.notify_one();
        }
    }

    pub(super) fn has_queue(&self) -> bool {
        self.queue.try_lock().is_err() || self.request_queue.try_lock().is_err()
    }

    pub(super) fn has_room(&self) -> bool {
        self.used() < self.levels().admission()
    }

    /// Waits for room for a request on an open connection.
    ///
    /// All such requests share one place in the queue, because a listener has only one for its whole backlog. With a
    /// place for each request, a listener would accept one connection in each round of hundreds.
    pub(super) async fn room_for_request(&self) {
        let _first = self.request_queue.lock().await;
        self.room().await;
    }

    /// Waits for room, in the order of arrival.
    pub(super) async fn room(&self) {
        let _first = self.queue.lock().await;
        loop {
            let swept = self.swept.notified();
            if self.has_room() {
                return;
            }
            self.sweep_wanted.notify_one();
            swept.await;
        }
    }
}

fn process_limit() -> usize {
    base::memory::limit_bytes().map_or(FALLBACK_LIMIT, |memory| {
        usize::try_from((memory / MEMORY_DIVISOR).max(MIN_LIMIT)).unwrap_or(FALLBACK_LIMIT)
    })
}

impl fmt::Debug for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.usage(), f)
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;

    use super::*;

    #[tokio::test]
    async fn a_listener_takes_turns_with_all_waiting_requests() {
        let limit = 1 << 20;
        let ledger = Ledger::with_limit(limit);
        let mut counted = 0;
        ledger.recount(&mut counted, limit);
        let mut requests: Vec<_> = (0..10).map(|_| Box::pin(ledger.room_for_request())).collect();
        for request in &mut requests {
            assert!(poll!(request).is_pending());
        }
        let mut connection = Box::pin(ledger.room());
        assert!(poll!(&mut connection).is_pending());

        ledger.recount(&mut counted, 0);
        ledger.swept.notify_waiters();
        assert!(poll!(&mut requests[0]).is_ready());
        assert!(poll!(&mut requests[1]).is_pending());
        assert!(poll!(&mut connection).is_ready());
        for request in &mut requests[1..] {
            assert!(ledger.has_queue(), "a later request must not pass those that wait");
            assert!(poll!(request).is_ready());
        }
        assert!(!ledger.has_queue());
    }
}
