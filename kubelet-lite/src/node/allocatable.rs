//! The share of a node that pods get, as upstream divides it.
//!
//! ```text
//! ├─ reserved ─┼─ huge pages ─┼─ hard eviction threshold ─┼─ allocatable ─┤  capacity
//!                             └───────── limit of the cgroup of all pods ─┘
//! ```

use super::machine::Capacity;
use crate::KubeletConfig;
use crate::pod::qos::cpu_shares;
use crate::pod::shared::Shared;
use crate::runtime::Resources;

/// Most memory that a server or agent reserves by default.
const MAX_DEFAULT_MEMORY_BYTES: u64 = 512 << 20;

/// The memory that a server or agent keeps for itself and the system by default: a third of a small machine.
pub fn default_reserved_memory(capacity_bytes: u64) -> u64 {
    (capacity_bytes / 3).min(MAX_DEFAULT_MEMORY_BYTES) >> 20 << 20
}

/// The process ids that a node with real pods keeps for the host by default.
pub fn default_reserved_pids(capacity: u64) -> u64 {
    capacity / 10
}

impl KubeletConfig {
    /// The resources that pods may request.
    pub fn allocatable(&self) -> Capacity {
        self.of_pods().without(&self.eviction_margin)
    }

    /// The resources that all pods together may use.
    pub(crate) fn of_pods(&self) -> Capacity {
        of_pods(&self.capacity, &self.reserved)
    }
}

fn of_pods(capacity: &Capacity, reserved: &Capacity) -> Capacity {
    let memory_bytes = capacity.huge_pages.values().copied().fold(0, u64::saturating_add);
    capacity.without(reserved).without(&Capacity { memory_bytes, ..Capacity::default() })
}

/// A reservation that leaves nothing sets no limit: no pod with a request is admitted then, and others still run.
fn limits(share: &Capacity) -> Resources {
    let positive = |amount: u64| i64::try_from(amount).ok().filter(|amount| *amount > 0);
    Resources {
        cpu_shares: Some(cpu_shares(positive(share.milli_cpu).unwrap_or(0))),
        memory_limit_bytes: positive(share.memory_bytes),
        pids_limit: positive(share.pids),
        ..Resources::default()
    }
}

/// Has the runtime limit all pods together. Returns once it has.
pub(crate) async fn enforce(shared: &Shared) {
    let (config, mut has_warned) = (&shared.config, false);
    while let Err(error) = config.runtime.bound_pods(limits(&config.of_pods())).await {
        if !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(%error, "pods are not limited as a whole yet");
        }
        tokio::time::sleep(config.eviction.interval).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_get_neither_reservations_nor_the_memory_of_huge_pages() {
        let capacity = Capacity {
            milli_cpu: 2000,
            memory_bytes: 1000,
            pids: 500,
            huge_pages: [(2, 100)].into(),
            ..Capacity::default()
        };
        for (memory_bytes, wanted) in [(200, Some(700)), (900, None)] {
            let reserved =
                Capacity { milli_cpu: 500, memory_bytes, pids: 50, ..Capacity::default() };
            let found = limits(&of_pods(&capacity, &reserved));
            assert_eq!(
                (found.cpu_shares, found.memory_limit_bytes, found.pids_limit),
                (Some(1536), wanted, Some(450))
            );
        }
    }

    #[test]
    fn a_small_machine_keeps_a_third() {
        for (mebibytes, wanted) in [(963, 321), (2048, 512), (65_536, 512)] {
            assert_eq!(default_reserved_memory(mebibytes << 20), wanted << 20);
        }
    }
}
