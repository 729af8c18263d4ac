//! The reconcile of one range.

use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use kube::api::ListParams;
use serde_json::json;

use super::object::{Address, ServiceCidr};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

const FINALIZER: &str = "networking.k8s.io/service-cidr-finalizer";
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
        match (&range.metadata.deletion_timestamp, range.has_finalizer(FINALIZER)) {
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
                if base::time::until(deleted.0, api.now()) < GRACE {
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
    let mut new = range.status.clone();
    new.conditions.set("Ready", status, reason, message, api.now());
    if new.conditions == range.status.conditions {
        return Ok(());
    }
    let status = json!({"status": {"conditions": [new.conditions.get("Ready")]}});
    api.apply("service-cidr-controller", range, status).await
}

fn covers(range: &ServiceCidr, address: IpAddr) -> bool {
    range
        .spec
        .cidrs
        .iter()
        .flat_map(|cidr| cidr.parse::<IpNet>())
        .any(|cidr| cidr.contains(&address))
}

async fn is_needed(api: &Session, range: &ServiceCidr) -> Result<bool> {
    let mut staying = api.cache::<ServiceCidr>().list();
    staying.retain(|other| !other.is_terminating());
    let allocated =
        ListParams::default().labels("ipaddress.kubernetes.io/managed-by=ipallocator.k8s.io");
    let mut is_needed = false;
    let check = |object: Address| {
        is_needed |= object.name().parse().is_ok_and(|address| {
            covers(range, address) && !staying.iter().any(|other| covers(other, address))
        });
    };
    api.objects::<Address>("").for_each_selected(allocated, check).await?;
    Ok(is_needed)
}
