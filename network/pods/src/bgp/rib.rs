//! The best route to each range, and the routes that each neighbour is told (RFC 4456).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use base::order::CollectOrdered;
use ipnet::IpNet;
use network::overlay::{NextHop, Underlay};

use super::topology::{Neighbour, Relation};
use super::transport::Local;
use super::update::{DEFAULT_PREFERENCE, Path};
use crate::plan::{Hops, View, overlap};

#[derive(Default, PartialEq)]
pub struct Rib {
    own: BTreeMap<IpNet, Path>,
    best: BTreeMap<IpNet, Candidate>,
    reflects: bool,
    /// False while a reflector that has just started waits for its clients.
    pub is_complete: bool,
}

#[derive(PartialEq)]
struct Candidate {
    path: Path,
    from: (Relation, Ipv4Addr),
    /// False if the next hop is behind a router, to which the range is then left.
    is_on_link: bool,
}

impl Candidate {
    /// Lower is better.
    fn rank(&self) -> impl Ord + use<> {
        let Path { preference, systems, reflectors, .. } = &self.path;
        let preference = Reverse(preference.unwrap_or(DEFAULT_PREFERENCE));
        (!self.is_on_link, preference, systems.len(), reflectors.len(), self.from)
    }
}

impl Rib {
    pub fn new(view: &View, underlay: &Underlay) -> Self {
        let own = view.ranges().filter_map(|range| match range {
            IpNet::V4(_) => Some((range, Path::via(underlay.address.into()))),
            IpNet::V6(_) => Some((range, Path::via(underlay.ipv6?.into()))),
        });
        let reflects = view.conf.peering.reflectors.contains(&view.name);
        Self { own: own.collect_map(), reflects, ..Self::default() }
    }

    /// Leaves out routes into this node's own ranges and into its link.
    pub fn consider(
        &mut self,
        from: &Neighbour,
        routes: &BTreeMap<IpNet, Path>,
        underlay: &Underlay,
    ) {
        let reaches = |host: IpAddr| {
            underlay.on_link.iter().any(|link| link.contains(&host) && link.addr() != host)
        };
        for (range, path) in routes {
            if self.own.keys().any(|own| own.contains(range))
                || underlay.on_link.iter().any(|link| overlap(link, range))
            {
                continue;
            }
            // A link-local address does not tell its link.
            let is_on_link = match is_link_local(path) {
                true => reaches(path.originator.map_or(from.address, Ipv4Addr::from_bits).into()),
                false => reaches(path.next_hop),
            };
            let new =
                Candidate { path: path.clone(), from: (from.relation, from.address), is_on_link };
            if self.best.get(range).is_none_or(|known| new.rank() < known.rank()) {
                self.best.insert(*range, new);
            }
        }
    }

    pub fn hops(&self) -> Hops {
        let usable = self.best.iter().filter(|(_, best)| best.is_on_link);
        usable.map(|(range, best)| (*range, NextHop::Direct(best.path.next_hop))).collect_map()
    }

    pub fn exports(&self, local: &Local, to: &Neighbour) -> BTreeMap<IpNet, Path> {
        let passes = |(relation, address): (Relation, _)| match to.relation {
            Relation::Client => address != to.address,
            Relation::Node => matches!(relation, Relation::Client | Relation::External),
            // The cluster is no way from one router to another.
            Relation::Internal => relation == Relation::Client,
            Relation::External => relation.is_node(),
        };
        let reflected = self.best.iter().filter(|(_, best)| self.reflects && passes(best.from));
        let all = reflected.map(|(range, best)| (range, &best.path)).chain(&self.own);
        let all = all.filter(|(_, path)| to.relation.is_node() || !is_link_local(path));
        all.map(|(range, path)| (*range, outgoing(path.clone(), local, to))).collect_map()
    }
}

fn outgoing(mut path: Path, local: &Local, to: &Neighbour) -> Path {
    if to.relation == Relation::External {
        path.systems.insert(0, local.asn);
        return Path { systems: path.systems, ..Path::via(path.next_hop) };
    }
    if path.originator.is_some() {
        path.reflectors.insert(0, local.address.to_bits());
    }
    Path { preference: path.preference.or(Some(DEFAULT_PREFERENCE)), ..path }
}

fn is_link_local(path: &Path) -> bool {
    matches!(path.next_hop, IpAddr::V6(hop) if hop.is_unicast_link_local())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::{underlay, view};

    #[test]
    fn a_reflector_takes_the_best_routes_and_passes_on_those_of_clients() {
        let neighbour = |host, relation| Neighbour {
            address: [192, 0, 2, host].into(),
            asn: 1,
            relation,
            has_ipv6: false,
            import: vec![],
        };
        let [client, node, router] = [
            neighbour(2, Relation::Client),
            neighbour(3, Relation::Node),
            neighbour(4, Relation::External),
        ];
        let mut rib = Rib::new(&view(r#""calico", "RouteReflectors": ["n1"]"#, &[]), &underlay());
        for (from, range, hop, systems) in [
            (&router, "10.1.2.0/24", "192.0.2.4", vec![2]),
            (&client, "10.1.2.0/24", "192.0.2.2", vec![]),
            (&client, "10.1.0.8/32", "192.0.2.2", vec![]),
            (&node, "10.1.3.0/24", "203.0.113.3", vec![]),
            (&router, "0.0.0.0/0", "192.0.2.4", vec![2]),
        ] {
            let path = Path { systems, ..Path::via(hop.parse().unwrap()) };
            rib.consider(from, &[(range.parse().unwrap(), path)].into(), &underlay());
        }
        assert_eq!(format!("{:?}", rib.hops()), "{10.1.2.0/24: Direct(192.0.2.2)}");
        let local = Local::new(1, underlay().address, None).unwrap();
        for (to, ranges) in [
            (client, "[10.1.0.0/24, 10.1.3.0/24]"),
            (node, "[10.1.0.0/24, 10.1.2.0/24]"),
            (router, "[10.1.0.0/24, 10.1.2.0/24, 10.1.3.0/24]"),
        ] {
            assert_eq!(format!("{:?}", rib.exports(&local, &to).keys()), ranges);
        }
    }
}
