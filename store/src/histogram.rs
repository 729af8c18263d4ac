//! Histogram of durations for `/metrics`, updated and read without locks.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Counts durations in buckets whose upper bounds double.
#[derive(Debug)]
pub struct Histogram {
    first: Duration,
    /// The last bucket has no upper bound.
    buckets: Box<[AtomicU64]>,
    total_micros: AtomicU64,
}

impl Default for Histogram {
    /// 14 bounds from 1 ms to 8.192 s, as etcd has them for its disk.
    fn default() -> Self {
        Self::new(Duration::from_millis(1), 14)
    }
}

impl Histogram {
    /// `bounds` buckets with an upper bound, the smallest of which is `first`.
    pub fn new(first: Duration, bounds: usize) -> Self {
        let buckets = (0..=bounds).map(|_| AtomicU64::new(0)).collect();
        Self { first, buckets, total_micros: AtomicU64::new(0) }
    }

    fn bounds(&self) -> impl Iterator<Item = Duration> {
        let first = self.first;
        (0..self.buckets.len() - 1).map(move |bucket| first * (1 << bucket))
    }

    pub fn record(&self, took: Duration) {
        let bucket = self.bounds().take_while(|bound| took > *bound).count();
        self.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.total_micros.fetch_add(micros, Ordering::Relaxed);
    }

    /// Each upper bound in seconds with the number of durations between the previous bound and it.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = self.bounds().map(|bound| bound.as_secs_f64()).chain([f64::INFINITY]);
        bounds.zip(self.buckets.iter().map(|count| count.load(Ordering::Relaxed))).collect()
    }

    pub fn count(&self) -> u64 {
        self.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed)).sum()
    }

    pub fn total_seconds(&self) -> f64 {
        Duration::from_micros(self.total_micros.load(Ordering::Relaxed)).as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_includes_its_bound() {
        let histogram = Histogram::default();
        for micros in [500, 1000, 1001, 5_000, 60_000_000] {
            histogram.record(Duration::from_micros(micros));
        }
        let buckets = histogram.buckets();
        assert_eq!(buckets[..4], [(0.001, 2), (0.002, 1), (0.004, 0), (0.008, 1)]);
        assert_eq!(buckets[13..], [(8.192, 0), (f64::INFINITY, 1)]);
        assert_eq!((histogram.count(), histogram.total_seconds()), (5, 60.007501));
    }
}
