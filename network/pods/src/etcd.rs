//! Leases without Kubernetes: `PREFIX/config` and `PREFIX/subnets/10.5.1.0-24` in any etcd.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use ipnet::Ipv4Net;
use network::cidr::overlaps;
use network::ipv6;
use network::overlay::{SubnetEnv, wireguard};
use store_contract::{
    Compare, CompareResult, CompareTarget, KeyRange, KeyValue, PutRequest, RangeRequest, RequestOp,
    SortOrder, SortTarget, Store, Txn, WatchRequest,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::agent::{self, Registry};
use crate::lease::{Host, Lease, Peer};
use crate::net_conf::{InForce, NetConf};
use crate::plan::View;
use crate::{Config, Error};

/// Seconds for which a host that is gone keeps its range, as in flannel.
const LEASE_TTL: i64 = 24 * 3600;
/// Longest time without a round; each round renews the lease.
const RENEW_INTERVAL: Duration = Duration::from_secs(3600);
const WATCH_PAUSE: Duration = Duration::from_secs(1);

struct Keys<'a> {
    store: &'a dyn Store,
    /// With a final slash.
    prefix: &'a str,
    conf: InForce,
    /// The range that this host's pods have, which it takes again if its lease has expired.
    previous: Option<Ipv4Net>,
}

/// Runs until `cancel`.
pub fn run<'a>(
    config: Config,
    store: &'a dyn Store,
    prefix: &'a str,
    cancel: CancellationToken,
) -> BoxFuture<'a, ()> {
    Box::pin(run_agent(config, store, prefix, cancel))
}

async fn run_agent(config: Config, store: &dyn Store, prefix: &str, cancel: CancellationToken) {
    let (prefix, changed) =
        (&format!("{}/", prefix.trim_end_matches('/')), Arc::new(Notify::new()));
    let previous = SubnetEnv::parse(&base::textfile::read(&config.subnet_file).unwrap_or_default());
    let keys =
        Keys { store, prefix, conf: InForce(None), previous: previous.map(|env| env.subnet) };
    tokio::select! {
        () = watch(store, prefix, &changed) => {}
        () = agent::run(&config, keys, changed.clone(), &cancel) => {}
    }
}

async fn watch(store: &dyn Store, prefix: &str, changed: &Notify) {
    loop {
        let request =
            WatchRequest { range: KeyRange::prefix(prefix.to_owned()), start_revision: 0 };
        let watcher = store.watch(request).await;
        let watcher = watcher.inspect_err(|error| tracing::debug!(%error, "cannot watch {prefix}"));
        changed.notify_one();
        if let Ok(mut watcher) = watcher {
            while let Ok(Some(_)) = tokio::time::timeout(RENEW_INTERVAL, watcher.items.recv()).await
            {
                changed.notify_one();
            }
        }
        tokio::time::sleep(WATCH_PAUSE).await;
    }
}

impl Registry for Keys<'_> {
    async fn exchange(&mut self, host: Host, problems: &mut Vec<String>) -> Result<View, Error> {
        let request = RangeRequest {
            range: KeyRange::prefix(self.prefix.to_owned()),
            sort_target: SortTarget::CreateRevision,
            sort_order: SortOrder::Ascend,
            ..RangeRequest::default()
        };
        let (keys, origin) =
            (self.store.range(request).await?.kvs, format!("{}config", self.prefix));
        let read = match keys.iter().find(|one| one.key == origin) {
            Some(found) => NetConf::parse(&String::from_utf8_lossy(
                &found.value.read().map_err(store_contract::Error::from)?,
            )),
            None => Err(r#"no such key: put one such as {"Network": "10.244.0.0/16"}"#.to_owned()),
        };
        let conf = self.conf.update(&origin, read, problems)?;
        let beside = |subnet| ipv6::Ranges::beside(conf.network6?, conf.network, subnet);
        let peers = keys.iter().filter_map(|one| self.peer(one).transpose());
        let mut peers = peers.collect::<Result<Vec<_>, _>>()?;
        for peer in &mut peers {
            peer.subnet6 = beside(peer.subnet).map(|ranges| ranges.node);
        }
        let subnet = choose(&conf, &peers, host.ipv4, self.previous)
            .ok_or(Error::Exhausted(conf.network))?;
        let ipv6 = beside(subnet);
        if conf.network6.is_some() && ipv6.is_none() {
            problems.push("widen IPv6Network: it needs a /64 for each range of Network".to_owned());
        }
        self.hold(&keys, subnet, &Lease::new(host, subnet, &conf, wireguard::public_key)).await?;
        self.previous = Some(subnet);
        Ok(View { conf, name: host.ipv4.to_string(), subnet, ipv6, blocks: Vec::new(), peers })
    }
}

impl Keys<'_> {
    fn peer(&self, one: &KeyValue) -> Result<Option<Peer>, store_contract::Error> {
        Ok(self.parse_peer(&one.key, &one.value.read()?))
    }

    fn parse_peer(&self, key: &[u8], value: &[u8]) -> Option<Peer> {
        let name = str::from_utf8(key).ok()?.strip_prefix(self.prefix)?.strip_prefix("subnets/")?;
        // flannel appends `&` and an IPv6 range.
        let subnet = name.split('&').next()?.replace('-', "/").parse::<Ipv4Net>().ok()?.trunc();
        let lease: Lease = serde_json::from_slice(value).ok()?;
        Some(Peer {
            name: lease.public_ip.to_string(),
            subnet,
            subnet6: None,
            blocks: Vec::new(),
            lease,
        })
    }

    /// Takes, updates or renews the key of a range. One without a lease is a reservation, and stays so.
    async fn hold(&self, keys: &[KeyValue], subnet: Ipv4Net, wanted: &Lease) -> Result<(), Error> {
        let key = format!("{}subnets/{}-{}", self.prefix, subnet.network(), subnet.prefix_len());
        let known = keys.iter().find(|one| one.key == key);
        let lease = match known.map(|known| known.lease) {
            Some(0) => 0,
            Some(lease) => self.store.lease_keep_alive(lease).await?.id,
            None => self.store.lease_grant(0, LEASE_TTL).await?.id,
        };
        if let Some(known) = known
            && self.peer(known)?.is_some_and(|peer| peer.lease == *wanted)
        {
            return Ok(());
        }
        let target = CompareTarget::ModRevision(known.map_or(0, |known| known.mod_revision));
        let compare = vec![Compare {
            range: KeyRange::single(key.clone()),
            result: CompareResult::Equal,
            target,
        }];
        let value = serde_json::json!(wanted).to_string().into();
        let success = vec![RequestOp::Put(PutRequest {
            key: key.into(),
            value,
            lease,
            ..PutRequest::default()
        })];
        let response = self.store.txn(Txn { compare, success, failure: Vec::new() }).await?;
        if response.succeeded { Ok(()) } else { Err(Error::Raced(subnet)) }
    }
}

/// The range that this host has, or had, or the first free one.
fn choose(
    conf: &NetConf,
    peers: &[Peer],
    public_ip: Ipv4Addr,
    previous: Option<Ipv4Net>,
) -> Option<Ipv4Net> {
    let held =
        peers.iter().filter(|peer| peer.lease.public_ip == public_ip).map(|peer| peer.subnet);
    let is_free = |subnet: &Ipv4Net| !peers.iter().any(|peer| overlaps(&peer.subnet, subnet));
    let free = previous.into_iter().chain(conf.subnets()).filter(is_free);
    held.chain(free).find(|subnet| conf.network.contains(subnet))
}
