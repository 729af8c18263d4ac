//! The veth pair at the end of the node's default route, and the packet sockets at its ends.
//!
//! A tun device would do, but hosts and containers may withhold `/dev/net/tun`.

use std::future::poll_fn;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::task::Poll;

use ipnet::Ipv4Net;
use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockType, setsockopt, sockopt};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::far_end::{self, LINK as FAR_END};
use super::packet::{
    ACK, ADMITTED, ETHERNET_BYTES, MAC, RST, SENDER, SYN, TCP, TCP_FLAGS, Unreachable,
};
use super::socket_filter::{
    self, DROP, PASS, and, load_byte, load_link_byte, load_transport_byte, skip_unless,
};
use crate::link::{self, LOOPBACK, Netlink, UP};
use crate::netlink::{self, Message};
use crate::{Error, netns, node_netns, route};

const NEAR_END: &str = "egress0";
/// The near end has the first address.
pub(super) const RANGE: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(169, 254, 254, 1), 24);
/// Any datagram fits. Segments have the size that the pod asks for.
const MTU: u32 = 65_535;
const FLAGS: u32 = UP | libc::IFF_NOARP as u32;

/// Sockets over which the kernel spreads flows. A user's socket queues `net.core.rmem_max` at most, which
/// can be as little as six large datagrams.
const QUEUES: usize = 16;
const QUEUE_BYTES: usize = 4 << 20;

const PACKET_VNET_HDR: libc::c_int = 15;
/// A packet socket that is bound to it only sends.
const NO_PROTOCOL: u16 = 0;

/// The packet sockets.
pub(super) struct Sockets {
    /// On the far end. Of TCP they get only the pods' SYNs.
    pub queues: Vec<OwnedFd>,
    /// On the loopback beside it. Gets the kernel's resets for unknown connections.
    pub loopback: OwnedFd,
    /// On the near end. Sends SYNs to the listeners, and gets nothing.
    pub near: OwnedFd,
}

/// Creates the pair, in place of one that an earlier process has left, and routes everything to it.
pub(super) fn create() -> Result<Sockets, Error> {
    let netlink = Netlink::open()?;
    netlink.delete(NEAR_END)?;
    let namespace = far_end::create()?;
    let end = |link: Message| link.bytes(libc::IFLA_ADDRESS, &MAC).number(libc::IFLA_MTU, MTU);
    let pair = link::new_pair(NEAR_END, FLAGS, |peer| {
        end(peer)
            .string(libc::IFLA_IFNAME, FAR_END)
            .number(libc::IFLA_NET_NS_FD, namespace.as_raw_fd().cast_unsigned())
    });
    netlink.execute("create link", NEAR_END, end(pair))?;
    let (queues, loopback) = netns::within(node_netns::EGRESS, open_far_end)??;
    let near = netlink.index(NEAR_END)?;
    netlink.address(near, RANGE.into())?;
    netlink.execute(
        "add a route on",
        NEAR_END,
        route::through(Ipv4Net::default().into(), near, 0),
    )?;
    let forwarding = node_netns::open(move || {
        if let Err(error) = split_datagrams(near) {
            tracing::debug!(%error, "pods' UDP that asks for segmentation offload is not split");
        }
        crate::nat::enable_forwarding().map_err(io::Error::other)
    });
    forwarding.map_err(Error::io("forward packets to", NEAR_END))?;
    let near = node_netns::open(move || packet_socket(near, NO_PROTOCOL, &[DROP]));
    Ok(Sockets { queues, loopback, near: near.map_err(Error::io("open a socket on", NEAR_END))? })
}

/// Runs in the far end's namespace. Returns the queues and the socket on loopback.
fn open_far_end() -> Result<(Vec<OwnedFd>, OwnedFd), Error> {
    let netlink = Netlink::open_here()?;
    let far = netlink.index(FAR_END)?;
    netlink.execute("bring up", FAR_END, link::change(far, FLAGS))?;
    far_end::configure(&netlink, far)?;
    let queues = (0..QUEUES).map(|_| queue(far)).collect::<io::Result<_>>();
    // The reset for a SYN has ACK too, and so stays here.
    let loopback = receiver(netlink.index(LOOPBACK)?, RST, DROP);
    Ok((
        queues.map_err(Error::io("open sockets on", FAR_END))?,
        loopback.map_err(Error::io("open a socket on", LOOPBACK))?,
    ))
}

/// Has the kernel split what a program sends with `UDP_SEGMENT`, as QUIC libraries do.
fn split_datagrams(link: u32) -> io::Result<()> {
    const SET_FEATURES: u8 = 12;
    const HEADER: u16 = 1;
    const LINK: u16 = 1;
    const WANTED: u16 = 3;
    const BITS: u16 = 3;
    const BIT: u16 = 1;
    const NAME: u16 = 2;
    let (socket, family) = netlink::Socket::generic("ethtool")?;
    // A bit that is named without a value is cleared.
    let off = |bits: Message| bits.nested(BIT, |bit| bit.string(NAME, "tx-udp-segmentation"));
    let request = Message::new(family, 0, &[SET_FEATURES, 1, 0, 0])
        .nested(HEADER, |header| header.number(LINK, link))
        .nested(WANTED, |wanted| wanted.nested(BITS, off));
    socket.execute(request)
}

