//! The pace of a snapshot that is written while the member takes writes.
//!
//! A sync of the log waits for the piece of the snapshot that the disk is busy with. So the snapshot
//! rests between its pieces, but only while it is well ahead of the writes, whose log it holds.

use std::time::{Duration, Instant};

use super::output::UNSYNCED_BYTES;

/// A rest is so many times as long as the piece before it took, up to a limit.
const REST_FACTOR: u32 = 2;
const MAX_REST: Duration = Duration::from_secs(1);

/// The snapshot is ahead while it has so many times the bytes that the state got since it began.
const LEAD_FACTOR: u64 = 2;

/// Returns a function that takes the bytes written so far, and sleeps when a rest is due. `added`
/// counts the bytes of all changes to the state.
pub(crate) fn resting(added: impl Fn() -> u64) -> impl FnMut(u64) {
    let (mut pace, mut begun) = (Pace::new(added()), Instant::now());
    move |written| {
        if pace.has_piece(written) {
            std::thread::sleep(pace.rest(written, added(), begun.elapsed()));
            begun = Instant::now();
        }
    }
}

struct Pace {
    added_at_start: u64,
    /// Both counters at the end of the last piece.
    added: u64,
    written: u64,
}

impl Pace {
    fn new(added: u64) -> Self {
        Self { added_at_start: added, added, written: 0 }
    }

    fn has_piece(&self, written: u64) -> bool {
        written - self.written >= UNSYNCED_BYTES
    }

    /// Ends a piece that `took` so long, and returns the rest after it.
    fn rest(&mut self, written: u64, added: u64, took: Duration) -> Duration {
        let has_writes = added != self.added;
        // The counter starts over if a snapshot is installed.
        let since_start = added.checked_sub(self.added_at_start);
        let is_ahead = since_start.is_some_and(|bytes| bytes * LEAD_FACTOR <= written);
        (self.added, self.written) = (added, written);
        if has_writes && is_ahead { (took * REST_FACTOR).min(MAX_REST) } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_rests_only_beside_writes_that_it_is_ahead_of() {
        const KIB: u64 = 1 << 10;
        let pieces = [
            // written and added in KiB, duration and rest in ms
            ("no writes", 2048, 500, 10, 0),
            ("a few writes", 4096, 501, 10, 20),
            ("they have ended", 6144, 501, 10, 0),
            ("a slow disk", 8192, 502, 5000, 1000),
            ("a flood of writes", 10_240, 6000, 10, 0),
            ("ahead again", 12_288, 6001, 10, 20),
            ("another state", 14_336, 1, 10, 0),
        ];
        let mut pace = Pace::new(500 * KIB);
        for (name, written, added, took, expected) in pieces {
            assert!(!pace.has_piece(written * KIB - 1) && pace.has_piece(written * KIB), "{name}");
            let rest = pace.rest(written * KIB, added * KIB, Duration::from_millis(took));
            assert_eq!(rest, Duration::from_millis(expected), "{name}");
        }
    }
}
