//! The control plane's task, which writes addresses into the statuses of Services.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use client::Cache;
use client::cache::Config as Selectors;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::pool::{Assigned, Pool};
use crate::Notices;
use crate::notices::Reported;
use crate::objects::{Object, SERVICE, by_age, items, parsed, publication};

const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Tells nodes that the addresses are theirs to announce, not those of another load balancer.
const CONDITION: &str = "coracle.io/AddressFromPool";

/// Serves the Services without a `loadBalancerClass` until `stop`.
pub async fn allocate(client: kube::Client, notices: Notices, pool: Pool, stop: CancellationToken) {
    let wake = Arc::default();
    let cache = watch(&client, &wake, &stop);
    stop.run_until_cancelled(cache.synced()).await;
    let (mut assigned, mut reported) = (Assigned::new(), Reported::default());
    while !stop.is_cancelled() {
        let mut services = by_age(&cache);
        services.retain(|service| parsed(&service.spec)["loadBalancerClass"].is_null());
        let faults;
        (assigned, faults) = pool.assign(&services, &assigned);
        reported.update(&notices, SERVICE, faults);
        let mut is_done = true;
        for service in &services {
            let addresses = assigned.get(&service.metadata.uid).map_or(&[][..], Vec::as_slice);
            if service.published() != addresses || allocated(service) != addresses {
                is_done &=
                    SERVICE.patch_status(&client, service, patch(service, addresses)).await.is_ok();
            }
        }
        tokio::select! {
            () = stop.cancelled() => {}
            () = wake.notified() => {}
            () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
        }
    }
}

pub(super) fn watch(
    client: &kube::Client,
    wake: &Arc<Notify>,
    stop: &CancellationToken,
) -> Cache<Object> {
    SERVICE.watch(client, Selectors::fields("spec.type=LoadBalancer"), wake, stop)
}

/// The addresses that a Service has from the pool.
pub(super) fn allocated(service: &Object) -> Vec<IpAddr> {
    let (status, addresses) = (parsed(&service.status), service.published());
    let names_them =
        |one: &Value| one["type"] == CONDITION && one["message"] == message(&addresses);
    if items(&status["conditions"]).iter().any(names_them) { addresses } else { Vec::new() }
}

fn message(addresses: &[IpAddr]) -> String {
    Vec::from_iter(addresses.iter().map(IpAddr::to_string)).join(", ")
}

fn patch(service: &Object, addresses: &[IpAddr]) -> Value {
    let mut conditions = items(&parsed(&service.status)["conditions"]).to_vec();
    conditions.retain(|one| one["type"] != CONDITION);
    if !addresses.is_empty() {
        conditions.push(json!({
            "type": CONDITION,
            "status": "True",
            "reason": "Allocated",
            "message": message(addresses),
            "lastTransitionTime": format!("{:.0}", jiff::Timestamp::now()),
        }));
    }
    let mut patch = publication(addresses);
    patch["status"]["conditions"] = conditions.into();
    patch
}
