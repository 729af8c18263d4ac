//! The machine's side of a standby Ingress: its ports on loopback, and its address for DNS.
//!
//! Both exist only while an Ingress needs them. The ports keep other programs from listening on the same numbers at all
//! addresses, and names below `localhost` otherwise lead to the first node, where an installed controller listens.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::Cache;
use client::cache::Config as Selectors;
use kube::core::Request;
use network::isolation::{self, STANDBY_SLICE};
use serde_json::json;
use tokio::sync::Notify;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::loopback::Loopback;
use super::machine::RETRY_PAUSE;
use super::standby_ports::Ports;
use crate::Notices;
use crate::ingress::Ingress;
use crate::notices::{Fault, Reported};
use crate::objects::{ensure, patch_status, publication, watch};

const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices";
/// The history leaves out slices whose manager has this ending. Otherwise `undo` would take this one for the user's.
const MANAGER: &str = "coracle-standby-controller.k8s.io";
/// Time after which a slice that somebody has deleted is back.
const REPAIR_PERIOD: Duration = Duration::from_secs(30);

#[derive(Clone, Copy)]
pub struct Standby {
    /// If false, only what the standby of an earlier start has published is removed.
    pub is_on: bool,
    /// The cluster's /24 on the machine's loopback. `None` if the machine reaches the nodes' gateway.
    pub loopback: Option<Ipv4Addr>,
}

impl Standby {
    /// Follows the Ingresses until `stop`. Its ports are free when it returns.
    pub fn run(
        self,
        client: kube::Client,
        notices: Notices,
        stop: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut ports = Ports::default();
            stop.run_until_cancelled(self.follow(&client, &notices, &mut ports)).await;
            ports.close().await;
        })
    }

    async fn follow(self, client: &kube::Client, notices: &Notices, ports: &mut Ports) {
        let caches = CancellationToken::new().drop_guard();
        let gateway = IpAddr::V4(isolation::address(0));
        let address = self.loopback.map(|block| Loopback::new(block).address_for(gateway));
        let wake = Arc::<Notify>::default();
        let cache: Cache<Ingress> = watch(client, Selectors::default(), &wake, caches.token());
        cache.synced().await;
        let mut reported = Reported::default();
        // The slice of an earlier start may have the gateway of another network.
        while !set_slice(client, None).await {
            sleep(RETRY_PAUSE).await;
        }
        loop {
            let mut served = cache.list();
            served.retain(|ingress| ingress.status.published().contains(&gateway));
            let mut is_done = true;
            if !self.is_on {
                for ingress in std::mem::take(&mut served) {
                    is_done &= patch_status(client, &*ingress, publication(&[])).await;
                }
                if is_done {
                    return;
                }
            }
            match address.filter(|_| !served.is_empty()) {
                Some(address) => is_done &= ports.open(address),
                None => ports.close().await,
            }
            reported.update(notices, faults(&served, &ports.remarks));
            let is_wanted = served.iter().any(|ingress| takes_local_names(ingress));
            is_done &= set_slice(client, is_wanted.then_some(gateway)).await;
            tokio::select! {
                () = wake.notified() => {}
                () = sleep(RETRY_PAUSE), if !is_done => {}
                () = sleep(REPAIR_PERIOD), if is_wanted => {}
            }
        }
    }
}

fn faults(served: &[Arc<Ingress>], remarks: &[String]) -> Vec<Fault<Ingress>> {
    let mut faults = Vec::new();
    for remark in remarks {
        faults.extend(served.iter().map(|ingress| Fault {
            object: ingress.clone(),
            reason: "PortUnavailable",
            message: remark.clone(),
        }));
    }
    faults
}

fn takes_local_names(ingress: &Ingress) -> bool {
    let mut hosts = ingress.spec.rules.iter().map(|rule| rule.host.as_str());
    ingress.spec.default_backend.is_some()
        || hosts.any(|host| host.is_empty() || host.ends_with(".localhost"))
}

/// Creates the EndpointSlice for DNS, or deletes it if there is no address. False if it has to be tried again.
async fn set_slice(client: &kube::Client, address: Option<IpAddr>) -> bool {
    let written = match address {
        Some(address) => {
            let labels = json!({"endpointslice.kubernetes.io/managed-by": MANAGER});
            let slice = json!({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
                "metadata": {"name": STANDBY_SLICE, "labels": labels},
                "addressType": "IPv4", "endpoints": [{"addresses": [address]}], "ports": [],
            });
            ensure(client, SLICES, &slice).await
        }
        None => delete_slice(client).await,
    };
    if let Err(error) = &written {
        tracing::warn!(%error, "cannot update the EndpointSlice {STANDBY_SLICE}");
    }
    written.is_ok()
}

async fn delete_slice(client: &kube::Client) -> kube::Result<()> {
    let request = Request::new(SLICES).delete(STANDBY_SLICE, &Default::default());
    match client.request_text(request.map_err(kube::Error::BuildRequest)?).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        result => result.map(drop),
    }
}
