//! The client's list and watch as a stream, for loops that also wait for other things.
//!
//! The stream drives the feed itself, and only while no event is queued. So it needs no task, a slow reader holds the
//! feed back, and the queue has at most one list, or what a watch yields within tokio's budget for one poll.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use base::task::BoxFuture;
use client::Decode;
use client::backoff::{Backoff, Bounds};
use client::cache::{Config, Event, Options, follow_with};
use futures::Stream;
use kube::{Api, Resource};

/// Seconds for which a watch lasts. They are drawn, so that nodes which started together do not all return
/// together. kube allows no more.
const WATCH_SECONDS: RangeInclusive<u32> = 200..=290;

/// With its jitter, the first pause is 0.8 to 1.6 s. The pauses between failed watches grow to 30 to 60 s.
const BACKOFF: Bounds = Bounds { base: Duration::from_millis(1600), max: Duration::from_secs(60) };

/// A failed list or watch. The stream tries again after a pause.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Interrupted(String);

type Item<K> = Result<Event<K>, Interrupted>;

/// The objects of a kind and their changes. The stream never ends.
pub struct ApiWatch<K> {
    feed: BoxFuture<'static, ()>,
    inbox: Arc<Mutex<Inbox<K>>>,
}

struct Inbox<K> {
    items: VecDeque<Item<K>>,
    backoff: Backoff,
}

impl<K: Resource + Decode + Send + 'static> ApiWatch<K> {
    pub fn new(api: Api<K>, config: Config) -> Self {
        let inbox = Arc::new(Mutex::new(Inbox::new()));
        let errors = inbox.clone();
        let options = Options {
            watch_seconds: Some(rand::random_range(WATCH_SECONDS)),
            on_error: Box::new(move |error| Some(lock(&errors).push_error(error.to_string()))),
        };
        let events = inbox.clone();
        let feed = follow_with(api, config, options, move |event| lock(&events).push(event));
        Self { feed, inbox }
    }

    /// Watches the one object of that name.
    pub fn named(api: Api<K>, name: &str) -> Self {
        Self::new(api, Config::fields(&format!("metadata.name={name}")))
    }
}

impl<K> Stream for ApiWatch<K> {
    type Item = Item<K>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Item<K>>> {
        let is_empty = lock(&self.inbox).items.is_empty();
        if is_empty && self.feed.as_mut().poll(context).is_ready() {
            unreachable!("a feed never ends");
        }
        lock(&self.inbox).pop().map_or(Poll::Pending, |item| Poll::Ready(Some(item)))
    }
}

impl<K> Inbox<K> {
    fn new() -> Self {
        Self { items: VecDeque::new(), backoff: Backoff::new(BACKOFF) }
    }

    /// The start of a list resets the back-off too, so a pod soon gets an object that its node was refused at first.
    fn push(&mut self, event: Event<K>) {
        self.backoff.reset();
        self.items.push_back(Ok(event));
    }

    /// Returns the pause before the next attempt.
    fn push_error(&mut self, message: String) -> Duration {
        self.items.push_back(Err(Interrupted(message)));
        self.backoff.next(rand::random())
    }

    fn pop(&mut self) -> Option<Item<K>> {
        let item = self.items.pop_front();
        if self.items.is_empty() {
            // A process may have thousands of idle watches.
            self.items = VecDeque::new();
        }
        item
    }
}

fn lock<K>(inbox: &Mutex<Inbox<K>>) -> MutexGuard<'_, Inbox<K>> {
    inbox.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_until_the_next_event() {
        let mut inbox = Inbox::<()>::new();
        let pauses = [(); 3].map(|()| inbox.push_error(String::new()));
        assert!(pauses[0] <= BACKOFF.base && pauses[2] > BACKOFF.base, "{pauses:?}");
        inbox.push(Event::ListStarted);
        assert!(inbox.push_error(String::new()) <= BACKOFF.base);

        let are_events: Vec<bool> =
            std::iter::from_fn(|| inbox.pop()).map(|item| item.is_ok()).collect();
        assert_eq!(are_events, [false, false, false, true, false]);
        assert_eq!(inbox.items.capacity(), 0);
    }
}
