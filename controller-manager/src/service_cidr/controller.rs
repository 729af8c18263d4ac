//! The reconcile of one range.

use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use kube::api::ListParams;
use objects::condition;
use objects::fields::{items, text};
use serde_json::json;

use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::listing;
use crate::objects::{Light, ServiceCidr};

const FINALIZER: &str = "networking.k8s.io/service-cidr-finalizer";
const ADDRESSES: &str = "/apis/networking.k8s.io/v1/ipaddresses";
/// Time for allocations that began before a deletion to be stored, and between looks at what is left.
const GRACE: Duration = Duration::from_secs(5);

pub async fn run(context: Context) {
    Controller::new(&context, Ranges).run().await;
}

struct Ranges;

impl Reconciler for Ranges {
    type Object = ServiceCidr;
    const ACCOUNT: &'static str = "service-cidrs-controller";
    const WORKERS: usize = 1;

    /// The API server keeps its own range, and allocates from it with or without the object.
    fn concerns(range: &ServiceCidr) -> bool {
        range.name() != "kubernetes" || range.is_terminating()
    }

    async fn reconcile(&self, api: &Session, range: &ServiceCidr) -> Result<Requeue> {
        let mut finalizers = range.metadata.finalizers.clone().unwrap_or_default();
        let is_held = finalizers.iter().any(|finalizer| finalizer == FINALIZER);
        match (&range.metadata.deletion_timestamp, is_held) {
            (None, false) => finalizers.push(FINALIZER.to_owned()),
            (None, true) => {
                return set_ready(api, range, "True", "", "Kubernetes Service CIDR is ready")
                    .await
                    .map(|()| None);
            }
            (Some(_), false) => return Ok(None),
            (Some(deleted), true) => {
                if is_needed(api, range).await? {
                    let message = "There are still IPAddresses referencing the ServiceCIDR, please \
                                   remove them or create a new ServiceCIDR";
                    set_ready(api, range, "False", "Terminating", message).await?;
                    return Ok(Some(GRACE));
                }
                if api.now().duration_since(deleted.0).unsigned_abs() < GRACE {
                    return Ok(Some(GRACE));
                }
                finalizers.retain(|finalizer| finalizer != FINALIZER);
            }
        }
        api.update(range, json!({"metadata": {"finalizers": finalizers}})).await.map(|()| None)
    }
}

async fn set_ready(
    api: &Session,
    range: &ServiceCidr,
    status: &str,
    reason: &str,
    message: &str,
) -> Result<()> {
    let mut object = json!({"status": range.status});
    let ready = json!({"type": "Ready", "status": status, "reason": reason, "message": message});
    condition::set(&mut object, ready, api.now());
    api.set_status(range, &range.status, &object["status"]).await
}

fn covers(range: &ServiceCidr, address: IpAddr) -> bool {
    let covers = |cidr| text(cidr, "").parse::<IpNet>().is_ok_and(|cidr| cidr.contains(&address));
    items(&range.spec, "cidrs").iter().any(covers)
}

async fn is_needed(api: &Session, range: &ServiceCidr) -> Result<bool> {
    let mut staying = api.cache::<ServiceCidr>().list();
    staying.retain(|other| !other.is_terminating());
    let allocated =
        ListParams::default().labels("ipaddress.kubernetes.io/managed-by=ipallocator.k8s.io");
    let mut is_needed = false;
    listing::for_each(&api.client, ADDRESSES, allocated, &mut |object| {
        is_needed |= text(object, "metadata.name").parse().is_ok_and(|address| {
            covers(range, address) && !staying.iter().any(|other| covers(other, address))
        });
    })
    .await?;
    Ok(is_needed)
}
