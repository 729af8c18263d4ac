//! Injected faults of one watch.

use tokio::time::Instant;

use crate::cache::Change;
use crate::intercept::{self, Guard, Interception, Request, WatchEnd};

pub struct Tap {
    interception: Interception,
    request: Request,
    /// A revision, and a time at which it existed. Lags count from there, so that they do not add up.
    seen: (i64, Instant),
}

impl Tap {
    /// `None` if the running request can have no faults.
    pub fn of_request() -> Option<Box<Self>> {
        let (interception, request) = intercept::target()?;
        Some(Box::new(Self { interception, request, seen: (0, Instant::now()) }))
    }

    /// Returns the time from which `change` may be sent, and the end that takes its place. `latest` is the
    /// newest revision of the caches.
    pub fn decide(&mut self, change: &Change, latest: i64) -> (Instant, Option<WatchEnd>) {
        if change.revision > self.seen.0 {
            self.seen = (latest.max(change.revision), Instant::now());
        }
        if let Some(entry) = change.current.as_ref().or(change.previous.as_ref()) {
            self.request.namespace = entry.namespace().to_owned();
            self.request.name = entry.name().to_owned();
        }
        let faults = self.interception.injector.event(&self.request);
        if faults.end == Some(WatchEnd::Expired) {
            self.interception.expiries().expire(self.request.reader(), change.revision);
        }
        (base::time::deadline(self.seen.1, faults.lag), faults.end)
    }

    /// Tells the observer that events are held back.
    pub fn lags(&self) -> Option<Guard> {
        self.interception.observer.lags(&self.request)
    }
}
