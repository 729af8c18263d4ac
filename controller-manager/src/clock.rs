//! Timestamps and the time left, for the controllers' decisions.

use std::time::Duration;

use base::time;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

/// Timestamp in whole seconds, as objects store it, so that it equals the value read back.
pub fn stamp(now: Timestamp) -> Time {
    Time(Timestamp::from_second(now.as_second()).unwrap_or(now))
}

/// Time left until `seconds` after `start`; `None` once that has come.
pub fn until(start: Timestamp, seconds: i64, now: Timestamp) -> Option<Duration> {
    Some(time::until(now, time::add_seconds(start, seconds))).filter(|left| !left.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::at;

    #[test]
    fn the_time_left_saturates() {
        assert_eq!(until(at(10), 5, at(12)), Some(Duration::from_secs(3)));
        assert_eq!(until(at(10), 5, at(15)), None);
        assert_eq!(until(Timestamp::MAX, i64::MAX, at(0)), Some(time::FOREVER));
        assert_eq!(until(Timestamp::MIN, i64::MIN, at(0)), None);
    }
}
