//! Time limit of a start that follows the work of the process instead of the clock.
//!
//! A start takes as long as its data and its machine make it, so no fixed deadline fits all. A process
//! that loads keeps a processor or a disk busy; one that waits for something that never comes does not.

use std::time::{Duration, Instant};

use crate::process;

/// Part of one processor that counts as work. An idle cluster takes a small fraction of it.
const BUSY_CPU_SHARE: f64 = 0.05;

/// Disk traffic that counts as work; the slowest cards manage several times this.
const BUSY_BYTES_PER_SECOND: f64 = 256.0 * 1024.0;

/// The end also for a process that works, which may be one that spins.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// Least and greatest pause between two checks.
const FIRST_PAUSE: Duration = Duration::from_millis(2);
const LONGEST_PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug)]
struct Sample {
    at: Instant,
    cpu_seconds: f64,
    disk_bytes: u64,
}

impl Sample {
    fn of(pid: u32) -> Self {
        let (cpu_seconds, disk_bytes) = (process::cpu_seconds(pid), process::disk_bytes(pid));
        Self { at: Instant::now(), cpu_seconds, disk_bytes }
    }

    fn shows_work_since(&self, earlier: &Self) -> bool {
        let seconds = (self.at - earlier.at).as_secs_f64();
        let bytes = self.disk_bytes.saturating_sub(earlier.disk_bytes);
        self.cpu_seconds - earlier.cpu_seconds > seconds * BUSY_CPU_SHARE
            || bytes as f64 > seconds * BUSY_BYTES_PER_SECOND
    }
}

/// A wait that has ended without its result, after this time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("gave up after {} s", .0.as_secs())]
pub struct Stalled(pub Duration);

/// A time limit that begins anew whenever a process has worked during it. Without `/proc` it is a plain
/// time limit.
#[derive(Debug)]
pub struct StallLimit {
    pid: u32,
    period: Duration,
    begun: Instant,
    last: Sample,
}

impl StallLimit {
    pub fn new(pid: u32, period: Duration) -> Self {
        Self { pid, period, begun: Instant::now(), last: Sample::of(pid) }
    }

    /// Fails once a period has passed without work. Cheap within a period.
    pub fn check(&mut self) -> Result<(), Stalled> {
        if self.last.at.elapsed() < self.period {
            return Ok(());
        }
        self.end_period(Sample::of(self.pid))
    }

    fn end_period(&mut self, sample: Sample) -> Result<(), Stalled> {
        let waited = sample.at - self.begun;
        if waited >= LONGEST_WAIT || !sample.shows_work_since(&self.last) {
            return Err(Stalled(waited));
        }
        self.last = sample;
        Ok(())
    }
}

/// As `tokio::time::timeout`, with a [`StallLimit`] on this process.
pub async fn unless_stalled<T>(
    period: Duration,
    work: impl Future<Output = T>,
) -> Result<T, Stalled> {
    let mut limit = StallLimit::new(std::process::id(), period);
    let mut work = std::pin::pin!(work);
    loop {
        match tokio::time::timeout(period, work.as_mut()).await {
            Ok(outcome) => return Ok(outcome),
            Err(_) => limit.end_period(Sample::of(limit.pid))?,
        }
    }
}

/// The pause between checks of a wait that has `begun`. It grows, so that the checks of a long wait do not
/// count as work.
pub async fn pause(begun: Instant) {
    tokio::time::sleep((begun.elapsed() / 100).clamp(FIRST_PAUSE, LONGEST_PAUSE)).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_goes_on_while_the_process_works_but_not_for_ever() {
        let (begun, period) = (Instant::now(), Duration::from_secs(60));
        let rows = [
            (60, 0.5, 1 << 20, false),
            (60, 30.0, 0, true),
            (60, 0.0, 100 << 20, true),
            (3600, 3600.0, 0, false),
        ];
        for (seconds, cpu_seconds, disk_bytes, goes_on) in rows {
            let last = Sample { at: begun, cpu_seconds: 0.0, disk_bytes: 0 };
            let mut limit = StallLimit { pid: 0, period, begun, last };
            let waited = Duration::from_secs(seconds);
            let sample = Sample { at: begun + waited, cpu_seconds, disk_bytes };
            assert_eq!(limit.end_period(sample).err(), (!goes_on).then_some(Stalled(waited)));
            // Work counts once.
            assert!(limit.end_period(Sample { at: sample.at + period, ..sample }).is_err());
        }
    }
}
