//! Decides when a node stops starting its command again.

use std::time::Duration;

/// A run that lasts this long shows that the command works.
const HEALTHY_RUN: Duration = Duration::from_secs(10);
/// One short run says nothing about the command, since a kill can come at any moment.
const MAX_SHORT_RUNS: u32 = 5;

#[derive(Default)]
pub(super) struct CrashLoop {
    short_runs_in_a_row: u32,
}

impl CrashLoop {
    /// Counts a run of this length, which has just ended.
    pub(super) fn gives_up_after(&mut self, run: Duration) -> bool {
        self.short_runs_in_a_row = if run < HEALTHY_RUN { self.short_runs_in_a_row + 1 } else { 0 };
        self.short_runs_in_a_row >= MAX_SHORT_RUNS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_five_short_runs_in_a_row_end_a_node() {
        let rows: [(&[u64], Option<usize>); 4] = [
            (&[1], None),
            (&[10, 10, 10, 10, 10], None),
            (&[0, 0, 0, 0, 10, 0, 0, 0, 0], None),
            (&[60, 0, 9, 0, 9, 0], Some(5)),
        ];
        for (runs, last) in rows {
            let mut crash_loop = CrashLoop::default();
            let mut lengths = runs.iter().copied().map(Duration::from_secs);
            assert_eq!(lengths.position(|run| crash_loop.gives_up_after(run)), last, "{runs:?}");
        }
    }
}
