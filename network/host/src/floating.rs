//! An address that moves between the hosts of a link.
//!
//! It has a lifetime, so the kernel removes it when its process has died, and it is deprecated, so the host
//! does not choose it as a source. Gratuitous ARP or a neighbour advertisement tells the link of each move.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV6};
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{
    AddressFamily, LinkAddr, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrIn6, sendto,
    setsockopt, socket, sockopt,
};

use crate::interfaces;
use crate::netlink::{CREATE, EXCLUSIVE, REPLACE, Socket};

const FLAGS: SockFlag = SockFlag::SOCK_CLOEXEC.union(SockFlag::SOCK_NONBLOCK);
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);

/// An address that this host holds until the value is dropped or its lifetime ends.
#[derive(Debug)]
pub struct Floating {
    address: IpAddr,
    interface: u32,
    lifetime: Duration,
}

impl Floating {
    /// Adds and announces an address. Fails with `AlreadyExists` if the interface has it: it is the host's
    /// own, or that of a dead process and about to expire.
    pub fn take(address: IpAddr, interface: u32, lifetime: Duration) -> io::Result<Self> {
        change(libc::RTM_NEWADDR, CREATE | EXCLUSIVE, address, interface, lifetime)?;
        let _ = announce(address, interface); // The link may be down; `renew` repeats it.
        Ok(Self { address, interface, lifetime })
    }

    /// Takes an address whether or not the interface has it, as from a predecessor that has [left](Self::leave) it.
    pub fn adopt(address: IpAddr, interface: u32, lifetime: Duration) -> io::Result<Self> {
        let adopted = Self { address, interface, lifetime };
        adopted.renew().map(|()| adopted)
    }

    /// Leaves the address on its interface until its lifetime ends, for a successor to renew.
    pub fn leave(self) {
        std::mem::forget(self);
    }

    /// Starts the lifetime anew, and announces the address again.
    pub fn renew(&self) -> io::Result<()> {
        change(libc::RTM_NEWADDR, CREATE | REPLACE, self.address, self.interface, self.lifetime)?;
        let _ = announce(self.address, self.interface);
        Ok(())
    }
}

impl Drop for Floating {
    fn drop(&mut self) {
        let Self { address, interface, lifetime } = *self;
        if let Err(error) = change(libc::RTM_DELADDR, 0, address, interface, lifetime) {
            tracing::debug!(%error, "{address} stays until its lifetime ends");
        }
    }
}

fn change(
    kind: u16,
    flags: u16,
    address: IpAddr,
    interface: u32,
    lifetime: Duration,
) -> io::Result<()> {
    let valid = u32::try_from(lifetime.as_secs()).unwrap_or(u32::MAX).max(1);
    let message = interfaces::message(kind, flags, interface, address.into())
        .bytes(libc::IFA_CACHEINFO, &[0, valid, 0, 0].map(u32::to_ne_bytes).concat());
    Socket::route()?.execute(message)
}

fn announce(address: IpAddr, interface: u32) -> nix::Result<usize> {
    let mut links =
        nix::ifaddrs::getifaddrs()?.filter_map(|one| one.address?.as_link_addr().copied());
    let link = links.find(|link| link.ifindex() == interface as usize);
    let link = link.filter(|link| link.hatype() == libc::ARPHRD_ETHER).ok_or(Errno::ENODEV)?;
    let mac = link.addr().ok_or(Errno::ENODEV)?;
    match address {
        IpAddr::V4(address) => gratuitous_arp(address, mac, &link),
        IpAddr::V6(address) => advertise(address, mac, interface),
    }
}

/// A request for the address itself (RFC 5227).
fn gratuitous_arp(address: Ipv4Addr, mac: [u8; 6], link: &LinkAddr) -> nix::Result<usize> {
    /// The frame's type, then Ethernet and IPv4 with their sizes, and the operation.
    const REQUEST: [u8; 10] = [8, 6, 0, 1, 8, 0, 6, 4, 0, 1];
    let ip = address.octets();
    let frame = [&[0xff; 6][..], &mac, &REQUEST, &mac, &ip, &[0; 6], &ip].concat();
    let socket = socket(AddressFamily::Packet, SockType::Raw, FLAGS, None)?;
    sendto(socket.as_raw_fd(), &frame, link, MsgFlags::empty())
}

/// An unsolicited neighbour advertisement (RFC 4861). The kernel fills in the checksum.
fn advertise(address: Ipv6Addr, mac: [u8; 6], interface: u32) -> nix::Result<usize> {
    const WITH_OVERRIDE: [u8; 8] = [136, 0, 0, 0, 0x20, 0, 0, 0];
    const TARGET_MAC: [u8; 2] = [2, 1];
    let packet = [&WITH_OVERRIDE[..], &address.octets(), &TARGET_MAC, &mac].concat();
    let socket = socket(AddressFamily::Inet6, SockType::Raw, FLAGS, SockProtocol::IcmpV6)?;
    setsockopt(&socket, sockopt::Ipv6MulticastHops, &255)?;
    let all = SockaddrIn6::from(SocketAddrV6::new(ALL_NODES, 0, 0, interface));
    sendto(socket.as_raw_fd(), &packet, &all, MsgFlags::empty())
}
