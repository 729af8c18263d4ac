//! Fair shares of the processors among flows.
//!
//! Seats do not stop a flood: most requests leave theirs before the next one asks for it, and the flood
//! piles up in the runtime's run queue and in the store, where everyone waits behind it. Here a flow has
//! only a few requests in progress; its others sleep.

use std::collections::VecDeque;
use std::num::NonZero;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::{Mutex, oneshot};
use tokio::time::Instant;

/// Flows whose hashes meet share their turns.
const BUCKETS: usize = 256;

/// Factor by which a flow that is alone has more turns, so that its writes share an fsync.
const BATCH: usize = 32;

/// Longest time that a request holds its turn. A slower one waits for a webhook, a disk or its client,
/// and takes no processor.
const MAX_TURN: Duration = Duration::from_millis(2);

/// Time without a request of another flow after which a flow is alone.
const ALONE_AFTER_MS: u64 = 100;

/// Dropping it lets the next request of the flow start.
pub struct Turn {
    _running: oneshot::Sender<()>,
}

/// A flow's latest requests: when their turns expire, and their ends.
type Window = VecDeque<(Instant, oneshot::Receiver<()>)>;

pub struct Turns {
    per_flow: usize,
    /// Waiting requests queue for the lock, in order.
    buckets: Vec<Mutex<Window>>,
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
            per_flow,
            buckets: (0..BUCKETS).map(|_| Mutex::default()).collect(),
            last_flow: AtomicU64::default(),
            contended_until: AtomicU64::default(),
            started: Instant::now(),
        }
    }

    /// Notes a request of `flow`.
    fn arrive(&self, flow: u64) {
        if self.last_flow.swap(flow, Relaxed) != flow {
            self.contended_until.store(self.now() + ALONE_AFTER_MS, Relaxed);
        }
    }

    fn now(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    /// Requests that a flow may have in progress.
    fn limit(&self) -> usize {
        let is_alone = self.now() >= self.contended_until.load(Relaxed);
        self.per_flow * if is_alone { BATCH } else { 1 }
    }

    /// Returns when a request of `flow` may start.
    pub async fn take(&self, flow: u64) -> Turn {
        self.arrive(flow);
        let mut window = self.buckets[flow as usize % BUCKETS].lock().await;
        while window.len() >= self.limit()
            && let Some((expiry, ended)) = window.pop_front()
        {
            let _ = tokio::time::timeout_at(expiry, ended).await;
        }
        let (running, ended) = oneshot::channel();
        window.push_back((Instant::now() + MAX_TURN, ended));
        drop(window);
        // A request that never waits would end before the next one is polled, and the window stay empty.
        tokio::task::yield_now().await;
        Turn { _running: running }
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
        tokio::time::advance(Duration::from_millis(ALONE_AFTER_MS)).await;
        let limits = [1, 2, 1, 1].map(|flow| {
            turns.arrive(flow);
            turns.limit()
        });
        assert_eq!(limits, [BATCH, 1, 1, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_for_its_own_flow_and_not_for_long() {
        let (turns, started) = (Turns::new(1), Instant::now());
        drop(turns.take(1).await);
        let _slow = turns.take(1).await;
        turns.take(2).await;
        assert_eq!(started.elapsed(), Duration::ZERO);
        turns.take(1).await;
        assert_eq!(started.elapsed(), MAX_TURN);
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
