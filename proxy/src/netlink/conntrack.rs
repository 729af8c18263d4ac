//! Removal of stale UDP flows. UDP has no end: a client that keeps its port would go on sending to an
//! endpoint that has left, or past a Service that has come.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;

use network::Protocol;
use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use super::{DUMP, Message, Socket, attribute, tolerate};
use crate::model::{Change, Family, Frontend};

const GET: u16 = 0x101;
const DELETE: u16 = 0x102;
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;

/// Deletes the flows to changed frontends that are not answered by one of their endpoints.
pub fn remove_stale(family: Family, changes: &[Change]) -> io::Result<()> {
    let udp = changes.iter().filter(|change| change.frontend.protocol == Protocol::Udp);
    let routes: HashMap<_, _> = udp.map(|change| (change.frontend, &change.new)).collect();
    if routes.is_empty() {
        return Ok(());
    }
    let header = [family as u8, 0, 0, 0];
    let deletion = |flow: &[u8]| {
        let original = attribute(flow, ORIGINAL)?;
        let frontend = Frontend { address: ends(family, original)?.1, protocol: Protocol::Udp };
        let node_port = frontend.at(family.unspecified());
        let route = routes.get(&frontend).or_else(|| routes.get(&node_port))?;
        let endpoint = ends(family, attribute(flow, REPLY)?)?.0;
        let is_stale = route.as_ref().is_none_or(|route| !route.port.has(endpoint));
        is_stale.then(|| Message::new(DELETE, 0, &header).nested(ORIGINAL, |m| m.raw(original)))
    };
    let socket = Socket::open(SockProtocol::NetlinkNetFilter)?;
    let mut stale = vec![];
    socket.exchange(&Message::new(GET, DUMP, &header).finish(), &mut |answer| {
        stale.extend(answer.get(header.len()..).and_then(deletion));
    })?;
    stale.into_iter().try_for_each(|flow| tolerate(&[Errno::ENOENT], socket.execute(flow)))
}

/// Source and destination of a UDP tuple.
fn ends(family: Family, tuple: &[u8]) -> Option<(SocketAddr, SocketAddr)> {
    const ADDRESSES: u16 = 1;
    const TRANSPORT: u16 = 2;
    const PROTOCOL: u16 = 1;
    const SOURCE_PORT: u16 = 2;
    let source_address = family.either(1, 3);
    let (addresses, transport) = (attribute(tuple, ADDRESSES)?, attribute(tuple, TRANSPORT)?);
    // Each attribute of the destination follows that of the source.
    let end = |side: u16| {
        let port = u16::from_be_bytes(*attribute(transport, SOURCE_PORT + side)?.first_chunk()?);
        Some(SocketAddr::new(family.read(attribute(addresses, source_address + side)?)?, port))
    };
    end(0).zip(end(1)).filter(|_| attribute(transport, PROTOCOL) == Some(&[Protocol::Udp as u8]))
}
