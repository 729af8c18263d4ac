//! The lasting addresses of this host's interfaces.

use std::io;
use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;
use nix::libc;
use nix::sys::socket::SockProtocol;

use crate::netlink::{self, DUMP, Message, Socket};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Address {
    pub interface: u32,
    /// The address with the prefix length of its link.
    pub range: IpNet,
}

/// Leaves out deprecated addresses, as floating ones are, and secondary and temporary ones.
pub fn addresses() -> io::Result<Vec<Address>> {
    let read = |answer: &[u8]| {
        let (&[_, length, flags, _, index @ ..], rest) = answer.split_first_chunk::<8>()?;
        let own = netlink::address(rest, libc::IFA_LOCAL);
        let range = IpNet::new(own.or(netlink::address(rest, libc::IFA_ADDRESS))?, length).ok()?;
        let lasts = u32::from(flags) & (libc::IFA_F_DEPRECATED | libc::IFA_F_TEMPORARY) == 0;
        lasts.then_some(Address { interface: u32::from_ne_bytes(index), range })
    };
    let (request, mut all) = (Message::new(libc::RTM_GETADDR, DUMP, &[0; 8]).finish(), Vec::new());
    let socket = Socket::open(SockProtocol::NetlinkRoute)?;
    socket.exchange(&request, &mut |answer| all.extend(read(answer)))?;
    Ok(all)
}

/// The index of the interface whose link has an address.
pub fn on_link(address: IpAddr) -> Option<u32> {
    let found = addresses().ok()?.into_iter().filter(|own| own.range.contains(&address));
    // The links of the service proxy have single addresses, and reach nobody.
    let best = found.max_by_key(|own| own.range.prefix_len() % own.range.max_prefix_len());
    best.map(|own| own.interface)
}

/// An IPv6 address of an interface: a link-local one only if it has no other.
pub fn ipv6_of(interface: u32) -> Option<Ipv6Addr> {
    let all = addresses().ok()?.into_iter().filter_map(|own| match own.range {
        IpNet::V6(range) if own.interface == interface => Some(range.addr()),
        IpNet::V4(_) | IpNet::V6(_) => None,
    });
    all.min_by_key(|address| (address.is_unicast_link_local(), *address))
}

/// The routable IPv6 address of the interface that has `address`.
pub fn ipv6_beside(address: IpAddr) -> Option<Ipv6Addr> {
    ipv6_of(on_link(address)?).filter(|found| !found.is_unicast_link_local())
}
