//! Removal of stale UDP flows. UDP has no end: a client that keeps its port would go on with the
//! translation of its first packet, whatever the rules say by now.

use std::io;
use std::net::SocketAddr;

use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use crate::Protocol;
use crate::netlink::{DUMP, Message, Socket, address, attribute, tolerate};
use crate::nftables::Family;

const GET: u16 = 0x101;
const DELETE: u16 = 0x102;
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;

/// The ends of a flow as its client sent them, and after translation.
#[derive(Clone, Copy, Debug)]
pub struct UdpFlow {
    pub client: SocketAddr,
    pub destination: SocketAddr,
    pub translated_client: SocketAddr,
    pub server: SocketAddr,
}

/// Deletes the UDP flows of a family for which `is_stale` holds.
pub fn remove_udp(family: Family, is_stale: impl Fn(UdpFlow) -> bool) -> io::Result<()> {
    let header = [family as u8, 0, 0, 0];
    let deletion = |flow: &[u8]| {
        let original = attribute(flow, ORIGINAL)?;
        let (client, destination) = ends(family, original)?;
        let (server, translated_client) = ends(family, attribute(flow, REPLY)?)?;
        is_stale(UdpFlow { client, destination, translated_client, server })
            .then(|| Message::new(DELETE, 0, &header).nested(ORIGINAL, |m| m.raw(original)))
    };
    let socket = Socket::open(SockProtocol::NetlinkNetFilter)?;
    let request = Message::new(GET, DUMP, &header);
    let stale = socket.list(request, |answer| deletion(answer.get(header.len()..)?))?;
    stale.into_iter().try_for_each(|flow| tolerate(&[Errno::ENOENT], socket.execute(flow)))
}

/// Source and destination of a UDP tuple.
fn ends(family: Family, tuple: &[u8]) -> Option<(SocketAddr, SocketAddr)> {
    const ADDRESSES: u16 = 1;
    const TRANSPORT: u16 = 2;
    const PROTOCOL: u16 = 1;
    const SOURCE_PORT: u16 = 2;
    let source_address = if family == Family::Ip6 { 3 } else { 1 };
    let (addresses, transport) = (attribute(tuple, ADDRESSES)?, attribute(tuple, TRANSPORT)?);
    // Each attribute of the destination follows that of the source.
    let end = |side: u16| {
        let port = u16::from_be_bytes(*attribute(transport, SOURCE_PORT + side)?.first_chunk()?);
        Some(SocketAddr::new(address(addresses, source_address + side)?, port))
    };
    end(0).zip(end(1)).filter(|_| attribute(transport, PROTOCOL) == Some(&[Protocol::Udp as u8]))
}
