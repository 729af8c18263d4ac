//! Parsers of values that several commands' flags have.

use std::time::Duration;

/// A duration in Go's syntax that is not zero.
pub fn duration(text: &str) -> Result<Duration, &'static str> {
    let parsed = base::duration::parse(text).ok().filter(|duration| !duration.is_zero());
    parsed.ok_or("a duration such as 8760h or 90m is expected")
}

pub fn duration_or_zero(text: &str) -> Result<Duration, &'static str> {
    base::duration::parse(text).or(Err("a duration such as 5m or 90s is expected"))
}
