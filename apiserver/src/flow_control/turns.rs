//! Fair shares of the processors among flows.
//!
//! Most requests never wait for anything, so they leave their seat before the next one asks for it, and
//! a flood piles up in the runtime's run queue instead, where everyone waits behind it. Here a flow starts
//! only a few requests between two polls of the sockets; its others sleep.

use std::num::NonZero;

use tokio::sync::Semaphore;

/// Flows whose hashes meet share their turns.
const BUCKETS: usize = 256;

pub struct Turns(Vec<Semaphore>);

impl Default for Turns {
    /// A flow may keep all processors but one busy.
    fn default() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self::new(processors.max(2) - 1)
    }
}

impl Turns {
    fn new(per_flow: usize) -> Self {
        Self((0..BUCKETS).map(|_| Semaphore::new(per_flow)).collect())
    }

    /// Returns when a request of `flow` may start. A slow request holds nothing, so it delays no other.
    pub async fn take(&self, flow: u64) {
        let _turn = self.0[flow as usize % BUCKETS].acquire().await;
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::task::JoinSet;

    use super::*;

    #[tokio::test]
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
