//! Eviction thresholds.

use std::str::FromStr;
use std::time::Duration;

use objects::quantity::Quantity;

use super::Signal;

/// Most disk that a server keeps free by default.
const SERVER_FREE_DISK_BYTES: u64 = 2 << 30;
/// Free space from which a full store accepts writes again, once it has used up its reserve. With a lower
/// threshold, a pod could keep the cluster read-only and never be evicted.
pub(super) const STORE_FREE_DISK_BYTES: u64 = 64 << 20;
/// Upstream's default.
const SERVER_TRANSITION_PERIOD: Duration = Duration::from_secs(300);

#[derive(Clone, Debug)]
pub struct Policy {
    pub thresholds: Vec<Threshold>,
    /// Time for which a node's condition outlasts its cause.
    pub transition_period: Duration,
    /// Longest grace period of a pod that a soft threshold evicts; its own if negative.
    pub max_pod_grace_seconds: i64,
    /// Longest time between measurements.
    pub interval: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Threshold {
    pub signal: Signal,
    pub minimum: Amount,
    /// Margin that must be free above the minimum before evictions end.
    pub reclaim: Amount,
    /// Time for which a soft threshold must be met; `None` for a hard one.
    pub grace_period: Option<Duration>,
    /// True if no pod is evicted that would free little. Thresholds from flags are upstream's, and spare none.
    pub spares_small_pods: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Amount {
    Absolute(u64),
    Percent(f64),
}

impl Policy {
    /// The defaults of a host that exists to run pods, with a disk of this size.
    pub fn of_server(disk_bytes: u64) -> Self {
        let policy = Self::keeping_free(disk_bytes, SERVER_FREE_DISK_BYTES);
        Self { transition_period: SERVER_TRANSITION_PERIOD, ..policy }
    }

    /// The highest threshold of a signal whose resource has this capacity; 0 if there is none.
    pub(crate) fn threshold(&self, signal: Signal, capacity: u64) -> u64 {
        let rules = self.thresholds.iter().filter(|rule| rule.signal == signal);
        rules.map(|rule| rule.minimum.of(capacity)).max().unwrap_or(0)
    }

    /// Keeps 5 % of a disk of this size free, but no more than `most`. Upstream's 10 to 15 % would
    /// evict every pod from a large disk with tens of gigabytes to spare.
    pub fn keeping_free(disk_bytes: u64, most: u64) -> Self {
        let least = STORE_FREE_DISK_BYTES.min(disk_bytes / 4);
        let disk =
            Threshold::hard(Signal::Disk, Amount::Absolute(most.min(disk_bytes / 20).max(least)));
        let thresholds = vec![
            Threshold::hard(Signal::Memory, Amount::Absolute(100 << 20)),
            // Persistent volumes and the host's programs share the disk, and no eviction frees their files.
            Threshold { spares_small_pods: true, ..disk },
            Threshold::hard(Signal::Inodes, Amount::Percent(1.0)),
            Threshold::hard(Signal::Pids, Amount::Percent(5.0)),
        ];
        Self {
            thresholds,
            transition_period: Duration::from_secs(30),
            max_pod_grace_seconds: 0,
            interval: Duration::from_secs(10),
        }
    }
}

impl Threshold {
    pub fn hard(signal: Signal, minimum: Amount) -> Self {
        Self {
            signal,
            minimum,
            reclaim: Amount::Absolute(0),
            grace_period: None,
            spares_small_pods: false,
        }
    }
}

impl Amount {
    pub fn of(self, capacity: u64) -> u64 {
        match self {
            Self::Absolute(amount) => amount,
            Self::Percent(percent) => (capacity as f64 * percent / 100.0) as u64,
        }
    }
}

impl FromStr for Amount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let amount = match text.strip_suffix('%') {
            // As upstream, this turns a threshold off.
            Some("100") => Some(Self::Absolute(0)),
            Some(number) => {
                number.parse().ok().filter(|part| (0.0..100.0).contains(part)).map(Self::Percent)
            }
            None => Quantity::parse(text)
                .ok()
                .and_then(|one| one.value().try_into().ok())
                .map(Self::Absolute),
        };
        amount.ok_or_else(|| format!("{text:?} is not an amount such as 500Mi or 10%"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_keeps_a_twentieth_of_its_disk_free_within_bounds() {
        for (disk_mib, free_mib) in [(128, 32), (512, 64), (20 << 10, 1 << 10), (1 << 20, 2 << 10)]
        {
            let policy = Policy::of_server(disk_mib << 20);
            let wanted = Threshold::hard(Signal::Disk, Amount::Absolute(free_mib << 20));
            let wanted = Threshold { spares_small_pods: true, ..wanted };
            assert!(policy.thresholds.contains(&wanted), "{disk_mib} MiB: {policy:?}");
        }
    }
}
