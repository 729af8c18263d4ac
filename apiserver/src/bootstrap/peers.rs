//! Endpoints of the Service `kubernetes` where several apiservers share a store.
//!
//! Each holds a key on a lease of the store, under the prefix that kube-apiserver uses for this, and
//! each makes the endpoints agree with all such keys.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::registry::Registry;
use base::order::Order;
use base::task::BoxFuture;
use store_contract::{KeyRange, PutRequest, RangeRequest, Store, WatchRequest};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::write::{Existing, ensure};
use super::{objects, retired};

const PREFIX: &str = "/registry/masterleases/";
/// Label in the value of an apiserver that serves nodes the view of network policies.
const HAS_VIEW: &str = "coracle.io/network-view";
/// Time for which pods are still sent to a lost apiserver.
const TTL_SECONDS: i64 = 5;
const RENEW_EVERY: Duration = Duration::from_millis(1500);
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Time to leave the endpoints. Without a store the lease expires instead.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// This apiserver's presence among the others.
#[derive(Clone)]
pub struct Peers {
    pub(crate) registry: Arc<Registry>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) own: watch::Sender<SocketAddr>,
    pub(crate) serving: watch::Sender<Vec<SocketAddr>>,
}

impl Peers {
    /// Addresses of the apiservers that serve, updated while [`Peers::run`] runs.
    pub fn serving(&self) -> watch::Receiver<Vec<SocketAddr>> {
        self.serving.subscribe()
    }

    /// Keeps this apiserver in the endpoints until `stop`, then takes it out.
    pub fn run(self, stop: CancellationToken) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut lease = None;
            while let Some(outcome) = stop.run_until_cancelled(self.follow(&mut lease)).await {
                let outcome = match outcome {
                    Ok(()) => continue,
                    Err(store_contract::Error::NoSpace | store_contract::Error::Corrupt) => {
                        stop.run_until_cancelled(self.serve_unlisted()).await.unwrap_or(Ok(()))
                    }
                    Err(error) => Err(error),
                };
                if let Err(error) = outcome {
                    tracing::warn!(%error, "cannot keep this server in the endpoints of the Service kubernetes");
                }
                stop.run_until_cancelled(tokio::time::sleep(RETRY_PAUSE)).await;
            }
            if let Some(lease) = lease {
                let _ = tokio::time::timeout(LEAVE_TIMEOUT, self.store.lease_revoke(lease)).await;
            }
        })
    }

    /// Counts this apiserver as serving although the store has refused its key, so that its start ends.
    async fn serve_unlisted(&self) -> Result<(), store_contract::Error> {
        let own = *self.own.borrow();
        let range = KeyRange::prefix(PREFIX);
        let list = RangeRequest { range, keys_only: true, ..RangeRequest::default() };
        let keys = self.store.range(list).await?.kvs;
        let listed = keys.iter().filter_map(|kv| address_of(&kv.key, own.port()));
        let all: Vec<_> = listed.filter(|other| *other != own).chain([own]).collect();
        if *self.serving.borrow() != all {
            self.serving.send_replace(all);
        }
        Ok(())
    }

    /// Returns when this apiserver has another address. The key of the former one expires.
    async fn follow(&self, lease: &mut Option<i64>) -> Result<(), store_contract::Error> {
        let own = *self.own.borrow();
        let range = KeyRange::prefix(PREFIX);
        let mut changes =
            self.store.watch(WatchRequest { range: range.clone(), start_revision: 0 }).await?;
        let id = *lease.insert(self.store.lease_grant(0, TTL_SECONDS).await?.id);
        let key = format!("{PREFIX}{own}").into();
        let mut value = objects::endpoints(&endpoints_among(&[own]));
        value["metadata"]["labels"][HAS_VIEW] = "true".into();
        let value = value.to_string().into();
        self.store.put(PutRequest { key, value, lease: id, ..PutRequest::default() }).await?;
        let (list, mut all_have_view) = (RangeRequest { range, ..RangeRequest::default() }, false);
        while own == *self.own.borrow() {
            match tokio::time::timeout(RENEW_EVERY, changes.items.recv()).await {
                Ok(None) => return Err(store_contract::Error::Stopped),
                Ok(Some(_)) => {
                    let keys = self.store.range(list.clone()).await?.kvs;
                    let all = keys.iter().filter_map(|kv| address_of(&kv.key, own.port()));
                    self.serving.send_replace(all.collect());
                    self.registry.storage.set_has_peers(keys.len() > 1);
                    let has_view = |json: &[u8]| String::from_utf8_lossy(json).contains(HAS_VIEW);
                    all_have_view =
                        keys.iter().all(|kv| kv.value.read().is_ok_and(|json| has_view(&json)));
                }
                Err(_) => {}
            }
            if self.store.lease_keep_alive(id).await?.ttl <= 0 {
                return Err(store_contract::Error::LeaseNotFound);
            }
            self.reconcile().await;
            if all_have_view {
                retired::remove_binding(&self.registry).await;
            }
        }
        Ok(())
    }

    async fn reconcile(&self) {
        let addresses = endpoints_among(&self.serving.borrow());
        if addresses.is_empty() {
            return;
        }
        for (group, plural, wanted) in [
            ("", "endpoints", objects::endpoints(&addresses)),
            ("discovery.k8s.io", "endpointslices", objects::endpoint_slice(&addresses)),
        ] {
            let Ok(present) = self.registry.cached(group, plural, "default", "kubernetes") else {
                continue;
            };
            let fields = ["subsets", "endpoints", "ports"];
            if present
                .is_none_or(|present| fields.iter().any(|field| present[field] != wanted[field]))
                && let Err(error) =
                    ensure(&self.registry, group, plural, wanted, Existing::Replace).await
            {
                tracing::warn!(%error, "the endpoints of the Service kubernetes are out of date");
            }
        }
    }
}

/// kube-apiserver's keys have no port: it assumes that all use the same.
fn address_of(key: &[u8], own_port: u16) -> Option<SocketAddr> {
    let text = std::str::from_utf8(key).ok()?.strip_prefix(PREFIX)?;
    text.parse().ok().or_else(|| Some(SocketAddr::new(text.parse().ok()?, own_port)))
}

/// An EndpointSlice has one port and one family: those of the first address, in upstream's order.
fn endpoints_among(serving: &[SocketAddr]) -> Vec<SocketAddr> {
    let mut all = serving.to_vec();
    all.retain(|address| objects::is_reachable(address.ip()));
    all.order_by_key(|address| (address.ip().to_string(), address.port()));
    all.dedup();
    if let Some(&first) = all.first() {
        all.retain(|other| other.port() == first.port() && other.is_ipv4() == first.is_ipv4());
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_the_reachable_servers_of_one_port() {
        let keys =
            ["10.0.0.2:1", "10.0.0.2", "10.0.0.10", "10.0.0.3:2", "127.0.0.1:1", "fd00::1", "x"];
        let address = |key| address_of(format!("{PREFIX}{key}").as_bytes(), 1);
        let serving: Vec<_> = keys.iter().filter_map(address).collect();
        assert_eq!(format!("{:?}", endpoints_among(&serving)), "[10.0.0.10:1, 10.0.0.2:1]");
    }
}
