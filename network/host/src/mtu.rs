//! The link and the MTU of the host's way to the world.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::libc;

use crate::link::Link;
use crate::netlink::{self, Message, Socket};

pub(crate) const ETHERNET: u32 = 1500;
pub(crate) const LEAST_FOR_IPV6: u32 = 1280;

/// Addresses that no network has, so that they take the default route, or a VPN's in its place. Nothing is
/// sent to them.
pub(crate) const FAR_AWAY: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(192, 88, 99, 1)),
    IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, 1)),
];
pub(crate) const METRIC_MTU: u16 = 2;

/// The smaller of the two families'. `None` on a host without a default route.
pub fn of_default_route() -> Option<u32> {
    default_routes().iter().map(|route| route.mtu).min()
}

/// The names of the links that lead to the world.
pub(crate) fn uplinks() -> Vec<String> {
    default_routes().into_iter().map(|route| route.link).collect()
}

struct Route {
    link: String,
    mtu: u32,
}

fn default_routes() -> Vec<Route> {
    let Ok(socket) = Socket::route() else { return Vec::new() };
    FAR_AWAY.into_iter().filter_map(|address| towards(&socket, address)).collect()
}

fn towards(socket: &Socket, address: IpAddr) -> Option<Route> {
    let mut header = [0; 12];
    header[..2]
        .copy_from_slice(&[netlink::family(address), if address.is_ipv4() { 32 } else { 128 }]);
    let request = Message::new(libc::RTM_GETROUTE, 0, &header).address(libc::RTA_DST, address);
    let route = socket.list(request, |all| all.get(header.len()..).map(Vec::from)).ok()?.pop()?;
    let link = Link::at(socket, netlink::number(&route, libc::RTA_OIF)?).ok()?;
    let metrics = netlink::attribute(&route, libc::RTA_METRICS).unwrap_or_default();
    let mtu = netlink::number(metrics, METRIC_MTU).unwrap_or(u32::MAX).min(link.mtu);
    Some(Route { link: link.name, mtu })
}
