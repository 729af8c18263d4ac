//! Duration of the current disk write, for the detection of stalled disks.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A handle to the measurement. Clones share it.
#[derive(Clone, Debug)]
pub struct DiskWatch(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    start: Instant,
    /// Start of the current write in microseconds after `start`, plus one; 0 while there is none.
    began: AtomicU64,
}

impl Default for DiskWatch {
    fn default() -> Self {
        Self(Arc::new(Inner { start: Instant::now(), began: AtomicU64::new(0) }))
    }
}

impl DiskWatch {
    fn micros(&self) -> u64 {
        u64::try_from(self.0.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Marks a write as in progress until the guard is dropped.
    pub(super) fn begin(&self) -> InProgress {
        self.0.began.store(self.micros().saturating_add(1), Ordering::Relaxed);
        InProgress(self.clone())
    }

    /// Duration of the current write, `None` while there is none.
    pub fn busy_for(&self) -> Option<Duration> {
        let began = self.0.began.load(Ordering::Relaxed);
        (began > 0).then(|| Duration::from_micros((self.micros() + 1).saturating_sub(began)))
    }
}

#[derive(Debug)]
pub(super) struct InProgress(DiskWatch);

impl Drop for InProgress {
    fn drop(&mut self) {
        self.0.0.began.store(0, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_in_progress_has_a_duration() {
        let watch = DiskWatch::default();
        assert_eq!(watch.busy_for(), None);
        let write = watch.begin();
        assert!(watch.clone().busy_for().is_some());
        drop(write);
        assert_eq!(watch.busy_for(), None);
    }
}
