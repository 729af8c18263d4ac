//! Routes to the ranges of other nodes, and the ARP and forwarding entries that VXLAN needs for them.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use ipnet::Ipv4Net;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol};
use rtnetlink::{MulticastGroup, RouteMessageBuilder};
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use crate::Error;
use crate::link::Netlink;

/// Marks our routes, as `ip route show proto 67` lists them. No routing daemon has this number.
const PROTOCOL: RouteProtocol = RouteProtocol::Other(67);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextHop {
    /// A host on the link.
    Direct(Ipv4Addr),
    Vxlan {
        host: Ipv4Addr,
        mac: [u8; 6],
    },
    Tun(Ipv4Addr),
}

/// All routes of one node.
#[derive(Debug)]
pub struct Routes<'a> {
    pub hops: &'a BTreeMap<Ipv4Net, NextHop>,
    /// Indexes of the interfaces.
    pub underlay: u32,
    pub tunnel: Option<u32>,
    /// Address of a cluster's bridge. Without one, routes of other programs to these ranges are replaced.
    pub source: Option<Ipv4Addr>,
}

/// A hardware address with its IP address.
type Neighbour = (Vec<u8>, Ipv4Addr);

impl Routes<'_> {
    /// Writes the difference to the kernel. Goes on past a failure and returns the first.
    pub async fn apply(&self) -> Result<(), Error> {
        let netlink = Netlink::open()?;
        let (mut arp, mut forwarding) = (Vec::new(), Vec::new());
        for (range, hop) in self.hops {
            if let NextHop::Vxlan { host, mac } = hop {
                arp.push((mac.to_vec(), range.network()));
                forwarding.push((mac.to_vec(), *host));
            }
        }
        let mut result = Ok(());
        if let Some(tunnel) = self.tunnel {
            result = set_neighbours(&netlink, tunnel, AddressFamily::Inet, arp).await;
            result = result
                .and(set_neighbours(&netlink, tunnel, AddressFamily::Bridge, forwarding).await);
        }
        result.and(self.set_routes(&netlink).await)
    }

    async fn set_routes(&self, netlink: &Netlink) -> Result<(), Error> {
        let routes = netlink.handle.route();
        let all = RouteMessageBuilder::<Ipv4Addr>::new().build();
        let found: Result<Vec<_>, _> = routes.get(all).execute().try_collect().await;
        let (mut missing, mut result) = (self.hops.clone(), Ok(()));
        for route in found.map_err(Error::netlink("list", "routes"))? {
            let Some(range) = self.own_range(&route) else { continue };
            let wanted = missing.get(&range).map(|hop| self.message(range, *hop));
            if wanted.is_some_and(|wanted| {
                wanted.attributes.iter().all(|one| route.attributes.contains(one))
            }) {
                missing.remove(&range);
            } else {
                let deleted = routes.del(route).execute().await;
                result = result
                    .and(deleted.map_err(Error::netlink("delete the route to", range.to_string())));
            }
        }
        for (range, hop) in missing {
            let request = routes.add(self.message(range, hop));
            let request = if self.source.is_none() { request.replace() } else { request };
            let added = request.execute().await;
            result = result.and(added.map_err(Error::netlink("add a route to", range.to_string())));
        }
        result
    }

    /// The destination of a route, if it is this node's route.
    fn own_range(&self, route: &RouteMessage) -> Option<Ipv4Net> {
        let (mut destination, mut source) = (None, None);
        for attribute in &route.attributes {
            match attribute {
                RouteAttribute::Destination(RouteAddress::Inet(address)) => {
                    destination = Some(*address)
                }
                RouteAttribute::PrefSource(RouteAddress::Inet(address)) => source = Some(*address),
                _ => {}
            }
        }
        let range = Ipv4Net::new(destination?, route.header.destination_prefix_length).ok();
        range.filter(|_| route.header.protocol == PROTOCOL && source == self.source)
    }

    fn message(&self, range: Ipv4Net, hop: NextHop) -> RouteMessage {
        let mut route = RouteMessageBuilder::<Ipv4Addr>::new()
            .destination_prefix(range.network(), range.prefix_len())
            .protocol(PROTOCOL);
        if let Some(source) = self.source {
            route = route.pref_source(source);
        }
        let tunnel = self.tunnel.unwrap_or_default();
        match hop {
            NextHop::Direct(host) => route.gateway(host).output_interface(self.underlay),
            NextHop::Vxlan { .. } => {
                route.gateway(range.network()).output_interface(tunnel).onlink()
            }
            NextHop::Tun(_) => route.output_interface(tunnel),
        }
        .build()
    }
}

