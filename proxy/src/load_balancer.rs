//! Addresses for LoadBalancer Services, from a pool.
//!
//! The statuses of Services are the only record. Each address in use is added to the cluster's bridge:
//! Linux then answers ARP for it on all links of the host, and the address goes with the bridge.

use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use ipnet::{Ipv4AddrRange, Ipv4Net};
use tokio_util::sync::CancellationToken;

use crate::netlink::link;
use crate::notices::{Fault, Reported};
use crate::objects::{Object, SERVICE, by_age, parsed, text};
use crate::{Error, Notices, program};

const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub struct Pool {
    first: Ipv4Addr,
    last: Ipv4Addr,
}

/// Addresses by the uid of their Service. Kept between passes, because the cache lags behind our writes.
type Assigned = HashMap<Option<String>, Ipv4Addr>;

impl std::str::FromStr for Pool {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let ends = match (text.parse::<Ipv4Net>(), text.split_once('-').unwrap_or((text, text))) {
            (Ok(range), _) => range.hosts().next().zip(range.hosts().next_back()),
            (Err(_), (first, last)) => first.parse().ok().zip(last.parse().ok()),
        };
        let pool =
            ends.filter(|(first, last)| first <= last).map(|(first, last)| Self { first, last });
        let pool =
            pool.ok_or("use IPv4 addresses as in 192.0.2.240/28 or 192.0.2.240-192.0.2.250")?;
        let special = [(0, 8), (127, 8), (224, 3)];
        let range = |(start, length)| Ipv4Net::new_assert(Ipv4Addr::new(start, 0, 0, 0), length);
        match special.into_iter().any(|one| pool.overlaps(range(one))) {
            true => Err("use unicast addresses, not those of loopback"),
            false => Ok(pool),
        }
    }
}

impl Pool {
    pub fn overlaps(&self, range: Ipv4Net) -> bool {
        self.first <= range.broadcast() && range.network() <= self.last
    }

    fn member(&self, address: IpAddr) -> Option<Ipv4Addr> {
        let IpAddr::V4(address) = address else { return None };
        (self.first..=self.last).contains(&address).then_some(address)
    }

    /// Services keep their addresses; then requested ones are given out, then the lowest free ones.
    fn assign(&self, services: &[Arc<Object>], former: &Assigned) -> (Assigned, Vec<Fault>) {
        let (mut assigned, mut used, mut waiting) = (Assigned::new(), BTreeSet::new(), vec![]);
        for service in services {
            let requested = text(&parsed(&service.spec)["loadBalancerIP"]).to_owned();
            let held = former.get(&service.metadata.uid).copied();
            let held = held.or_else(|| self.member(service.published()?));
            match held.filter(|ip| requested.is_empty() || requested == ip.to_string()) {
                Some(ip) if used.insert(ip) => {
                    _ = assigned.insert(service.metadata.uid.clone(), ip)
                }
                _ => waiting.push((service, requested)),
            }
        }
        waiting.sort_by_key(|(_, requested)| requested.is_empty());
        let (mut rest, mut faults) = (Ipv4AddrRange::new(self.first, self.last), vec![]);
        for (service, requested) in waiting {
            let address = match requested.as_str() {
                "" => rest.find(|ip| used.insert(*ip)).ok_or("no address is free"),
                one => (one.parse().ok().and_then(|ip| self.member(ip)))
                    .filter(|ip| used.insert(*ip))
                    .ok_or("spec.loadBalancerIP is not a free address"),
            };
            match address {
                Ok(ip) => _ = assigned.insert(service.metadata.uid.clone(), ip),
                Err(why) => faults.push(Fault {
                    object: service.clone(),
                    reason: "AllocationFailed",
                    message: format!(
                        "{why} in {}-{} (--load-balancer-pool)",
                        self.first, self.last
                    ),
                }),
            }
        }
        (assigned, faults)
    }
}

/// Serves the Services without a `loadBalancerClass` until `stop`. One task per cluster.
pub async fn run(
    client: kube::Client,
    notices: Notices,
    pool: Pool,
    bridge: String,
    stop: CancellationToken,
) {
    let (wake, balanced) =
        (Arc::default(), client::cache::Config::fields("spec.type=LoadBalancer"));
    let cache = SERVICE.watch(&client, balanced, &wake, &stop);
    stop.run_until_cancelled(cache.synced()).await;
    let (mut assigned, mut reported) = (Assigned::new(), Reported::default());
    while !stop.is_cancelled() {
        let mut services = by_age(&cache);
        services.retain(|service| parsed(&service.spec)["loadBalancerClass"].is_null());
        let faults;
        (assigned, faults) = pool.assign(&services, &assigned);
        reported.update(&notices, SERVICE, faults);
        if let Err(error) = announce(pool, bridge.clone(), &assigned).await {
            notices.about_node("FailedToAnnounce", error.to_string());
        }
        let mut is_done = true;
        for service in &services {
            let address = assigned.get(&service.metadata.uid).copied().map(IpAddr::V4);
            is_done &= service.published() == address
                || SERVICE.publish(&client, service, address).await.is_ok();
        }
        tokio::select! {
            () = stop.cancelled() => {}
            () = wake.notified() => {}
            () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
        }
    }
}

async fn announce(pool: Pool, bridge: String, assigned: &Assigned) -> Result<(), Error> {
    let wanted: BTreeSet<_> = assigned.values().copied().map(IpAddr::V4).collect();
    program::on_node(move || {
        let mut present = link::addresses(|link| link == bridge);
        present.retain(|address| pool.member(*address).is_some());
        let added = wanted.difference(&present).try_for_each(|ip| link::add_address(&bridge, *ip));
        let removed =
            present.difference(&wanted).try_for_each(|ip| link::remove_address(&bridge, *ip));
        added.and(removed).map_err(Error::io("assign the addresses of load balancers"))
    })
    .await
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn held_addresses_come_first_then_requested_ones() {
        let pool: Pool = "192.0.2.1-192.0.2.3".parse().unwrap();
        let cases = [
            ("any", "", "", Some(3)),
            ("taken", "192.0.2.1", "", None),
            ("held", "", "192.0.2.1", Some(1)),
            ("moves", "192.0.2.2", "192.0.2.3", Some(2)),
            ("outside", "192.0.2.9", "", None),
            ("late", "", "192.0.2.1", None),
        ];
        let services = cases.map(|(uid, requested, held, _)| {
            Object::of(json!({
                "metadata": {"uid": uid},
                "spec": {"loadBalancerIP": requested},
                "status": {"loadBalancer": {"ingress": [{"ip": held}]}},
            }))
        });
        let (assigned, faults) = pool.assign(&services, &Assigned::new());
        for (uid, _, _, host) in cases {
            assert_eq!(assigned.get(&Some(uid.to_owned())).map(|ip| ip.octets()[3]), host, "{uid}");
        }
        assert_eq!(faults.len(), 3);
        assert_eq!(pool.assign(&services, &assigned).0, assigned);
    }

    #[test]
    fn a_pool_is_a_range_of_unicast_addresses() {
        for good in ["192.0.2.0/28", "192.0.2.1", "192.0.2.1/32"] {
            assert_eq!(good.parse::<Pool>().unwrap().first, Ipv4Addr::new(192, 0, 2, 1));
        }
        for bad in ["", "192.0.2.2-192.0.2.1", "fd00::/64", "127.0.0.0/24", "0.0.0.0/0"] {
            assert!(bad.parse::<Pool>().is_err(), "{bad}");
        }
    }
}
