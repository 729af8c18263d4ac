//! Time since each node's last heartbeat.

use std::time::Duration;

use jiff::Timestamp;

use crate::config::Timings;

/// A node's heartbeat timestamps. Only compared for change, never read as times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timestamps {
    pub lease_renewed: Option<Timestamp>,
    pub status_posted: Option<Timestamp>,
}

/// Last heartbeat of one node.
#[derive(Clone, Copy, Debug)]
pub struct Heartbeat {
    timestamps: Timestamps,
    /// When it last changed, by the monotonic clock.
    seen: Duration,
}

impl Heartbeat {
    pub fn new(timestamps: Timestamps, now: Duration) -> Self {
        Self { timestamps, seen: now }
    }

    /// Records the current timestamps; any change counts as a heartbeat.
    pub fn observe(&mut self, timestamps: Timestamps, now: Duration) {
        if self.timestamps != timestamps {
            *self = Self::new(timestamps, now);
        }
    }

    /// Starts the grace period anew.
    pub fn restart(&mut self, now: Duration) {
        self.seen = now;
    }

    /// Time left until the node's grace period ends; zero if it has ended.
    pub fn left(&self, timings: &Timings, now: Duration) -> Duration {
        let has_reported = self.timestamps.status_posted.is_some();
        let grace = if has_reported { timings.node_grace } else { timings.node_startup_grace };
        grace.saturating_sub(now.saturating_sub(self.seen))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::at;

    const fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn the_grace_period_starts_at_the_last_observed_change() {
        let timings = Timings::default();
        let mut timestamps = Timestamps::default();
        let mut heartbeat = Heartbeat::new(timestamps, seconds(0));
        assert_eq!(heartbeat.left(&timings, seconds(20)), seconds(40), "startup grace");
        timestamps.status_posted = Some(at(1));
        heartbeat.observe(timestamps, seconds(20));
        assert_eq!(heartbeat.left(&timings, seconds(20)), seconds(50));
        // Seeing the same renewal again is no heartbeat.
        heartbeat.observe(timestamps, seconds(60));
        assert_eq!(heartbeat.left(&timings, seconds(60)), seconds(10));
        // A heartbeat counts even if the node's clock runs backwards.
        timestamps.lease_renewed = Some(at(-100));
        heartbeat.observe(timestamps, seconds(65));
        assert_eq!(heartbeat.left(&timings, seconds(65)), seconds(50));
        assert_eq!(heartbeat.left(&timings, seconds(115)), Duration::ZERO);
    }
}
