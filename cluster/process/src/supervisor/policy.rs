//! The decision to restart a part or to give it up.

use std::time::Duration;

/// Pause before the first restart. It doubles with each further failure.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// Restarts in a row. Their pauses add up to 15.5 s, after which a new process is the better hope.
pub const MAX_RESTARTS: u32 = 5;
/// Time that a part has to run for its earlier failures to be forgotten.
const STABLE_AFTER: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Failures {
    in_a_row: u32,
}

impl Failures {
    /// Counts the failure of a part that ran for `lasted`. Returns the pause before its restart, or `None` to give up.
    pub fn count(&mut self, lasted: Duration) -> Option<Duration> {
        if lasted >= STABLE_AFTER {
            self.in_a_row = 0;
        }
        self.in_a_row += 1;
        (self.in_a_row <= MAX_RESTARTS).then(|| FIRST_PAUSE * (1 << (self.in_a_row - 1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_until_the_part_is_given_up_or_has_run_for_a_minute() {
        let pauses = |lasted: &[u64]| {
            let mut failures = Failures::default();
            let pauses = lasted.iter().map(|seconds| failures.count(Duration::from_secs(*seconds)));
            pauses.map(|pause| pause.map_or(0, |pause| pause.as_millis())).collect::<Vec<_>>()
        };
        assert_eq!(pauses(&[900, 0, 1, 59, 0, 0]), [500, 1000, 2000, 4000, 8000, 0]);
        assert_eq!(pauses(&[0, 0, 0, 0, 0, 60, 0]), [500, 1000, 2000, 4000, 8000, 500, 1000]);
    }
}
