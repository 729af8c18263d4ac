//! Thresholds over time: grace periods, minimum reclaim and the transition period. Pure.

use std::collections::HashMap;
use std::time::Instant;

use base::order::Order;

use super::signal::Reading;
use super::{Policy, Signal};
use crate::node::observed::Pressure;

#[derive(Default)]
pub struct Tracker {
    /// By the index of the threshold.
    met_since: HashMap<usize, Instant>,
    last_met: HashMap<Signal, Instant>,
}

/// A threshold that calls for an eviction.
#[derive(Clone, Copy, Debug)]
pub struct Shortage {
    pub signal: Signal,
    pub is_soft: bool,
    pub spares_small_pods: bool,
    pub threshold: u64,
    pub available: u64,
}

impl Shortage {
    /// True if the same pods are evicted for both.
    pub fn is_like(&self, other: &Self) -> bool {
        (self.signal, self.spares_small_pods) == (other.signal, other.spares_small_pods)
    }
}

impl Tracker {
    /// Returns the shortages by their urgency: memory first. A hard one stands for the soft ones of its kind.
    pub fn update(
        &mut self,
        policy: &Policy,
        measure: &dyn Fn(Signal) -> Option<Reading>,
        now: Instant,
    ) -> Vec<Shortage> {
        self.last_met.retain(|_, last| now - *last < policy.transition_period);
        let mut shortages = Vec::new();
        for (index, rule) in policy.thresholds.iter().enumerate() {
            let since = self.met_since.remove(&index);
            let Some(Reading { available, capacity }) = measure(rule.signal) else { continue };
            let is_due = |since: Instant| now - since >= rule.grace_period.unwrap_or_default();
            let margin = if since.is_some_and(is_due) { rule.reclaim.of(capacity) } else { 0 };
            let threshold = rule.minimum.of(capacity).saturating_add(margin);
            if available >= threshold {
                continue;
            }
            let (signal, since) = (rule.signal, since.unwrap_or(now));
            self.met_since.insert(index, since);
            self.last_met.insert(signal, now);
            if is_due(since) {
                shortages.push(Shortage {
                    signal,
                    is_soft: rule.grace_period.is_some(),
                    spares_small_pods: rule.spares_small_pods,
                    threshold,
                    available,
                });
            }
        }
        shortages.order_by_key(|shortage| (shortage.signal, shortage.is_soft));
        shortages.dedup_by(|later, first| later.is_like(first));
        // XFS and ZFS make inodes from free blocks, so a disk without any lacks inodes too.
        let is_full =
            |one: &&Shortage| one.signal == Signal::Disk && one.available < one.threshold / 10;
        if let Some(blocks) = shortages.iter().find(is_full).map(|disk| disk.available / 4096) {
            shortages.retain(|one| one.signal != Signal::Inodes || one.available < blocks);
        }
        shortages
    }

    pub fn pressure(&self) -> Pressure {
        let has = |signal| self.last_met.contains_key(&signal);
        Pressure {
            memory: has(Signal::Memory),
            disk: has(Signal::Disk) || has(Signal::Inodes),
            pids: has(Signal::Pids),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::{Amount, Threshold};
    use super::*;

    #[test]
    fn each_kind_of_shortage_is_told_but_inodes_on_a_full_disk() {
        let hard = |signal| Threshold::hard(signal, Amount::Absolute(100));
        let soft = Threshold { grace_period: Some(Duration::ZERO), ..hard(Signal::Disk) };
        let sparing = Threshold { spares_small_pods: true, ..hard(Signal::Disk) };
        let thresholds = vec![hard(Signal::Pids), hard(Signal::Inodes), soft, sparing];
        let policy = Policy { thresholds, ..Policy::keeping_free(0, 0) };
        for (available, expected) in [
            (50, &[Signal::Disk, Signal::Disk, Signal::Inodes, Signal::Pids][..]),
            (0, &[Signal::Disk, Signal::Disk, Signal::Pids]),
        ] {
            let measure = |_| Some(Reading { available, capacity: 1000 });
            let shortages = Tracker::default().update(&policy, &measure, Instant::now());
            assert_eq!(Vec::from_iter(shortages.iter().map(|one| one.signal)), expected);
        }
    }

    #[test]
    fn a_full_table_of_inodes_is_told_beside_a_low_disk() {
        let thresholds = vec![
            Threshold::hard(Signal::Disk, Amount::Absolute(2 << 30)),
            Threshold::hard(Signal::Inodes, Amount::Absolute(1000)),
        ];
        let policy = Policy { thresholds, ..Policy::keeping_free(0, 0) };
        let measure = |signal| {
            let available = if signal == Signal::Disk { 150 << 20 } else { 0 };
            Some(Reading { available, capacity: 100 << 30 })
        };
        let shortages = Tracker::default().update(&policy, &measure, Instant::now());
        let signals = Vec::from_iter(shortages.iter().map(|one| one.signal));
        assert_eq!(signals, [Signal::Disk, Signal::Inodes]);
    }

    #[test]
    fn a_soft_threshold_waits_reclaims_and_lingers() {
        let soft = Threshold {
            reclaim: Amount::Absolute(50),
            grace_period: Some(Duration::from_secs(20)),
            ..Threshold::hard(Signal::Disk, Amount::Percent(10.0))
        };
        let thresholds = vec![soft, Threshold::hard(Signal::Disk, Amount::Absolute(10))];
        let policy = Policy { thresholds, ..Policy::keeping_free(0, 0) };
        let (mut tracker, start) = (Tracker::default(), Instant::now());
        for (second, available, is_soft, has_pressure) in [
            (0, 100, None, false),
            (10, 99, None, true),
            (20, 100, None, true),
            (30, 99, None, true),
            (50, 99, Some(true), true),
            (55, 9, Some(false), true),
            (60, 149, Some(true), true),
            (70, 150, None, true),
            (90, 149, None, false),
        ] {
            let measure = |_| Some(Reading { available, capacity: 1000 });
            let shortage = tracker.update(&policy, &measure, start + Duration::from_secs(second));
            let found = (shortage.first().map(|one| one.is_soft), tracker.pressure().disk);
            assert_eq!(found, (is_soft, has_pressure), "at {second} s");
        }
    }
}
