//! The cgroup above all pods of a node, whose limits keep them from the share of the host.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use runtime_contract::{PodsUsage, Resources};

use super::running::{file, number};
use super::{create, is_unified, limits_processes, remove_if_empty};

#[derive(Debug)]
pub(crate) struct AllPods {
    /// The group of new pods, then any other in which pods may still run.
    groups: Vec<String>,
    /// Held while a group is created or limited.
    limits: Mutex<Resources>,
}

impl AllPods {
    pub(crate) fn new(group: String, others: impl IntoIterator<Item = String>) -> Self {
        let mut groups = vec![group];
        groups.extend(others);
        groups.dedup();
        Self { groups, limits: Mutex::default() }
    }

    pub(crate) fn path(&self) -> &str {
        &self.groups[0]
    }

    pub(crate) fn groups(&self) -> &[String] {
        &self.groups
    }

    pub(crate) fn cpu_shares(&self) -> Option<u64> {
        self.limits().cpu_shares
    }

    /// Creates the group before a pod's own, so that a node without pods has none. Blocking.
    pub(crate) fn provide(&self) -> io::Result<()> {
        let limits = self.limits();
        if exists(self.path()) { Ok(()) } else { limit(self.path(), limits.clone()) }
    }

    /// Limits the groups that exist, and later ones. Blocking.
    pub(crate) fn bound(&self, wanted: Resources) -> io::Result<()> {
        let mut limits = self.limits();
        *limits = wanted;
        let mut result = Ok(());
        for group in self.groups.iter().filter(|group| exists(group)) {
            result = result.and(limit(group, limits.clone()));
        }
        result
    }

    /// Removes the other groups once their last pod has gone. Blocking.
    pub(crate) fn remove_former(&self) {
        let _limits = self.limits();
        self.groups[1..].iter().for_each(|group| remove_if_empty(group));
    }

    pub(crate) fn usage(&self) -> Option<PodsUsage> {
        self.groups.iter().filter_map(|group| usage(group)).reduce(|sum, one| PodsUsage {
            memory_bytes: sum.memory_bytes + one.memory_bytes,
            tasks: sum.tasks + one.tasks,
        })
    }

    fn limits(&self) -> MutexGuard<'_, Resources> {
        self.limits.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn exists(group: &str) -> bool {
    ["memory.stat", "pids.max"].iter().any(|name| file(group, name).exists())
}

fn limit(group: &str, mut limits: Resources) -> io::Result<()> {
    let postponed = postpone_memory(group, &mut limits);
    limits.pids_limit.take_if(|_| !limits_processes());
    create(group, &limits).and(postponed)
}

/// Takes out a limit of memory for which the kernel would kill, and then fails: eviction chooses better.
pub(crate) fn postpone_memory(group: &str, limits: &mut Resources) -> io::Result<()> {
    let used = usage(group).unwrap_or_default().memory_bytes;
    let postponed = limits.memory_limit_bytes.take_if(|limit| limit.unsigned_abs() < used);
    postponed.map_or(Ok(()), |limit| {
        Err(io::Error::other(format!("pods use {used} bytes of memory, and may have {limit}")))
    })
}

pub(crate) fn usage(group: &str) -> Option<PodsUsage> {
    let (total, caches): (_, &[&str]) = match is_unified() {
        true => ("memory.current", &["active_file", "inactive_file", "slab_reclaimable"]),
        false => ("memory.usage_in_bytes", &["total_active_file", "total_inactive_file"]),
    };
    let total = number(group, total, "")?;
    let caches = caches.iter().filter_map(|key| number(group, "memory.stat", key));
    Some(PodsUsage {
        memory_bytes: caches.fold(total, u64::saturating_sub),
        tasks: number(group, "pids.current", "").unwrap_or(0),
    })
}
