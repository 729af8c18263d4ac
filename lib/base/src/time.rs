//! Time arithmetic that saturates.
//!
//! Timestamps and numbers of seconds come from users, and `+` panics where a sum leaves the range of its type.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

/// Longest wait. It stands for "never", and fits every clock and timer.
pub const FOREVER: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// `time + span`, or the first or last time that there is.
pub fn add(time: Timestamp, span: SignedDuration) -> Timestamp {
    let limit = if span.is_negative() { Timestamp::MIN } else { Timestamp::MAX };
    time.checked_add(span).unwrap_or(limit)
}

/// [`add`] for a field that counts seconds.
pub fn add_seconds(time: Timestamp, seconds: impl Into<i64>) -> Timestamp {
    add(time, SignedDuration::from_secs(seconds.into()))
}

/// Time to wait from `now` until `then`: zero if that has passed, [`FOREVER`] at most.
pub fn until(now: Timestamp, then: Timestamp) -> Duration {
    Duration::try_from(then.duration_since(now)).unwrap_or_default().min(FOREVER)
}

/// A field that counts seconds, as a wait: zero if it is negative, [`FOREVER`] at most.
pub fn seconds(seconds: impl Into<i64>) -> Duration {
    Duration::from_secs(seconds.into().try_into().unwrap_or(0)).min(FOREVER)
}

/// The instant of the standard library's or tokio's clock that is `wait` after `start`, [`FOREVER`] at most.
pub fn deadline<I: std::ops::Add<Duration, Output = I>>(start: I, wait: Duration) -> I {
    start + wait.min(FOREVER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_stop_at_the_limits() {
        let epoch = Timestamp::UNIX_EPOCH;
        assert_eq!(add_seconds(epoch, 5).as_second(), 5);
        assert_eq!(add_seconds(Timestamp::MAX, 1), Timestamp::MAX);
        assert_eq!(add_seconds(epoch, i64::MAX), Timestamp::MAX);
        assert_eq!(add_seconds(epoch, i64::MIN), Timestamp::MIN);
        assert_eq!(until(Timestamp::MIN, Timestamp::MAX), FOREVER);
        assert_eq!(until(Timestamp::MAX, epoch), Duration::ZERO);
        assert_eq!((seconds(-1), seconds(i64::MAX)), (Duration::ZERO, FOREVER));
        let now = std::time::Instant::now();
        assert_eq!(deadline(now, Duration::MAX), now + FOREVER);
    }
}