fn queue(link: u32) -> io::Result<OwnedFd> {
    let queue = receiver(link, SYN, PASS)?;
    setsockopt(&queue, sockopt::RcvBuf, &QUEUE_BYTES)?;
    let mode = libc::PACKET_FANOUT_HASH | libc::PACKET_FANOUT_FLAG_DEFRAG;
    set_packet_option(&queue, libc::PACKET_FANOUT, mode << 16 | link & 0xffff)?;
    Ok(queue)
}

/// A socket for the IPv4 packets of a link. Of TCP it gets the segments that have only `flag` of SYN, ACK and RST.
/// `others` is the verdict on other protocols.
fn receiver(link: u32, flag: u8, others: libc::sock_filter) -> io::Result<OwnedFd> {
    const IP: u32 = ETHERNET_BYTES as u32;
    const PROTOCOL: u32 = 9;
    let [find_tcp, load_flags] = load_transport_byte(IP, TCP_FLAGS as u32);
    let filter = [
        // Our own copy of a SYN would ask for its connection once more.
        load_link_byte(SENDER),
        skip_unless(ADMITTED.into(), 1),
        DROP,
        load_byte(IP + PROTOCOL),
        skip_unless(TCP.into(), 6),
        find_tcp,
        load_flags,
        and((SYN | ACK | RST).into()),
        skip_unless(flag.into(), 1),
        PASS,
        DROP,
        others,
    ];
    packet_socket(link, libc::ETH_P_IP as u16, &filter)
}

fn packet_socket(link: u32, protocol: u16, filter: &[libc::sock_filter]) -> io::Result<OwnedFd> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket::socket(AddressFamily::Packet, SockType::Raw, flags, None)?;
    socket_filter::attach(&socket, filter)?;
    // A frame whose checksum is left to the hardware can then be sent again as it is.
    set_packet_option(&socket, PACKET_VNET_HDR, 1)?;
    let address = libc::sockaddr_ll {
        sll_family: libc::AF_PACKET as u16,
        sll_protocol: protocol.to_be(),
        sll_ifindex: link as i32,
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    let size = size_of_val(&address) as libc::socklen_t;
    // SAFETY: the kernel reads `size` bytes of `address`.
    Errno::result(unsafe { libc::bind(socket.as_raw_fd(), (&raw const address).cast(), size) })?;
    Ok(socket)
}

fn set_packet_option(socket: &OwnedFd, name: libc::c_int, value: u32) -> io::Result<()> {
    let (socket, size) = (socket.as_raw_fd(), size_of_val(&value) as libc::socklen_t);
    // SAFETY: the kernel reads `size` bytes of `value`.
    let result = unsafe {
        libc::setsockopt(socket, libc::SOL_PACKET, name, (&raw const value).cast(), size)
    };
    Ok(Errno::result(result).map(drop)?)
}

/// The packet sockets of one interface.
pub(super) struct Link(Vec<AsyncFd<OwnedFd>>);

impl Link {
    pub fn new(queues: Vec<OwnedFd>) -> io::Result<Self> {
        // SAFETY: an `OwnedFd` keeps its descriptor until it is dropped.
        let register =
            |queue| Ok(unsafe { AsyncFd::register_with_interest(queue, Interest::READABLE) }?);
        queues.into_iter().map(register).collect::<io::Result<_>>().map(Self)
    }

    /// A frame that the kernel has no room for is lost, as on any link.
    pub fn send(&self, frame: &[u8]) {
        if let Err(errno) = socket::send(self.0[0].as_raw_fd(), frame, MsgFlags::empty()) {
            tracing::debug!(%errno, "a packet for a pod is dropped");
        }
    }

    /// Waits for a frame and returns its length. `turn` is the queue that is read first, and moves on.
    pub async fn receive(&self, frame: &mut [u8], turn: &mut usize) -> io::Result<usize> {
        poll_fn(|context| {
            for _ in 0..self.0.len() {
                *turn = (*turn + 1) % self.0.len();
                while let Poll::Ready(ready) = self.0[*turn].poll_read_ready(context) {
                    let read = |queue: &AsyncFd<OwnedFd>| {
                        Ok(socket::recv(queue.as_raw_fd(), frame, MsgFlags::empty())?)
                    };
                    if let Ok(read) = ready?.try_io(read) {
                        return Poll::Ready(read);
                    }
                }
            }
            Poll::Pending
        })
        .await
    }
}

/// The ICMP code that gives a pod the error of a socket on the host.
pub(super) fn unreachable(error: &io::Error) -> Unreachable {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => Unreachable::Port,
        io::ErrorKind::NetworkUnreachable => Unreachable::Network,
        io::ErrorKind::PermissionDenied => Unreachable::Prohibited,
        _ => Unreachable::Host,
    }
}
