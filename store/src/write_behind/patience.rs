//! The wait of a due checkpoint for a pause in the writes. No clock.
//!
//! Each checkpoint walks the whole state, so at fixed intervals their cost would grow with the square
//! of a long load. Both the pause and the wait for it therefore follow the last checkpoint's duration.

use std::time::Duration;

/// The store is busy while it applies at least this many entries per interval: twice the Lease
/// renewals of 5,000 nodes.
const BUSY_ENTRIES: u64 = 200;
pub(super) const INTERVAL: Duration = Duration::from_millis(200);

/// A checkpoint waits for a pause so many times as long as the last one took, within these limits.
const WAIT_FACTOR: u32 = 20;
const MIN_WAIT: Duration = Duration::from_secs(30);
const MAX_WAIT: Duration = Duration::from_secs(120);

/// Returns when the store has not been busy for as long as the `last` checkpoint took, or has had no
/// such pause for long. `count` waits an [`INTERVAL`] and returns its entries; `None` ends the wait.
pub(super) fn wait_for_pause(last: Duration, mut count: impl FnMut() -> Option<u64>) -> Option<()> {
    let longest = (last * WAIT_FACTOR).clamp(MIN_WAIT, MAX_WAIT);
    let mut pause = Duration::ZERO;
    for _ in 0..longest.as_millis() / INTERVAL.as_millis() {
        pause = if count()? < BUSY_ENTRIES { pause + INTERVAL } else { Duration::ZERO };
        if pause > last {
            break;
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_checkpoint_needs_a_long_pause_and_waits_longer_for_it() {
        let (idle, dips): (&[u64], &[u64]) = (&[100], &[700, 700, 100]);
        let cases = [
            // last checkpoint in ms, entries of the intervals in a cycle, intervals waited
            (0, idle, 1),
            (900, idle, 5),
            (100, dips, 3),
            (900, dips, 150),
            (3000, dips, 300),
            (60_000, dips, 600),
        ];
        for (last, entries, expected) in cases {
            let (mut counts, mut waited) = (entries.iter().copied().cycle(), 0);
            let count = || counts.next().inspect(|_| waited += 1);
            assert_eq!(wait_for_pause(Duration::from_millis(last), count), Some(()));
            assert_eq!(waited, expected, "after {last} ms, with {entries:?}");
        }
        assert_eq!(wait_for_pause(Duration::ZERO, || None), None);
    }
}
