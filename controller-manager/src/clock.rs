//! Wall-clock and monotonic time for the controllers' decisions.

use std::time::{Duration, Instant};

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

pub trait Clock: Send + Sync {
    /// Wall-clock time, for timestamps in objects and comparisons with them.
    fn now(&self) -> Timestamp;

    /// Time since a fixed start, never going backwards: for measuring intervals.
    fn monotonic(&self) -> Duration;
}

pub struct SystemClock(Instant);

impl Default for SystemClock {
    fn default() -> Self {
        Self(Instant::now())
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }

    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }
}

/// Timestamp in whole seconds, as objects store it, so that it equals the value read back.
pub fn stamp(now: Timestamp) -> Time {
    Time(Timestamp::from_second(now.as_second()).unwrap_or(now))
}

/// Delay for a timer; zero if `delay` is negative.
pub fn wait(delay: jiff::SignedDuration) -> Duration {
    Duration::try_from(delay).unwrap_or(Duration::ZERO)
}

/// Time left until `seconds` after `start`; `None` once that has come.
pub fn until(start: Timestamp, seconds: i64, now: Timestamp) -> Option<Duration> {
    let left = start.duration_since(now).saturating_add(jiff::SignedDuration::from_secs(seconds));
    left.is_positive().then(|| wait(left))
}
