//! Routes to the ranges of other nodes, and the neighbour and forwarding entries that VXLAN needs for them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr};

use base::order::CollectOrdered;
use ipnet::IpNet;
use nix::libc::{RTM_DELNEIGH, RTM_DELROUTE, RTM_NEWNEIGH, RTM_NEWROUTE};

use super::entries::{FORWARDING, Neighbour, Route};
use super::wireguard::Key;
use crate::names::fnv1a;
use crate::netlink::{CREATE, EXCLUSIVE, REPLACE, Socket, family};
use crate::{Error, node_netns};

/// Messages of one batch, which has to fit a socket's default buffer.
const MAX_BATCH: usize = 1024;
/// The kernel's default for IPv6 routes.
const BASE_METRIC: u32 = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextHop {
    /// A host on the link.
    Direct(IpAddr),
    Vxlan {
        host: Ipv4Addr,
        mac: [u8; 6],
    },
    Tun(Ipv4Addr),
    Wireguard {
        host: Ipv4Addr,
        key: Key,
    },
    /// For a block of this node: a packet to an unused address must not go back to the router.
    Blackhole,
}

/// All routes of one node.
#[derive(Debug)]
pub struct Routes<'a> {
    pub owner: &'a str,
    pub hops: &'a BTreeMap<IpNet, NextHop>,
    /// True while `hops` may lack some ranges, whose routes then stay.
    pub is_partial: bool,
    /// Indexes of the interfaces.
    pub underlay: u32,
    pub tunnel: Option<u32>,
    /// Address of a cluster's bridge. Without one, routes of other programs to these ranges are replaced.
    pub source: Option<Ipv4Addr>,
}

/// An operation and its subject, for an error, with the message.
type Step = (&'static str, IpNet, Vec<u8>);

impl Routes<'_> {
    /// Writes the difference to the kernel in one batch. Goes on past a failure and returns the first.
    pub fn apply(&self) -> Result<(), Error> {
        let socket = open()?;
        let steps = || self.steps(&open()?).map_err(Error::io("list", "routes and neighbours"));
        let send = |batch: &[Step]| {
            let bytes: Vec<u8> = batch.iter().flat_map(|step| &step.2).copied().collect();
            socket.exchange(&bytes, &mut |_| {})
        };
        let mut result = Ok(());
        if steps()?.chunks(MAX_BATCH).try_for_each(send).is_err() {
            // The rest one by one, to name the entry that fails.
            for (operation, subject, message) in steps()? {
                let sent = open()?.exchange(&message, &mut |_| {});
                result = result.and(sent.map_err(Error::io(operation, subject.to_string())));
            }
        }
        result
    }

    fn steps(&self, socket: &Socket) -> io::Result<Vec<Step>> {
        let mut steps = self.neighbour_steps(socket)?;
        let mut missing: BTreeSet<_> =
            self.hops.iter().map(|(range, hop)| self.route(*range, *hop)).collect_set();
        for route in Route::list(socket)? {
            let is_own = (route.source, route.metric) == self.mark(route.range);
            let is_decided = !self.is_partial || self.hops.contains_key(&route.range);
            if is_own && is_decided && !missing.remove(&route) {
                steps.push((
                    "delete the route to",
                    route.range,
                    route.message(RTM_DELROUTE, 0).finish(),
                ));
            }
        }
        let flags = CREATE | if self.source.is_none() { REPLACE } else { EXCLUSIVE };
        let add = |route: Route| {
            ("add a route to", route.range, route.message(RTM_NEWROUTE, flags).finish())
        };
        steps.extend(missing.into_iter().map(add));
        Ok(steps)
    }

    fn neighbour_steps(&self, socket: &Socket) -> io::Result<Vec<Step>> {
        let (mut steps, mut missing) = (Vec::new(), BTreeSet::new());
        let Some(interface) = self.tunnel else { return Ok(steps) };
        for (range, hop) in self.hops {
            if let NextHop::Vxlan { host, mac } = *hop {
                let entry = |table, address| Neighbour { table, interface, address, mac };
                missing.insert(entry(family(range.addr()), range.network()));
                missing.insert(entry(FORWARDING, host.into()));
            }
        }
        for entry in Neighbour::list(socket, interface)? {
            if !missing.remove(&entry) {
                steps.push((
                    "delete neighbour",
                    entry.address.into(),
                    entry.message(RTM_DELNEIGH, 0).finish(),
                ));
            }
        }
        for entry in missing {
            let message = entry.message(RTM_NEWNEIGH, CREATE | REPLACE).finish();
            steps.push(("add neighbour", entry.address.into(), message));
        }
        Ok(steps)
    }

    /// Source and metric, which tell this node's routes from those of another cluster on the host.
    fn mark(&self, range: IpNet) -> (Option<IpAddr>, u32) {
        match range {
            IpNet::V4(_) => (self.source.map(IpAddr::V4), 0),
            IpNet::V6(_) => (None, metric(self.owner)),
        }
    }

    fn route(&self, range: IpNet, hop: NextHop) -> Route {
        let (gateway, on_link, interface) = match hop {
            NextHop::Direct(host) => (Some(host), host.is_ipv6(), Some(self.underlay)),
            NextHop::Vxlan { .. } => (Some(range.network()), true, self.tunnel),
            NextHop::Tun(_) | NextHop::Wireguard { .. } => (None, false, self.tunnel),
            NextHop::Blackhole => (None, false, None),
        };
        let (source, metric) = self.mark(range);
        Route { range, gateway, on_link, interface, source, metric }
    }
}

/// Deletes the IPv6 routes of an owner, which do not go with its bridge.
pub fn remove_routes(owner: &str) -> Result<(), Error> {
    let socket = open()?;
    let all = Route::list(&socket).map_err(Error::io("list", "routes"))?;
    all.iter().filter(|route| route.metric == metric(owner)).try_for_each(|route| {
        let deleted = socket.execute(route.message(RTM_DELROUTE, 0));
        deleted.map_err(Error::io("delete the route to", route.range.to_string()))
    })
}

fn metric(owner: &str) -> u32 {
    BASE_METRIC + u32::from(fnv1a(owner.as_bytes()) as u16)
}

fn open() -> Result<Socket, Error> {
    node_netns::open(Socket::route).map_err(Error::io("open", "netlink"))
}
