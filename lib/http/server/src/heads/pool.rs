//! An amount of memory that connections share, and from which the oldest claims are evicted.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use tokio::sync::Notify;

/// Readers pause while evicted connections still hold more than one part in so many of the capacity.
const CLOSING_SHARE: usize = 8;

pub(super) struct Pool {
    capacity: usize,
    state: Mutex<State>,
}

struct State {
    /// By number, so the oldest is first. Evicted claims are not among them.
    holders: BTreeMap<u64, Holder>,
    held_bytes: usize,
    /// Bytes of evicted claims whose connections have not ended yet.
    closing_bytes: usize,
    paused: BTreeMap<u64, Waker>,
    next_number: u64,
}

struct Holder {
    bytes: usize,
    evicted: Arc<Notify>,
}

impl Pool {
    pub const fn new(capacity: usize) -> Self {
        let state = State {
            holders: BTreeMap::new(),
            held_bytes: 0,
            closing_bytes: 0,
            paused: BTreeMap::new(),
            next_number: 0,
        };
        Self { capacity, state: Mutex::new(state) }
    }

    /// Makes an empty claim. `evicted` is notified when its connection has to be closed.
    pub fn claim(&'static self, evicted: Arc<Notify>) -> Claim {
        let mut state = self.lock();
        let number = state.next_number;
        state.next_number += 1;
        state.holders.insert(number, Holder { bytes: 0, evicted });
        Claim { pool: self, number, bytes: 0 }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn has_room(&self, state: &State) -> bool {
        state.closing_bytes <= self.capacity / CLOSING_SHARE
    }
}

/// One connection's part of a pool, until it is dropped.
pub(super) struct Claim {
    pool: &'static Pool,
    number: u64,
    bytes: usize,
}

impl Claim {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Evicts as many of the oldest claims as that takes, which may include this one.
    pub fn grow_to(&mut self, bytes: usize) {
        let more = bytes.saturating_sub(self.bytes);
        let mut state = self.pool.lock();
        let Some(holder) = state.holders.get_mut(&self.number) else { return };
        holder.bytes += more;
        self.bytes += more;
        state.held_bytes += more;
        while state.held_bytes > self.pool.capacity
            && let Some((_, oldest)) = state.holders.pop_first()
        {
            state.held_bytes -= oldest.bytes;
            state.closing_bytes += oldest.bytes;
            oldest.evicted.notify_one();
        }
    }

    /// Ready if the connection may read on. An evicted connection frees its memory only when its task runs,
    /// and without this pause all that are scheduled before it would fill their buffers first.
    pub fn poll_room(&self, context: &Context<'_>) -> Poll<()> {
        let mut state = self.pool.lock();
        if self.pool.has_room(&state) && state.holders.contains_key(&self.number) {
            return Poll::Ready(());
        }
        state.paused.insert(self.number, context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let mut state = self.pool.lock();
        state.paused.remove(&self.number);
        if state.holders.remove(&self.number).is_some() {
            state.held_bytes -= self.bytes;
        } else {
            state.closing_bytes -= self.bytes;
        }
        if self.pool.has_room(&state) {
            let paused = std::mem::take(&mut state.paused);
            drop(state);
            paused.into_values().for_each(Waker::wake);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn the_oldest_heads_make_room_and_readers_wait_until_they_are_gone() {
        static POOL: Pool = Pool::new(100);
        let context = Context::from_waker(Waker::noop());
        let signals: [Arc<Notify>; 3] = Default::default();
        let evicted = || signals.each_ref().map(|one| one.notified().now_or_never().is_some());
        let [mut first, mut second, mut third] = signals.clone().map(|one| POOL.claim(one));
        first.grow_to(30);
        second.grow_to(60);
        third.grow_to(10);
        assert_eq!(evicted(), [false; 3]);
        third.grow_to(11);
        assert_eq!(evicted(), [true, false, false]);
        assert!(third.poll_room(&context).is_pending());
        drop(first);
        assert!(third.poll_room(&context).is_ready());
        drop(second);
        third.grow_to(100);
        assert_eq!(evicted(), [false; 3]);
    }
}
