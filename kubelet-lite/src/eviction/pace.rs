//! The times at which free disk space is read between two rounds. Pure.
//!
//! A pod can use up a threshold in much less than the rounds' interval, and the writes of all others would fail.

use std::time::Duration;

/// The fastest writer that is expected.
const BYTES_PER_MILLISECOND: u64 = 1 << 20;
const SHORTEST_PAUSE: Duration = Duration::from_millis(250);

/// The free space below which the pods' use is first measured, to tell later who has filled the disk.
pub fn near(threshold: u64) -> u64 {
    threshold.saturating_mul(2)
}

/// The free space below which the next round begins early; 0 for none.
pub fn mark(available: u64, threshold: u64) -> u64 {
    let passed = [near(threshold), threshold].into_iter().find(|mark| available >= *mark);
    passed.unwrap_or_else(|| available.saturating_sub(threshold / 10))
}

/// The time for which the mark is out of reach.
pub fn pause(available: u64, mark: u64) -> Duration {
    match mark {
        0 => Duration::MAX,
        _ => Duration::from_millis(available.saturating_sub(mark) / BYTES_PER_MILLISECOND)
            .max(SHORTEST_PAUSE),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_read_more_often_as_it_nears_a_mark() {
        for (available_mib, mark_mib, milliseconds) in [
            (50_000, 2000, Some(48_000)),
            (2500, 2000, Some(500)),
            (1999, 1000, Some(999)),
            (1000, 1000, Some(250)),
            (600, 500, Some(250)),
            (50, 0, None),
        ] {
            let found = mark(available_mib << 20, 1000 << 20);
            assert_eq!(found >> 20, mark_mib);
            let expected = milliseconds.map_or(Duration::MAX, Duration::from_millis);
            assert_eq!(pause(available_mib << 20, found), expected);
        }
    }
}
