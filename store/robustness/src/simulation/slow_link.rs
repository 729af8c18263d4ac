//! Links of limited bandwidth, and writes that fill them.
//!
//! Entries and snapshots queue on the link to a member. Other messages wait only for those of their
//! own stream, as if connections shared the link fairly.

use futures::future::{BoxFuture, join_all};
use tokio_util::sync::CancellationToken;

use super::network::{Executor, Job, MILLI, Nanos, SimulatedNetwork};
use crate::traffic::{ballast, perform};

/// Size of an entry of ballast: half a segment of the log.
pub const BALLAST_BYTES: usize = 8 << 10;

#[derive(Debug)]
pub struct SlowLink {
    bytes_per_second: u64,
    /// The link is fast again from then on.
    until: Nanos,
    /// When all that is queued has passed.
    free_at: Nanos,
    sent: u64,
}

impl SlowLink {
    pub fn new(bytes_per_second: u64, until: Nanos) -> Self {
        Self { bytes_per_second, until, free_at: 0, sent: 0 }
    }

    /// Queues a message, and returns the time until it has passed.
    pub fn enqueue(&mut self, now: Nanos, bytes: u64) -> Nanos {
        if bytes == 0 {
            return 0;
        }
        self.sent += bytes;
        self.free_at = self.free_at.max(now) + bytes * 1000 * MILLI / self.bytes_per_second;
        self.free_at.min(self.until).saturating_sub(now)
    }

    pub fn sent(&self) -> u64 {
        self.sent
    }
}

/// Proposes entries of ballast at the member at `url`, all at once. The token is cancelled when each has
/// succeeded or failed.
pub fn propose_ballast(network: &SimulatedNetwork, url: &str, entries: usize) -> CancellationToken {
    let ended = CancellationToken::new();
    let guard = ended.clone().drop_guard();
    let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let _guard = guard;
            let mut writes = Vec::new();
            for _ in 0..entries {
                writes.push(perform(&*here.store, ballast(BALLAST_BYTES)));
            }
            join_all(writes).await;
        })
    });
    drop(network.run_at(url, job));
    ended
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_queue_until_the_link_is_fast_again() {
        let mut link = SlowLink::new(1000, 900 * MILLI);
        // Milliseconds, bytes, and the wait.
        for (now, bytes, wait) in
            [(0, 100, 100), (50, 100, 150), (60, 0, 0), (800, 500, 100), (950, 9, 0)]
        {
            assert_eq!(link.enqueue(now * MILLI, bytes), wait * MILLI, "at {now} ms");
        }
    }
}
