//! Requests that are served in batches: those that arrive during one batch make the next.

use std::sync::{Mutex, MutexGuard};

/// The waiting requests. Their task runs only while there are some.
pub(super) struct Batches<T>(Mutex<Waiting<T>>);

struct Waiting<T> {
    under_way: bool,
    /// Bounded by the requests in flight.
    next: Vec<T>,
}

impl<T> Default for Batches<T> {
    fn default() -> Self {
        Self(Mutex::new(Waiting { under_way: false, next: Vec::new() }))
    }
}

impl<T> Batches<T> {
    /// Adds a request to the next batch. Returns true if the caller must start the task.
    pub fn push(&self, request: T) -> bool {
        let mut waiting = self.lock();
        waiting.next.push(request);
        !std::mem::replace(&mut waiting.under_way, true)
    }

    /// The next batch. After `None` the task must end.
    pub fn take(&self) -> Option<Vec<T>> {
        let mut waiting = self.lock();
        let batch = std::mem::take(&mut waiting.next);
        waiting.under_way = !batch.is_empty();
        waiting.under_way.then_some(batch)
    }

    fn lock(&self) -> MutexGuard<'_, Waiting<T>> {
        self.0.lock().expect("no code panics while it holds the requests")
    }
}
