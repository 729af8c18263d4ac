//! The count of one quota.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::order::CollectOrdered;
use client::light::Pod;
use client::{Cache, Delta, ObjectKey};
use objects::quantity::Quantity;
use objects::quota::{Amounts, counted_resource, depends_on_spec, in_scope, usage};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::monitors::{Monitors, counts, limits, resources};
use super::object::{Quota, Status};
use crate::context::Context;
use crate::error::Result;
use crate::kit::dynamic::Kind;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

/// Interval of counts without a change, as upstream: a deleted pod stops counting by the clock.
const RESYNC: Duration = Duration::from_secs(300);
/// Pause after a count as a multiple of its duration, so that a busy namespace is not listed non-stop.
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(2);

pub async fn run(context: Context) {
    let quotas = context.caches.of::<Quota>();
    Controller::new(&context, Quotas { quotas, monitors: Monitors::default() })
        .watches::<Pod>(|delta, api| {
            let state = |pod: &Pod| {
                (
                    pod.is_finished(),
                    pod.metadata.generation,
                    pod.condition("PodResizeInProgress").is_some(),
                    pod.status.observed_generation,
                )
            };
            if !matches!(delta, Delta::Updated { old, new } if state(old) == state(new)) {
                api.queue_in(delta.object().namespace(), counts("pods"));
            }
        })
        .run()
        .await;
}

struct Quotas {
    quotas: Cache<Quota>,
    monitors: Monitors,
}

impl Reconciler for Quotas {
    type Object = Quota;
    const ACCOUNT: &'static str = "resourcequota-controller";

    async fn reconcile(&self, api: &Session, quota: &Quota) -> Result<Requeue> {
        let (begun, wanted) = (Instant::now(), resources(quota));
        let kinds = self.monitors.follow(api, &wanted).await?;
        let is_complete = kinds.len() == wanted.len();
        let (mut used, mut failure) = (BTreeMap::new(), Ok(()));
        for kind in kinds {
            // A resource that cannot be listed must not keep the others from being limited.
            match count(api, quota, &kind).await {
                Ok(amounts) => used.extend(
                    amounts.into_iter().map(|(limit, amount)| (limit, amount.to_string().into())),
                ),
                Err(error) => {
                    self.monitors.retain(|resource| resource != kind.group_resource());
                    failure = Err(error);
                }
            }
        }
        let pause = (begun.elapsed() * PAUSE_FACTOR).min(MAX_PAUSE);
        let written = write_status(api, quota, used).await;
        tokio::time::sleep(pause).await;
        written.and(failure)?;
        Ok(Some(if is_complete { RESYNC } else { api.context.timings.discovery_interval }))
    }

    fn forget(&self, _key: &ObjectKey) {
        let quotas = self.quotas.list();
        let wanted: BTreeSet<&str> = quotas.iter().flat_map(|quota| resources(quota)).collect_set();
        self.monitors.retain(|resource| wanted.contains(resource));
    }
}

/// The usage of those limits that objects of `kind` count against.
async fn count(api: &Session, quota: &Quota, kind: &Kind) -> Result<Amounts> {
    let (resource, namespace, now) = (kind.group_resource(), quota.namespace(), api.now());
    let mut total: Amounts = limits(quota)
        .filter(|limit| counted_resource(limit) == Some(&resource))
        .map(|limit| (limit.to_owned(), Quantity::ZERO))
        .collect_map();
    let scopes = json!({"spec": quota.spec});
    let mut add = |object: Value| {
        if in_scope(&scopes, &resource, &object) {
            for (limit, amount) in usage(&resource, &object, now) {
                total.entry(limit).and_modify(|sum| *sum = *sum + amount);
            }
        }
    };
    let objects = kind.objects(&api.client, namespace);
    if depends_on_spec(&resource) {
        objects.for_each(add).await?;
    } else {
        objects.for_each_item(|_| add(Value::Null)).await?;
    }
    Ok(total)
}

/// Writes from the cached quota: upstream's role may not get one.
async fn write_status(
    api: &Session,
    quota: &Quota,
    mut used: BTreeMap<String, Value>,
) -> Result<()> {
    // Limits that could not be counted keep their last figure.
    for (limit, last) in
        quota.status.used.iter().filter(|(limit, _)| quota.spec.hard.contains_key(*limit))
    {
        used.entry(limit.clone()).or_insert_with(|| last.clone());
    }
    let status = Status { hard: quota.spec.hard.clone(), used };
    if status == quota.status {
        return Ok(());
    }
    api.replace(&Quota { status, ..quota.clone() }).await
}
