//! Work queue handle, shared by watch handlers and workers.

use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base::clock::Clock;
use tokio::sync::Notify;

use super::meter::Meter;
use super::state::{Next, State};
use crate::backoff::Bounds;

/// Delays after consecutive failures, as in client-go.
const RATE_LIMIT: Bounds =
    Bounds { base: Duration::from_millis(5), max: Duration::from_secs(1000) };

/// A queue of keys to reconcile. Clones share it.
///
/// Delayed keys need no task: a worker that waits in [`WorkQueue::get`] wakes when one is due.
pub struct WorkQueue<K>(Arc<Shared<K>>);

struct Shared<K> {
    state: Mutex<State<K>>,
    /// Wakes one worker per change; a worker that takes a key wakes the next one.
    changed: Notify,
    clock: Clock,
}

impl<K> Clone for WorkQueue<K> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K: Hash + Eq + Clone> Default for WorkQueue<K> {
    fn default() -> Self {
        Self::new(RATE_LIMIT)
    }
}

impl<K: Hash + Eq + Clone> WorkQueue<K> {
    pub fn new(limit: Bounds) -> Self {
        Self::with(limit, Clock::default())
    }

    /// The default queue, with delays that pass on `clock`.
    pub fn on(clock: &Clock) -> Self {
        Self::with(RATE_LIMIT, clock.clone())
    }

    fn with(limit: Bounds, clock: Clock) -> Self {
        let state = Mutex::new(State::new(limit, clock.deadline()));
        Self(Arc::new(Shared { state, changed: Notify::new(), clock }))
    }

    /// Counts the keys in `meter` from now on, those that wait already included. The first meter stays.
    pub fn report_to(&self, meter: Arc<Meter>) {
        self.state().report_to(meter);
    }

    /// Queues the key, unless it is queued already. A key that is being handled is queued again
    /// after [`WorkQueue::done`]. After `shutdown` keys are dropped.
    pub fn add(&self, key: K) {
        self.state().add(key, self.0.clock.instant());
        self.0.changed.notify_one();
    }

    /// Queues the key after `delay`. If a key has several due times, the earliest counts; `add`
    /// does not cancel it.
    pub fn add_after(&self, key: K, delay: Duration) {
        if delay.is_zero() {
            return self.add(key);
        }
        self.state().add_at(key, self.0.clock.instant() + delay);
        self.0.changed.notify_one();
    }

    /// Queues the key after a delay that doubles with each call until [`WorkQueue::forget`].
    pub fn add_rate_limited(&self, key: K) {
        let delay = self.state().failures.next_delay(&key);
        self.add_after(key, delay);
    }

    /// Resets the key's count of consecutive failures.
    pub fn forget(&self, key: &K) {
        self.state().failures.forget(key);
    }

    /// Calls of `add_rate_limited` since the last `forget`.
    pub fn failures(&self, key: &K) -> u32 {
        self.state().failures.count(key)
    }

    /// Waits for the next key; `None` after shutdown once the queue is drained. Each key must be
    /// returned with [`WorkQueue::done`]. Cancel safe: a key is taken in the poll that returns it.
    pub async fn get(&self) -> Option<K> {
        loop {
            let next = self.state().next(self.0.clock.instant());
            match next {
                Next::Ready(key) => {
                    self.0.changed.notify_one();
                    return Some(key);
                }
                Next::End => {
                    self.0.changed.notify_one();
                    return None;
                }
                Next::Wait(None) => self.0.changed.notified().await,
                Next::Wait(Some(due)) => tokio::select! {
                    biased;
                    () = self.0.changed.notified() => {}
                    () = self.0.clock.sleep_until(due) => {}
                },
            }
        }
    }

    /// Marks the key as handled.
    pub fn done(&self, key: &K) {
        self.state().done(key);
        self.0.changed.notify_one();
    }

    /// Drops new keys from now on; `get` returns the ready ones and then `None`.
    pub fn shutdown(&self) {
        self.state().shut_down();
        self.0.changed.notify_one();
    }

    pub fn is_shut_down(&self) -> bool {
        self.state().is_shut_down()
    }

    /// Number of ready keys, without those that are delayed or being handled.
    pub fn len(&self) -> usize {
        self.state().ready(self.0.clock.instant())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn state(&self) -> MutexGuard<'_, State<K>> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::SignedDuration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_clock_knows_when_a_key_is_due_and_until_it_is_done() {
        let (clock, hour) = (Clock::adjustable(SignedDuration::ZERO), Duration::from_secs(3600));
        let (queue, begun) = (WorkQueue::on(&clock), tokio::time::Instant::now());
        queue.add_after("key", hour);
        assert_eq!(clock.next_due(), Some(hour));
        let (key, ()) = tokio::join!(queue.get(), async { clock.advance(hour) });
        assert_eq!((key, begun.elapsed()), (Some("key"), Duration::ZERO));
        queue.add_after("key", hour);
        assert_eq!(clock.next_due(), Some(Duration::ZERO));
        queue.done(&"key");
        assert_eq!(clock.next_due(), Some(hour));
        queue.shutdown();
        assert_eq!(clock.next_due(), None);
    }
}
