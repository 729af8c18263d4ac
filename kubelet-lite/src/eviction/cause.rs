//! The share of pods in a lack of disk space, from two measurements. Pure.
//!
//! Persistent volumes, images and the host's programs fill the same disk, and no eviction frees their files.

use std::collections::BTreeMap;

use base::order::CollectOrdered;

use super::policy::STORE_FREE_DISK_BYTES;

/// The disk at one time, in bytes.
#[derive(Clone, Debug)]
pub struct Sample {
    pub available: u64,
    /// The use of each pod that can be evicted, by its uid.
    pub pods: BTreeMap<String, u64>,
}

impl Sample {
    /// The part of each pod's use that counts for its eviction. That is all of it if evictions can cure the
    /// shortage, and otherwise what the pod has added since `before`.
    pub fn counted(&self, before: &Self, threshold: u64) -> BTreeMap<String, u64> {
        let of_others = before.attainable().saturating_sub(self.attainable());
        let is_outpaced = of_others > 0 && of_others >= self.of_pods();
        // A store without space needs whatever can be had.
        let is_out_of_reach =
            self.attainable() < threshold && self.available >= STORE_FREE_DISK_BYTES;
        let count = |(uid, used): (&String, &u64)| {
            let former = before.pods.get(uid).filter(|_| is_outpaced || is_out_of_reach);
            (uid.clone(), used.saturating_sub(former.copied().unwrap_or(0)))
        };
        self.pods.iter().map(count).collect_map()
    }

    fn of_pods(&self) -> u64 {
        self.pods.values().copied().fold(0, u64::saturating_add)
    }

    /// The free space if all pods were evicted.
    fn attainable(&self) -> u64 {
        self.available.saturating_add(self.of_pods())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_that_has_not_grown_counts_only_if_its_eviction_helps() {
        let sample = |(available, uses): (u64, [u64; 2])| Sample {
            available: available << 20,
            pods: BTreeMap::from([("a".into(), uses[0] << 20), ("b".into(), uses[1] << 20)]),
        };
        for (case, before, now, expected) in [
            ("a pod fills it", (2000, [300, 0]), (900, [300, 1100]), [300, 1100]),
            ("a claim fills it", (2000, [300, 0]), (0, [300, 0]), [0, 0]),
            ("a claim, beside a huge pod", (2000, [9000, 0]), (900, [9000, 0]), [9000, 0]),
            ("a claim, and then a pod", (2000, [300, 0]), (0, [300, 400]), [0, 400]),
            ("low from the start", (500, [300, 0]), (500, [300, 0]), [0, 0]),
            ("full from the start", (0, [300, 0]), (0, [300, 0]), [300, 0]),
            ("freed, and filled again", (0, [300, 400]), (0, [300, 0]), [0, 0]),
        ] {
            let counted = sample(now).counted(&sample(before), 1000 << 20);
            assert_eq!([counted["a"] >> 20, counted["b"] >> 20], expected, "{case}");
        }
    }
}
