//! Fair shares of the processors among flows.
//!
//! Most requests never wait for anything, so they leave their seat before the next one asks for it, and
//! a flood piles up in the runtime's run queue instead, where everyone waits behind it. Here a flow starts
//! only a few requests between two polls of the sockets; its others sleep.

use std::num::NonZero;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Flows whose hashes meet share their turns.
const BUCKETS: usize = 256;

/// Requests in one turn of a flow that is alone, so that its writes share an fsync.
const BATCH: u32 = 16;

/// Time without a request of another flow after which a flow is alone.
const ALONE_AFTER_MS: u64 = 100;

pub struct Turns {
    buckets: Vec<Semaphore>,
    last_flow: AtomicU64,
    /// Milliseconds from `started`.
    contended_until: AtomicU64,
    started: Instant,
}

impl Default for Turns {
    /// A flow may keep all processors but one busy.
    fn default() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self::new(processors.max(2) - 1)
    }
}

impl Turns {
    fn new(per_flow: usize) -> Self {
        Self {
            buckets: (0..BUCKETS).map(|_| Semaphore::new(per_flow * BATCH as usize)).collect(),
            last_flow: AtomicU64::default(),
            contended_until: AtomicU64::default(),
            started: Instant::now(),
        }
    }

    /// Notes a request of `flow`, and tells if no other has sent one lately.
    fn is_alone(&self, flow: u64) -> bool {
        let now = self.started.elapsed().as_millis() as u64;
        if self.last_flow.swap(flow, Relaxed) != flow {
            self.contended_until.store(now + ALONE_AFTER_MS, Relaxed);
        }
        now >= self.contended_until.load(Relaxed)
    }

    /// Returns when a request of `flow` may start. A slow request holds nothing, so it delays no other.
    pub async fn take(&self, flow: u64) {
        let permits = if self.is_alone(flow) { 1 } else { BATCH };
        let _turn = self.buckets[flow as usize % BUCKETS].acquire_many(permits).await;
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::task::JoinSet;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_flow_is_alone_until_another_comes() {
        let turns = Turns::new(1);
        turns.take(1).await;
        tokio::time::advance(std::time::Duration::from_millis(ALONE_AFTER_MS)).await;
        assert_eq!([1, 2, 1, 1].map(|flow| turns.is_alone(flow)), [true, false, false, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_overtakes_the_flood_of_another_flow() {
        let (turns, mut requests) = (Arc::new(Turns::new(1)), JoinSet::new());
        for flow in [1; 200].into_iter().chain([2]) {
            let turns = turns.clone();
            requests.spawn(async move {
                turns.take(flow).await;
                flow
            });
        }
        let order = requests.join_all().await;
        let place = order.iter().position(|flow| *flow == 2).expect("it was served");
        assert!(place < 10, "{place} requests of the flood came first");
    }
}
