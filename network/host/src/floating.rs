//! An address that moves between the hosts of a link.
//!
//! It has a lifetime, so the kernel removes it when its process has died, and it is deprecated, so the host
//! does not choose it as a source. Gratuitous ARP or a neighbour advertisement tells the link of each move.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV6};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{
    AddressFamily, LinkAddr, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrIn6,
    SockaddrStorage, recvfrom, sendto, setsockopt, socket, sockopt,
};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::interfaces;
use crate::netlink::{CREATE, EXCLUSIVE, REPLACE, Socket};

const FLAGS: SockFlag = SockFlag::SOCK_CLOEXEC.union(SockFlag::SOCK_NONBLOCK);
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// The frame's type, then Ethernet and IPv4 with their sizes, and the operation.
const REQUEST: [u8; 10] = [8, 6, 0, 1, 8, 0, 6, 4, 0, 1];
const WITH_OVERRIDE: [u8; 8] = [136, 0, 0, 0, 0x20, 0, 0, 0];
const TARGET_MAC: [u8; 2] = [2, 1];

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

/// A listener for the announcements of other hosts.
pub struct Announcements {
    arp: AsyncFd<OwnedFd>,
    /// `None` on a host without IPv6.
    ndp: Option<AsyncFd<OwnedFd>>,
}

impl Announcements {
    pub fn listen() -> io::Result<Self> {
        let kind = libc::SOCK_RAW | FLAGS.bits();
        let protocol = i32::from((libc::ETH_P_ARP as u16).to_be());
        // SAFETY: the call takes no pointer, and nothing else owns the descriptor that it returns.
        let arp = unsafe {
            OwnedFd::from_raw_fd(Errno::result(libc::socket(libc::AF_PACKET, kind, protocol))?)
        };
        let ndp = socket(AddressFamily::Inet6, SockType::Raw, FLAGS, SockProtocol::IcmpV6).ok();
        // SAFETY: an `OwnedFd` keeps its descriptor until it is dropped.
        let register =
            |socket| unsafe { AsyncFd::register_with_interest(socket, Interest::READABLE) };
        Ok(Self { arp: register(arp)?, ndp: ndp.map(register).transpose()? })
    }

    /// Waits until another host announces a wanted address on that address's link.
    pub async fn next(&self, is_wanted: impl Fn(IpAddr) -> bool) -> io::Result<IpAddr> {
        loop {
            let heard = tokio::select! {
                heard = receive(&self.arp, read_arp) => heard?,
                Some(heard) = async { Some(receive(self.ndp.as_ref()?, read_advertisement).await) } => heard?,
            };
            // A host hears itself through multicast's loopback, and through a second port on the link.
            if let Some(((address, mac), interface)) = heard
                && is_wanted(address)
                && interfaces::on_link(address) == Some(interface)
                && !links()?.any(|link| link.addr() == Some(mac))
            {
                return Ok(address);
            }
        }
    }
}

/// An address, and the MAC address that is announced for it.
type Announcement = (IpAddr, [u8; 6]);

/// The next packet with its interface, if it is an announcement.
async fn receive(
    socket: &AsyncFd<OwnedFd>,
    read: fn(&[u8]) -> Option<Announcement>,
) -> io::Result<Option<(Announcement, u32)>> {
    let mut packet = [0; 64];
    let take = |socket: &OwnedFd| Ok(recvfrom::<SockaddrStorage>(socket.as_raw_fd(), &mut packet)?);
    let (length, sender) = socket.async_io(Interest::READABLE, take).await?;
    let interface = sender.and_then(|sender| match sender.as_link_addr() {
        Some(link) => link.ifindex().try_into().ok(),
        None => sender.as_sockaddr_in6().map(SockaddrIn6::scope_id),
    });
    Ok(packet.get(..length).and_then(read).zip(interface))
}

fn read_arp(frame: &[u8]) -> Option<Announcement> {
    let (mac, rest) = frame.get(12..)?.strip_prefix(&REQUEST)?.split_first_chunk()?;
    let (sender, rest) = rest.split_first_chunk::<4>()?;
    rest.get(6..)?.starts_with(sender).then_some(((*sender).into(), *mac))
}

fn read_advertisement(packet: &[u8]) -> Option<Announcement> {
    // The checksum lies between them.
    let rest =
        packet.strip_prefix(&WITH_OVERRIDE[..2])?.get(2..)?.strip_prefix(&WITH_OVERRIDE[4..])?;
    let (target, rest) = rest.split_first_chunk::<16>()?;
    Some(((*target).into(), *rest.strip_prefix(&TARGET_MAC)?.first_chunk()?))
}

fn links() -> nix::Result<impl Iterator<Item = LinkAddr>> {
    Ok(nix::ifaddrs::getifaddrs()?.filter_map(|one| one.address?.as_link_addr().copied()))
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
    let link = links()?.find(|link| link.ifindex() == interface as usize);
    let link = link.filter(|link| link.hatype() == libc::ARPHRD_ETHER).ok_or(Errno::ENODEV)?;
    let mac = link.addr().ok_or(Errno::ENODEV)?;
    match address {
        IpAddr::V4(address) => gratuitous_arp(address, mac, &link),
        IpAddr::V6(address) => advertise(address, mac, interface),
    }
}

/// A request for the address itself (RFC 5227).
fn gratuitous_arp(address: Ipv4Addr, mac: [u8; 6], link: &LinkAddr) -> nix::Result<usize> {
    let ip = address.octets();
    let frame = [&[0xff; 6][..], &mac, &REQUEST, &mac, &ip, &[0; 6], &ip].concat();
    let socket = socket(AddressFamily::Packet, SockType::Raw, FLAGS, None)?;
    sendto(socket.as_raw_fd(), &frame, link, MsgFlags::empty())
}

/// An unsolicited neighbour advertisement (RFC 4861). The kernel fills in the checksum.
fn advertise(address: Ipv6Addr, mac: [u8; 6], interface: u32) -> nix::Result<usize> {
    let packet = [&WITH_OVERRIDE[..], &address.octets(), &TARGET_MAC, &mac].concat();
    let socket = socket(AddressFamily::Inet6, SockType::Raw, FLAGS, SockProtocol::IcmpV6)?;
    setsockopt(&socket, sockopt::Ipv6MulticastHops, &255)?;
    let all = SockaddrIn6::from(SocketAddrV6::new(ALL_NODES, 0, 0, interface));
    sendto(socket.as_raw_fd(), &packet, &all, MsgFlags::empty())
}
