//! The request and the answer of the clock's routes.

use std::str::FromStr;
use std::time::Duration;

use base::clock::Clock;
use base::duration;
use serde::{Deserialize, Serialize};

/// Largest distance from real time. Times then stay after 1970, and timers that stand for "never" do not fire.
pub const MAX_OFFSET_YEARS: i64 = 50;
pub const MAX_OFFSET_SECONDS: i64 = MAX_OFFSET_YEARS * 365 * 24 * 3600;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distance {
    By(Duration),
    /// Up to real time.
    ToNow,
}

impl FromStr for Distance {
    type Err = duration::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "now" { Ok(Self::ToNow) } else { duration::parse(text).map(Self::By) }
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Advance {
    /// The text of a [`Distance`].
    pub by: String,
    #[serde(default)]
    pub step: bool,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Reading {
    /// RFC 3339, in milliseconds.
    pub now: String,
    /// Distance from real time.
    pub offset_seconds: f64,
}

impl Reading {
    pub fn of(clock: &Clock) -> Self {
        Self { now: format!("{:.3}", clock.now()), offset_seconds: clock.offset().as_secs_f64() }
    }

    pub fn text(&self) -> String {
        let millis = (self.offset_seconds.abs() * 1000.0).round() as u64;
        let distance = duration::format(Duration::from_millis(millis));
        match millis {
            0 => format!("{} (real time)", self.now),
            _ if self.offset_seconds < 0.0 => format!("{} ({distance} behind real time)", self.now),
            _ => format!("{} ({distance} ahead of real time)", self.now),
        }
    }
}
