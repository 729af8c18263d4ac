//! The clock by which a test's reads count as polls. Pure.

use std::time::Duration;

/// Longest time between two polls of one object, by [`Pace`].
pub const MAX_INTERVAL: Duration = Duration::from_secs(3);
/// The most that a pause between two requests of the test counts.
const PAUSE: Duration = Duration::from_secs(1);

/// A clock that runs only while the test makes requests.
///
/// A test that reads an object again is still waiting for it, however long it has slept, unless it has been busy with
/// other things meanwhile.
#[derive(Default)]
pub struct Pace {
    last_request: Duration,
    pub now: Duration,
}

impl Pace {
    /// Notes a request of the test. `at` is the real time since any fixed moment.
    pub fn tick(&mut self, at: Duration) {
        self.now += at.saturating_sub(self.last_request).min(PAUSE);
        self.last_request = self.last_request.max(at);
    }
}
