//! The count of one quota.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base::order::CollectOrdered;
use client::{Cache, Delta, ObjectKey};
use objects::quota::Amounts;
use tokio::time::{sleep, timeout};

use super::charges::Charges;
use super::monitor::{Monitor, RESYNC, Reading};
use super::monitors::Monitors;
use super::object::{Quota, Status};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, lock};

/// Longest wait for a charged object to reach its monitor, after which a list decides. With kube-apiserver the object
/// may never come.
const WATCH_TIMEOUT: Duration = Duration::from_secs(1);

/// Time for a charge to reach the cache of quotas, if its object has reached the monitor first.
const CHARGE_DELAY: Duration = Duration::from_millis(10);

/// Pause after a write, so that the next one takes many deletions at once.
const WRITE_PAUSE: Duration = Duration::from_millis(20);

pub async fn run(context: Context) {
    let charges = Arc::<Mutex<Charges>>::default();
    let quotas = Quotas {
        quotas: context.caches.of::<Quota>(),
        monitors: Monitors::default(),
        charges: charges.clone(),
    };
    Controller::new(&context, quotas)
        .watches::<Quota>(move |delta, _| match delta {
            Delta::Added(new) => lock(&charges).observe(&Quota::default(), new),
            Delta::Updated { old, new } => lock(&charges).observe(old, new),
            Delta::Deleted(old) => lock(&charges).forget(&ObjectKey::of(&**old)),
        })
        .run()
        .await;
}

struct Quotas {
    quotas: Cache<Quota>,
    monitors: Monitors,
    charges: Arc<Mutex<Charges>>,
}

impl Reconciler for Quotas {
    type Object = Quota;
    const ACCOUNT: &'static str = "resourcequota-controller";

    async fn reconcile(&self, api: &Session, quota: &Quota) -> Result<Requeue> {
        let resources = quota.resources();
        self.monitors.retain_tallies(&ObjectKey::of(quota), &resources);
        let mut used = Amounts::new();
        let mut delay = RESYNC;
        let mut failure = Ok(());
        for resource in resources {
            match self.count(api, quota, resource).await {
                Ok(Some(amounts)) => used.extend(amounts),
                Ok(None) => delay = api.context.timings.discovery_interval,
                // A resource that cannot be listed must not keep the others from being limited.
                Err(error) => failure = Err(error),
            }
        }
        self.write_status(api, quota, &used).await.and(failure)?;
        Ok(Some(delay))
    }

    fn forget(&self, key: &ObjectKey) {
        self.monitors.retain_tallies(key, &BTreeSet::new());
        let quotas = self.quotas.list();
        let wanted: BTreeSet<&str> = quotas.iter().flat_map(|it| it.resources()).collect_set();
        self.monitors.retain(|resource| wanted.contains(resource));
    }
}

impl Quotas {
    /// The usage of those limits that `resource` counts against; `None` if it cannot be told now.
    async fn count(&self, api: &Session, quota: &Quota, resource: &str) -> Result<Option<Amounts>> {
        let Some(monitor) = self.monitors.follow(api, resource).await? else { return Ok(None) };
        if let Some(total) = self.read_tally(&monitor, quota, resource).await {
            return Ok(Some(total));
        }
        if monitor.read(quota).is_some() && self.is_outdated(quota) {
            // The result of a list could not be written.
            return Ok(None);
        }
        monitor.list(quota).await.map(Some).inspect_err(|error| {
            // Its definition is gone, or has other versions.
            if error.status().is_some_and(|status| status.code == 404) {
                self.monitors.retain(|running| running != resource);
            }
        })
    }

    /// The total of the quota's tally, if it has one that loses no charge.
    async fn read_tally(
        &self,
        monitor: &Monitor,
        quota: &Quota,
        resource: &str,
    ) -> Option<Amounts> {
        let last_charge = || lock(&self.charges).last(quota, resource);
        let mut reading = monitor.read(quota)?;
        if may_lose_charge(&reading, quota, last_charge()) {
            let _ = timeout(WATCH_TIMEOUT, monitor.reached(last_charge())).await;
            reading = monitor.read(quota)?;
        }
        (!may_lose_charge(&reading, quota, last_charge())).then_some(reading.total)
    }

    /// True if the cache has a later state of the quota, which is then queued.
    fn is_outdated(&self, quota: &Quota) -> bool {
        self.quotas.get(&ObjectKey::of(quota)).is_none_or(|now| now.version() != quota.version())
    }

    /// Writes from the cached quota: upstream's role may not get one.
    async fn write_status(&self, api: &Session, quota: &Quota, used: &Amounts) -> Result<()> {
        let status = next_status(quota, used);
        if status == quota.status {
            return Ok(());
        }
        let rises = used.iter().any(|(limit, amount)| quota.used(limit) < Some(*amount));
        if rises && status.hard == quota.status.hard {
            sleep(CHARGE_DELAY).await;
        }
        if self.is_outdated(quota) {
            return Ok(());
        }
        let written = Quota { status, ..quota.clone() };
        api.replace(&written).await?;
        // A cache that has listed again skips this write, and would not see that a charge has made up for it.
        if let Some(now) = self.quotas.get(&ObjectKey::of(quota)) {
            lock(&self.charges).observe(&written, &now);
        }
        sleep(WRITE_PAUSE).await;
        Ok(())
    }
}

fn may_lose_charge(reading: &Reading, quota: &Quota, last_charge: u64) -> bool {
    reading.version < last_charge
        && reading.total.iter().any(|(limit, amount)| Some(*amount) < quota.used(limit))
}

/// Limits that could not be counted keep their last figure, and equal amounts keep their notation.
fn next_status(quota: &Quota, counted: &Amounts) -> Status {
    let mut used = quota.status.used.clone();
    used.retain(|limit, _| quota.spec.hard.contains_key(limit));
    for (limit, amount) in counted {
        if quota.used(limit) != Some(*amount) {
            used.insert(limit.clone(), amount.to_string().into());
        }
    }
    Status { hard: quota.spec.hard.clone(), used }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tally_that_is_behind_the_last_charge_lowers_nothing() {
        let mut quota = Quota::default();
        quota.status.used.insert("pods".into(), "5".into());
        for (pods, version, expected) in [("4", 9, true), ("4", 10, false), ("5", 9, false)] {
            let total = Amounts::from([("pods".into(), pods.parse().unwrap())]);
            assert_eq!(may_lose_charge(&Reading { total, version }, &quota, 10), expected);
        }
    }
}
