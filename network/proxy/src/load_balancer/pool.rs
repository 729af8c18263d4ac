//! The pool of addresses, and their assignment to Services.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::{IpAddrRange, IpNet, Ipv4AddrRange, Ipv6AddrRange};

use crate::model::Family;
use crate::notices::Fault;
use crate::views::Service;

/// Unspecified, loopback, link-local in IPv6, and multicast.
const SPECIAL: [&str; 5] = ["0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3", "::/8", "fe00::/7"];

/// First and last addresses of ranges.
#[derive(Clone, Debug)]
pub struct Pool(Vec<(IpAddr, IpAddr)>);

/// Addresses by the uid of their Service. Kept between passes, because the cache lags behind our writes.
pub type Assigned = HashMap<Option<String>, Vec<IpAddr>>;

impl std::str::FromStr for Pool {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let pool = text.split(',').map(ends).collect::<Option<_>>().map(Self);
        let pool = pool.ok_or(
            "use ranges such as 192.0.2.240/28, 192.0.2.240-192.0.2.250 or 2001:db8::f0/124",
        )?;
        match SPECIAL.into_iter().flat_map(str::parse).any(|range| pool.overlaps(range)) {
            true => Err("use unicast addresses, not those of loopback"),
            false => Ok(pool),
        }
    }
}

fn ends(text: &str) -> Option<(IpAddr, IpAddr)> {
    let (first, last) = match (text.parse::<IpNet>(), text.split_once('-').unwrap_or((text, text)))
    {
        (Ok(range), _) => (range.hosts().next()?, range.hosts().next_back()?),
        (Err(_), (first, last)) => (first.parse().ok()?, last.parse().ok()?),
    };
    (first <= last && first.is_ipv4() == last.is_ipv4()).then_some((first, last))
}

impl Pool {
    pub fn overlaps(&self, range: IpNet) -> bool {
        self.0.iter().any(|(first, last)| *first <= range.broadcast() && range.network() <= *last)
    }

    fn members(&self, family: Family) -> impl Iterator<Item = IpAddr> {
        let ranges = self.0.iter().filter_map(move |ends| match (*ends, family) {
            ((IpAddr::V4(a), IpAddr::V4(z)), Family::V4) => {
                Some(IpAddrRange::V4(Ipv4AddrRange::new(a, z)))
            }
            ((IpAddr::V6(a), IpAddr::V6(z)), Family::V6) => {
                Some(IpAddrRange::V6(Ipv6AddrRange::new(a, z)))
            }
            _ => None,
        });
        ranges.flatten()
    }

    /// One address for each family of a Service. Services keep theirs; then requested ones are given out, then
    /// the lowest free ones. A status wins over `former`, so several servers come to agree.
    pub(super) fn assign(
        &self,
        services: &[Arc<Service>],
        former: &Assigned,
    ) -> (Assigned, Vec<Fault<Service>>) {
        let (mut assigned, mut used, mut faults) = (Assigned::new(), BTreeSet::new(), vec![]);
        for family in Family::ALL {
            let mut give = |service: &Service, ip: IpAddr| {
                let is_free =
                    Family::of(ip) == family && self.overlaps(ip.into()) && used.insert(ip);
                assigned
                    .entry(service.metadata.uid.clone())
                    .or_default()
                    .extend(is_free.then_some(ip));
                is_free
            };
            let mut waiting: Vec<_> =
                services.iter().filter_map(|one| Some((one, request(one, family)?))).collect();
            waiting.retain(|(service, requested)| {
                let kept = former.get(&service.metadata.uid).into_iter().flatten().copied();
                let mut held = service.status.published().into_iter().chain(kept);
                !held.any(|ip| {
                    (requested.is_empty() || requested.parse() == Ok(ip)) && give(service, ip)
                })
            });
            waiting.sort_by_key(|(_, requested)| requested.is_empty());
            let mut rest = self.members(family);
            for (service, requested) in waiting {
                let (is_served, why) = match requested.as_str() {
                    "" => (rest.any(|ip| give(service, ip)), "there is no free"),
                    one => (
                        one.parse().is_ok_and(|ip| give(service, ip)),
                        "spec.loadBalancerIP is not a free",
                    ),
                };
                faults.extend((!is_served).then(|| Fault {
                    object: service.clone(),
                    reason: "AllocationFailed",
                    message: format!("{why} {} address in --load-balancer-pool", name(family)),
                }));
            }
        }
        (assigned, faults)
    }
}

fn name(family: Family) -> &'static str {
    family.either("IPv4", "IPv6")
}

/// The address that a Service asks for in a family: empty for any, `None` if it lacks the family.
fn request(service: &Service, family: Family) -> Option<String> {
    let (families, requested) = (&service.spec.ip_families, &*service.spec.load_balancer_ip);
    let is_for_the_other =
        families.len() > 1 && requested.parse().is_ok_and(|ip| Family::of(ip) != family);
    let requested = if is_for_the_other { "" } else { requested };
    families.iter().any(|one| &**one == name(family)).then(|| requested.to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn held_addresses_come_first_then_requested_ones() {
        let pool: Pool = "192.0.2.1-192.0.2.3,2001:db8::10/124".parse().unwrap();
        let cases = [
            ("any", "IPv4", "", "", "[192.0.2.3]"),
            ("taken", "IPv4", "192.0.2.1", "", "[]"),
            ("held", "IPv4", "", "192.0.2.1", "[192.0.2.1]"),
            ("moves", "IPv4 IPv6", "192.0.2.2", "192.0.2.3", "[192.0.2.2, 2001:db8::10]"),
            ("outside", "IPv4", "192.0.2.9", "", "[]"),
            ("late", "IPv4", "", "192.0.2.1", "[]"),
            ("six", "IPv6", "", "", "[2001:db8::11]"),
        ];
        let services = cases.map(|(uid, families, requested, held, _)| {
            crate::objects::of(json!({
                "metadata": {"uid": uid},
                "spec": {"loadBalancerIP": requested, "ipFamilies": Vec::from_iter(families.split(' '))},
                "status": {"loadBalancer": {"ingress": [{"ip": held}]}},
            }))
        });
        let (assigned, faults) = pool.assign(&services, &Assigned::new());
        for (uid, .., addresses) in cases {
            assert_eq!(format!("{:?}", assigned[&Some(uid.to_owned())]), addresses, "{uid}");
        }
        assert_eq!(faults.len(), 3);
        assert_eq!(pool.assign(&services, &assigned).0, assigned);
    }

    #[test]
    fn a_pool_has_ranges_of_unicast_addresses() {
        for good in ["192.0.2.0/28", "192.0.2.1", "192.0.2.1/32,fd00::/64"] {
            assert_eq!(good.parse::<Pool>().unwrap().0[0].0.to_string(), "192.0.2.1");
        }
        for bad in [
            "",
            "192.0.2.2-192.0.2.1",
            "192.0.2.1-fd00::1",
            "fe80::/64",
            "127.0.0.0/24",
            "0.0.0.0/0",
        ] {
            assert!(bad.parse::<Pool>().is_err(), "{bad}");
        }
    }
}
