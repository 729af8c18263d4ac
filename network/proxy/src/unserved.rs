//! Events for Ingresses and LoadBalancer Services that nobody serves, which would otherwise wait in silence.
//!
//! It watches three kinds that an idle cluster rarely has, and has no timer while nothing waits.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::Cache;
use client::cache::Config as Selectors;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::Notices;
use crate::edge::writes::Write;
use crate::ingress::{Ingress, IngressClass, status, unserved};
use crate::load_balancer;
use crate::notices::{Fault, Reported};
use crate::objects::{name, namespace, watch};
use crate::reminders::Reminders;
use crate::views::Service;

/// Pause before a pass. The other objects of a manifest arrive within it, and another server's status.
const PASS_PAUSE: Duration = Duration::from_millis(300);
/// Time for another load balancer to write a status. Unlike a class, nothing else tells that there is one.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// A webhook may refuse one status for ever, which must not hold up the others.
const WITHDRAWAL_TRIES: u32 = 30;
const NO_POOL: &str = "no load balancer gives this Service an address: a cluster with --isolated has one, also \
    without root; as root, --load-balancer-pool or --load-balancer-on-nodes adds one; its node ports work without one";

/// The built-in add-ons that this process runs.
#[derive(Clone, Copy)]
pub struct AddOns {
    pub has_ingress: bool,
    pub has_pool: bool,
}

/// Runs until `stop`.
pub fn report(
    client: kube::Client,
    notices: Notices,
    add_ons: AddOns,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // Its caches end with this call, also after a panic.
        let stop = stop.child_token();
        let _caches = stop.clone().drop_guard();
        let both = async {
            tokio::join!(ingresses(&client, &notices, add_ons.has_ingress, &stop), async {
                if !add_ons.has_pool {
                    services(&client, &notices, &stop).await;
                }
            })
        };
        stop.run_until_cancelled(both).await;
    })
}

/// For simulated pods, which no add-on serves. Runs until `stop`.
pub async fn report_ingresses(client: kube::Client, notices: Notices, stop: CancellationToken) {
    report(client, notices, AddOns { has_ingress: false, has_pool: true }, stop).await;
}

/// Empties the statuses in which a proxy that is now off has left an error.
///
/// It does so only once, because another server may still have a proxy, which writes them again.
pub fn withdraw_errors(client: kube::Client) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let stop = CancellationToken::new();
        let _cache = stop.clone().drop_guard();
        let wake = Arc::<Notify>::default();
        let cache: Cache<Ingress> = watch(&client, Selectors::default(), &wake, &stop);
        cache.synced().await;
        for listed in cache.list() {
            for tries_left in (0..WITHDRAWAL_TRIES).rev() {
                let Some(write) = due_withdrawal(&cache, &listed) else { break };
                let Err(error) = write.send(&client).await else { break };
                if tries_left == 0 {
                    tracing::warn!(?error, "an outdated error stays in {}", write.path);
                }
                sleep(RETRY_PAUSE).await;
            }
        }
    })
}

/// The write for the newest version of an Ingress.
fn due_withdrawal(cache: &Cache<Ingress>, listed: &Ingress) -> Option<Write> {
    let present = cache.find(namespace(listed), name(listed))?;
    status::withdrawal(&present)
}

async fn ingresses(
    client: &kube::Client,
    notices: &Notices,
    is_on: bool,
    stop: &CancellationToken,
) {
    let (wake, mut reported) = (Arc::<Notify>::default(), Reported::default());
    let ingresses: Cache<Ingress> = watch(client, Selectors::default(), &wake, stop);
    wake.notified().await;
    let classes: Cache<IngressClass> = watch(client, Selectors::default(), &wake, stop);
    classes.synced().await;
    let mut reminders = Reminders::default();
    loop {
        sleep(PASS_PAUSE).await;
        let mut faults = vec![];
        let owner = crate::ingress::classes::owner(&classes);
        for object in ingresses.list() {
            let message = unserved(&object, &classes, &owner, is_on);
            faults.extend(message.map(|message| Fault { object, reason: "NoController", message }));
        }
        reminders.update(&faults);
        reported.update(notices, faults);
        tokio::select! {
            () = wake.notified() => {}
            () = reminders.repeat(|it| notices.remind(it)) => {}
        }
    }
}

async fn services(client: &kube::Client, notices: &Notices, stop: &CancellationToken) {
    let (wake, mut reported) = (Arc::<Notify>::default(), Reported::default());
    let cache = load_balancer::watch(client, &wake, stop);
    let mut since = HashMap::<Option<String>, Instant>::new();
    loop {
        let (known, mut faults) = (std::mem::take(&mut since), vec![]);
        for object in waiting(cache.list()) {
            let start = known.get(&object.metadata.uid).copied().unwrap_or_else(Instant::now);
            since.insert(object.metadata.uid.clone(), start);
            if start.elapsed() >= STATUS_TIMEOUT {
                faults.push(Fault { object, reason: "NoController", message: NO_POOL.to_owned() });
            }
        }
        let is_settled = faults.len() == since.len();
        reported.update(notices, faults);
        if is_settled {
            wake.notified().await;
        }
        sleep(PASS_PAUSE).await;
    }
}

/// The Services without a class, unless the status of one shows that they have a load balancer.
fn waiting(mut services: Vec<Arc<Service>>) -> Vec<Arc<Service>> {
    services.retain(|service| service.spec.load_balancer_class.is_none());
    let is_served = services.iter().any(|one| !one.status.load_balancer.ingress.is_empty());
    if is_served { Vec::new() } else { services }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_class_or_a_status_tells_of_another_load_balancer() {
        let service = |class: Option<&str>, host: Option<&str>| -> Arc<Service> {
            let published = Vec::from_iter(host.map(|name| json!({"hostname": name})));
            crate::objects::of(json!({
                "metadata": {},
                "spec": {"loadBalancerClass": class},
                "status": {"loadBalancer": {"ingress": published}},
            }))
        };
        let (class, host) = (Some("other"), Some("lb.test"));
        for (other, expected) in
            [(service(class, None), 1), (service(class, host), 1), (service(None, host), 0)]
        {
            assert_eq!(waiting(vec![service(None, None), other]).len(), expected);
        }
    }
}
