//! The count of one quota.

use std::collections::BTreeSet;
use std::time::Duration;

use client::light::Pod;
use client::{Cache, Delta, ObjectKey};
use kube::Resource;
use kube::api::ListParams;
use objects::quantity::Quantity;
use objects::quota::{Amounts, counted_resource, depends_on_spec, in_scope, usage};
use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::monitors::{Monitors, limits, queue_counting, resources};
use crate::context::Context;
use crate::dynamic::{Item, Kind};
use crate::error::{Result, failed};
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{Light, Quota};
use crate::{listing, write};

/// Interval of counts without a change, as upstream: a deleted pod stops counting by the clock.
const RESYNC: Duration = Duration::from_secs(300);
/// Pause after a count as a multiple of its duration, so that a busy namespace is not listed non-stop.
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(2);

pub async fn run(context: Context) {
    let quotas = context.caches.lazy.of::<Quota>();
    Controller::new(&context, Quotas { quotas: quotas.clone(), monitors: Monitors::default() })
        .watches::<Pod>(move |delta, queue| {
            let state = |pod: &Pod| {
                (
                    pod.is_finished(),
                    pod.metadata.generation,
                    pod.condition("PodResizeInProgress").is_some(),
                    pod.status.observed_generation,
                )
            };
            if !matches!(delta, Delta::Updated { old, new } if state(old) == state(new)) {
                queue_counting(quotas.list_namespace(delta.object().namespace()), "pods", queue);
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
        let (mut used, mut failure) = (Map::new(), Ok(()));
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
        let written = write_status(api, quota, status(quota, used)).await;
        tokio::time::sleep(pause).await;
        written.and(failure)?;
        Ok(Some(if is_complete { RESYNC } else { api.context.timings.discovery_interval }))
    }

    fn forget(&self, _key: &ObjectKey) {
        let quotas = self.quotas.list();
        let wanted: BTreeSet<&str> = quotas.iter().flat_map(|quota| resources(quota)).collect();
        self.monitors.retain(|resource| wanted.contains(resource));
    }
}

/// The usage of those limits that objects of `kind` count against.
async fn count(api: &Session, quota: &Quota, kind: &Kind) -> Result<Amounts> {
    let (resource, namespace, now) = (kind.group_resource(), quota.namespace(), api.now());
    let mut total: Amounts = limits(quota)
        .filter(|limit| counted_resource(limit) == Some(&resource))
        .map(|limit| (limit.to_owned(), Quantity::ZERO))
        .collect();
    let scopes = json!({"spec": quota.spec});
    let mut add = |object: &Value| {
        if in_scope(&scopes, &resource, object) {
            for (limit, amount) in usage(&resource, object, now) {
                total.entry(limit).and_modify(|sum| *sum = *sum + amount);
            }
        }
    };
    if depends_on_spec(&resource) {
        let path = Item::url_path(&kind.resource, Some(namespace));
        listing::for_each(&api.client, &path, ListParams::default(), &mut add).await?;
    } else {
        let listed = kind.list(&api.client, namespace).await;
        listed
            .map_err(failed(|| format!("list {resource}")))?
            .iter()
            .for_each(|_| add(&Value::Null));
    }
    Ok(total)
}

/// Writes from the cached quota: upstream's role may not get one.
async fn write_status(api: &Session, quota: &Quota, status: Value) -> Result<()> {
    if status == quota.status {
        return Ok(());
    }
    let object = json!({"metadata": quota.metadata, "spec": quota.spec, "status": status});
    let (namespace, name) = (quota.namespace(), quota.name());
    let written =
        write::replace::<Quota>(&api.client, namespace, name, Some("status"), &object).await;
    written.map(drop).map_err(failed(|| format!("update ResourceQuota {name}")))
}

/// Limits that could not be counted keep their last figure.
fn status(quota: &Quota, mut used: Map<String, Value>) -> Value {
    for limit in limits(quota) {
        if let Some(last) = quota.status["used"].get(limit) {
            used.entry(limit).or_insert_with(|| last.clone());
        }
    }
    let mut status =
        json!({"hard": quota.spec["hard"], "used": (!used.is_empty()).then_some(used)});
    objects::object::drop_nulls(&mut status);
    status
}
