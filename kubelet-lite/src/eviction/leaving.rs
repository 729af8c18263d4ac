//! Evictions whose effect is still to come. Pure.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use super::tracker::Shortage;

/// Time for an evicted pod to free what it holds before the next is chosen; as upstream.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(30);

/// The same time if the next is a pod within its request. Thousands of processes take minutes to exit on a slow host.
const SLOW_CLEANUP_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// By uid: the time at which the pod was first seen leaving, and its grace period.
#[derive(Default)]
pub struct Leaving(HashMap<String, (Instant, Duration)>);

impl Leaving {
    /// Takes the uids and grace periods of all evicted pods that still hold something.
    pub fn update(&mut self, pods: Vec<(String, Duration)>, now: Instant) {
        let entry = |(uid, grace): (String, Duration)| {
            let since = self.0.get(&uid).map_or(now, |(since, _)| *since);
            (uid, (since, grace))
        };
        self.0 = pods.into_iter().map(entry).collect();
    }

    /// True if the next eviction has to wait. A hard threshold waits for no grace period.
    pub fn delays(&self, shortage: Shortage, now: Instant) -> bool {
        self.any_within(CLEANUP_TIMEOUT, shortage, now)
    }

    /// True if the eviction of a pod that uses no more than it requests has to wait.
    pub fn delays_within_request(&self, shortage: Shortage, now: Instant) -> bool {
        self.any_within(SLOW_CLEANUP_TIMEOUT, shortage, now)
    }

    fn any_within(&self, timeout: Duration, shortage: Shortage, now: Instant) -> bool {
        self.0.values().any(|&(since, grace)| {
            let grace = if shortage.is_soft { grace } else { Duration::ZERO };
            now - since < timeout.saturating_add(grace)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::Signal;
    use super::*;

    #[test]
    fn an_eviction_waits_for_the_last_one_but_not_for_ever() {
        let (mut leaving, start) = (Leaving::default(), Instant::now());
        for (second, uids, delays_hard, delays_soft) in [
            (0, "", false, false),
            (10, "a", true, true),
            (39, "a", true, true),
            (40, "a", false, true),
            (100, "a", false, false),
            (110, "a b", true, true),
            (120, "a", false, false),
        ] {
            let now = start + Duration::from_secs(second);
            let pods = uids.split_whitespace().map(|uid| (uid.to_owned(), Duration::from_secs(60)));
            leaving.update(pods.collect(), now);
            let shortage = |is_soft| Shortage {
                signal: Signal::Disk,
                is_soft,
                spares_small_pods: false,
                threshold: 1,
                available: 0,
            };
            let found = [false, true].map(|is_soft| leaving.delays(shortage(is_soft), now));
            assert_eq!(found, [delays_hard, delays_soft], "at {second} s");
        }
    }

    #[test]
    fn a_pod_within_its_request_waits_longer_for_one_that_is_slow_to_leave() {
        let (mut leaving, start) = (Leaving::default(), Instant::now());
        let hard = Shortage {
            signal: Signal::Memory,
            is_soft: false,
            spares_small_pods: false,
            threshold: 1,
            available: 0,
        };
        assert!(!leaving.delays_within_request(hard, start));
        leaving.update(vec![("a".to_owned(), Duration::ZERO)], start);
        for (second, delays) in [(64, true), (299, true), (300, false)] {
            let now = start + Duration::from_secs(second);
            assert_eq!(leaving.delays_within_request(hard, now), delays, "at {second} s");
        }
    }
}
