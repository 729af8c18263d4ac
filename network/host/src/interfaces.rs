//! The addresses of this host's interfaces.

use std::io;
use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;
use nix::libc;

use crate::netlink::{self, DUMP, Message, Socket};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Address {
    pub interface: u32,
    /// The address with the prefix length of its link.
    pub range: IpNet,
    /// False for deprecated addresses, as floating ones are, and for secondary and temporary ones.
    pub is_lasting: bool,
}

/// All addresses of the calling thread's network namespace.
pub fn all() -> io::Result<Vec<Address>> {
    let read = |answer: &[u8]| {
        let (&[_, length, flags, _, index @ ..], rest) = answer.split_first_chunk::<8>()?;
        let own = netlink::address(rest, libc::IFA_LOCAL);
        let range = IpNet::new(own.or(netlink::address(rest, libc::IFA_ADDRESS))?, length).ok()?;
        let is_lasting = u32::from(flags) & (libc::IFA_F_DEPRECATED | libc::IFA_F_TEMPORARY) == 0;
        Some(Address { interface: u32::from_ne_bytes(index), range, is_lasting })
    };
    Socket::route()?.list(Message::new(libc::RTM_GETADDR, DUMP, &[0; 8]), read)
}

/// The lasting ones of [`all`].
pub fn addresses() -> io::Result<Vec<Address>> {
    Ok(all()?.into_iter().filter(|own| own.is_lasting).collect())
}

/// A request to add or delete an address. It skips IPv6's second of duplicate address detection.
pub fn message(kind: u16, flags: u16, interface: u32, range: IpNet) -> Message {
    let start = [netlink::family(range.addr()), range.prefix_len(), libc::IFA_F_NODAD as u8, 0];
    let broadcast = (range.addr().is_ipv4() && range.prefix_len() < 31).then(|| range.broadcast());
    Message::new(kind, flags, &[start, interface.to_ne_bytes()].concat())
        .address(libc::IFA_LOCAL, range.addr())
        .address(libc::IFA_ADDRESS, range.addr())
        .optional(libc::IFA_BROADCAST, broadcast, Message::address)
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