/// Makes `missing` the permanent entries of an interface in one table.
async fn set_neighbours(
    netlink: &Netlink,
    index: u32,
    table: AddressFamily,
    mut missing: Vec<Neighbour>,
) -> Result<(), Error> {
    let (neighbours, mut result) = (netlink.handle.neighbours(), Ok(()));
    let found: Result<Vec<_>, _> =
        neighbours.get().set_address_family(table).execute().try_collect().await;
    for mut entry in found.map_err(Error::netlink("list", "neighbours"))? {
        let Some(known) = neighbour(&entry, index) else { continue };
        if let Some(at) = missing.iter().position(|wanted| *wanted == known) {
            missing.swap_remove(at);
            continue;
        }
        entry.attributes.retain(|one| {
            matches!(
                one,
                NeighbourAttribute::Destination(_) | NeighbourAttribute::LinkLayerAddress(_)
            )
        });
        let deleted = neighbours.del(entry).execute().await;
        result =
            result.and(deleted.map_err(Error::netlink("delete neighbour", known.1.to_string())));
    }
    for (mac, address) in missing {
        let request = match table {
            AddressFamily::Bridge => neighbours
                .add_bridge(index, &mac)
                .destination(address.into())
                .flags(NeighbourFlags::Own),
            _ => neighbours.add(index, address.into()).link_layer_address(&mac),
        };
        let added = request.replace().execute().await;
        result = result.and(added.map_err(Error::netlink("add neighbour", address.to_string())));
    }
    result
}

fn neighbour(entry: &NeighbourMessage, index: u32) -> Option<Neighbour> {
    let (mut mac, mut address) = (None, None);
    for attribute in &entry.attributes {
        match attribute {
            NeighbourAttribute::LinkLayerAddress(bytes) => mac = Some(bytes.clone()),
            NeighbourAttribute::Destination(NeighbourAddress::Inet(own)) => address = Some(*own),
            // The forwarding table's family does not tell the kind of its addresses.
            NeighbourAttribute::Destination(NeighbourAddress::Other(bytes)) => {
                address = <[u8; 4]>::try_from(bytes.as_slice()).ok().map(Ipv4Addr::from);
            }
            _ => {}
        }
    }
    mac.zip(address).filter(|_| {
        entry.header.ifindex == index && entry.header.state == NeighbourState::Permanent
    })
}

/// Notice of changes of the host's IPv4 routes, which follow those of its links and addresses.
#[derive(Debug)]
pub struct RouteChanges(JoinHandle<()>);

impl RouteChanges {
    /// Notifies `changed` until the value is dropped.
    pub fn watch(changed: Arc<Notify>) -> Result<Self, Error> {
        let opened = rtnetlink::new_multicast_connection(&[MulticastGroup::Ipv4Route]);
        let (connection, handle, mut messages) = opened.map_err(Error::io("open", "netlink"))?;
        Ok(Self(tokio::spawn(async move {
            let _open = handle;
            let notify = async {
                while messages.next().await.is_some() {
                    changed.notify_one();
                }
            };
            tokio::join!(connection, notify);
        })))
    }
}

impl Drop for RouteChanges {
    fn drop(&mut self) {
        self.0.abort();
    }
}
