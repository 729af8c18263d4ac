//! Times in seconds, as Kubernetes API objects hold them.
//!
//! Runtime times are nanoseconds; an API object never holds more than seconds, and status is
//! compared before it is written, so the cut to seconds is made once, here.

use std::fmt;

use base::clock::Clock;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

pub const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// An RFC 3339 instant with the API's precision of one second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Time(pub i64);

impl Time {
    pub fn from_nanos(nanos: i64) -> Self {
        Self(nanos.div_euclid(NANOS_PER_SECOND))
    }

    pub fn nanos(self) -> i64 {
        self.0.saturating_mul(NANOS_PER_SECOND)
    }

    pub fn parse(text: &str) -> Option<Self> {
        text.parse::<jiff::Timestamp>().ok().map(|stamp| Self(stamp.as_second()))
    }
}

impl From<&k8s_openapi::apimachinery::pkg::apis::meta::v1::Time> for Time {
    fn from(time: &k8s_openapi::apimachinery::pkg::apis::meta::v1::Time) -> Self {
        Self(time.0.as_second())
    }
}

impl fmt::Display for Time {
    /// An instant outside of jiff's years -9999..=9999 is written as the epoch.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        jiff::Timestamp::from_second(self.0).unwrap_or(jiff::Timestamp::UNIX_EPOCH).fmt(f)
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<str>::deserialize(deserializer)?;
        Self::parse(&text).ok_or_else(|| de::Error::custom(format!("invalid time {text:?}")))
    }
}

/// The clock's time in nanoseconds since the epoch, as runtimes tell it.
pub fn now_nanos(clock: &Clock) -> i64 {
    i64::try_from(clock.now().as_nanosecond()).unwrap_or(i64::MAX)
}

/// The time so long after `nanos`, or the last one.
pub fn nanos_after(nanos: i64, span: std::time::Duration) -> i64 {
    nanos.saturating_add(i64::try_from(span.as_nanos()).unwrap_or(i64::MAX))
}

/// Asks until `holds` is true. False if that takes longer than `timeout`.
pub async fn holds_within<F: Future<Output = bool>>(
    timeout: std::time::Duration,
    holds: impl Fn() -> F,
) -> bool {
    const POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(100);
    let wait = async {
        while !holds().await {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::time::timeout(timeout, wait).await.is_ok()
}

/// Waits until [`now_nanos`] has reached `nanos`.
pub fn sleep_until_nanos(clock: &Clock, nanos: i64) -> impl Future<Output = ()> + Send + '_ {
    let time = jiff::Timestamp::from_nanosecond(nanos.into()).unwrap_or(jiff::Timestamp::MAX);
    clock.sleep_until(clock.instant_at(time))
}

#[cfg(test)]
mod tests {
    use super::Time;

    #[test]
    fn reads_and_writes_what_the_api_writes() {
        let time = Time::parse("2026-02-03T04:05:06Z").expect("a valid time");
        assert_eq!(time.to_string(), "2026-02-03T04:05:06Z");
        assert_eq!(serde_json::to_string(&time).expect("a string"), r#""2026-02-03T04:05:06Z""#);
        assert_eq!(Time::from_nanos(-1), Time(-1));
        assert!(Time::parse("yesterday").is_none());
    }
}
