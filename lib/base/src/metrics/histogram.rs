//! Histogram for `/metrics`, updated and read without locks.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

#[derive(Debug)]
pub struct Histogram {
    /// Upper bounds, ascending.
    bounds: Box<[f64]>,
    /// One more than `bounds`: the last bucket has no upper bound.
    buckets: Box<[AtomicU64]>,
    /// The bits of an `f64`.
    sum: AtomicU64,
}

impl Default for Histogram {
    /// 14 bounds from 1 ms to 8.192 s, as etcd has them for its disk.
    fn default() -> Self {
        Self::new(Duration::from_millis(1), 14)
    }
}

impl Histogram {
    /// `bounds` buckets of seconds whose upper bounds double, beginning with `first`.
    pub fn new(first: Duration, bounds: usize) -> Self {
        let doubled = (0..bounds).map(|bucket| (first * (1 << bucket)).as_secs_f64());
        Self::with_bounds(&doubled.collect::<Vec<_>>())
    }

    /// `bounds` must ascend.
    pub fn with_bounds(bounds: &[f64]) -> Self {
        let buckets = (0..=bounds.len()).map(|_| AtomicU64::new(0)).collect();
        Self { bounds: bounds.into(), buckets, sum: AtomicU64::new(0_f64.to_bits()) }
    }

    pub fn record(&self, took: Duration) {
        let seconds = took.as_secs_f64();
        let bucket = self.bounds.partition_point(|bound| *bound < seconds);
        self.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.add_to_sum(seconds);
    }

    /// Adds the observations of `other`, which must have the same bounds.
    pub fn merge(&self, other: &Self) {
        for (own, theirs) in self.buckets.iter().zip(&other.buckets) {
            own.fetch_add(theirs.load(Ordering::Relaxed), Ordering::Relaxed);
        }
        self.add_to_sum(other.total_seconds());
    }

    fn add_to_sum(&self, seconds: f64) {
        let add = |bits: u64| Some((f64::from_bits(bits) + seconds).to_bits());
        // Cannot fail: `add` always has a value.
        let _ = self.sum.try_update(Ordering::Relaxed, Ordering::Relaxed, add);
    }

    /// Each upper bound in seconds with the number of durations between the previous bound and it.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = self.bounds.iter().copied().chain([f64::INFINITY]);
        bounds.zip(self.buckets.iter().map(|count| count.load(Ordering::Relaxed))).collect()
    }

    pub fn count(&self) -> u64 {
        self.buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed)).sum()
    }

    pub fn total_seconds(&self) -> f64 {
        f64::from_bits(self.sum.load(Ordering::Relaxed))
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
        assert_eq!(histogram.count(), 5);
        assert!((histogram.total_seconds() - 60.007501).abs() < 1e-9);
    }

    #[test]
    fn merged_histograms_have_the_observations_of_both() {
        let [one, other] = [1, 3].map(|seconds| {
            let histogram = Histogram::with_bounds(&[2.0]);
            histogram.record(Duration::from_secs(seconds));
            histogram
        });
        one.merge(&other);
        assert_eq!(one.buckets(), [(2.0, 1), (f64::INFINITY, 1)]);
        assert_eq!(one.total_seconds(), 4.0);
    }
}
