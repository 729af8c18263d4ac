//! Frames as the packet socket has them: virtio's offload header, Ethernet, IPv4. Pure.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::atomic::{AtomicU16, Ordering};

/// Hardware address of both ends of the link. Without ARP, an interface addresses its frames to itself.
pub(super) const MAC: [u8; 6] = [0x0a, 0x58, 0xa9, 0xfe, 0xfe, 0x01];
/// Offset in the Ethernet header of the last byte of the sender's address.
pub(super) const SENDER: u32 = 11;
/// That byte in a SYN which a listener answers. The node writes this header for the packets of its pods.
pub(super) const ADMITTED: u8 = 0x02;

const OFFLOAD_BYTES: usize = 10;
pub(super) const ETHERNET_BYTES: usize = 14;
/// Offset of the IP header in a frame.
const IP: usize = OFFLOAD_BYTES + ETHERNET_BYTES;
pub(super) const MAX_FRAME_BYTES: usize = IP + u16::MAX as usize;
const IP_BYTES: usize = 20;
const TCP_BYTES: usize = 20;
/// Of UDP and of ICMP.
const DATAGRAM_BYTES: usize = 8;
pub(super) const TCP_FLAGS: usize = 13;
const TCP_CHECKSUM: usize = 16;

const ICMP: u8 = 1;
pub(super) const TCP: u8 = 6;
const UDP: u8 = 17;
const ECHO_REQUEST: u8 = 8;
const UNREACHABLE: u8 = 3;

pub(super) const SYN: u8 = 0x02;
pub(super) const RST: u8 = 0x04;
pub(super) const ACK: u8 = 0x10;

/// The ends of a packet. An echo request has its identifier as the source's port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Flow {
    pub source: SocketAddrV4,
    pub destination: SocketAddrV4,
}

impl Flow {
    pub fn reversed(self) -> Self {
        Self { source: self.destination, destination: self.source }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Tcp,
    Udp,
    Echo,
}

/// Codes of ICMP's "destination unreachable".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unreachable {
    Network = 0,
    Host = 1,
    Port = 3,
    Prohibited = 13,
}

/// A whole packet whose headers are complete.
#[derive(Debug)]
pub(super) struct Packet<'a> {
    frame: &'a [u8],
    /// Offset of the transport's header.
    transport: usize,
    pub kind: Kind,
    pub flow: Flow,
}

impl<'a> Packet<'a> {
    /// `None` for fragments, other protocols and whatever is malformed.
    pub fn parse(frame: &'a [u8]) -> Option<Self> {
        let header: [u8; IP_BYTES] = *frame.get(IP..)?.first_chunk()?;
        let transport = IP + usize::from(header[0] & 0x0f) * 4;
        let is_fragment = word(&header, 6) & 0x3fff != 0;
        if header[0] >> 4 != 4 || transport < IP + IP_BYTES || is_fragment {
            return None;
        }
        let frame = frame.get(..IP + usize::from(word(&header, 2)))?;
        let rest = frame.get(transport..).filter(|rest| rest.len() >= DATAGRAM_BYTES)?;
        let (kind, ports) = match header[9] {
            TCP if rest.len() >= TCP_BYTES => (Kind::Tcp, [word(rest, 0), word(rest, 2)]),
            UDP => (Kind::Udp, [word(rest, 0), word(rest, 2)]),
            ICMP if rest[0] == ECHO_REQUEST => (Kind::Echo, [word(rest, 4), 0]),
            _ => return None,
        };
        let end = |at, port| SocketAddrV4::new(Ipv4Addr::from(number(&header, at)), port);
        let flow = Flow { source: end(12, ports[0]), destination: end(16, ports[1]) };
        Some(Self { frame, transport, kind, flow })
    }

    /// A copy of the frame whose sender is [`ADMITTED`].
    pub fn admitted(&self) -> Vec<u8> {
        let mut frame = self.frame.to_vec();
        frame[OFFLOAD_BYTES + SENDER as usize] = ADMITTED;
        frame
    }

    /// The bytes for a datagram socket: UDP's payload, or the whole echo request.
    pub fn payload(&self) -> &[u8] {
        let skipped = if self.kind == Kind::Udp { DATAGRAM_BYTES } else { 0 };
        &self.frame[self.transport + skipped..]
    }

    /// The sequence number of a segment that asks for a connection.
    pub fn opening(&self) -> Option<u32> {
        let is_opening = self.kind == Kind::Tcp
            && self.frame[self.transport + TCP_FLAGS] & (SYN | ACK | RST) == SYN;
        is_opening.then(|| number(self.frame, self.transport + 4))
    }

    /// The reset that refuses a connection. `None` unless the packet asks for one.
    pub fn reset(&self) -> Option<Vec<u8>> {
        let acknowledged = self.opening()?.wrapping_add(1);
        let flow = self.flow.reversed();
        let mut segment = [0; TCP_BYTES];
        segment[..4].copy_from_slice(&ports(flow));
        segment[8..12].copy_from_slice(&acknowledged.to_be_bytes());
        segment[12..14].copy_from_slice(&[(TCP_BYTES as u8 / 4) << 4, RST | ACK]);
        let checksum = !sum(pseudo_header_sum(flow, TCP, TCP_BYTES), &segment);
        segment[TCP_CHECKSUM..][..2].copy_from_slice(&checksum.to_be_bytes());
        Some(frame(flow, TCP, &segment, &[]))
    }

    /// The part of the packet that an ICMP error quotes.
    pub fn quote(&self) -> Quote {
        let bytes = self.frame[IP..self.transport + DATAGRAM_BYTES].to_vec();
        Quote { flow: self.flow, bytes }
    }
}

#[derive(Debug)]
pub(super) struct Quote {
    flow: Flow,
    bytes: Vec<u8>,
}

impl Quote {
    pub fn unreachable(&self, code: Unreachable) -> Vec<u8> {
        icmp(self.flow.reversed(), [UNREACHABLE, code as u8, 0, 0, 0, 0, 0, 0], &self.bytes)
    }
}

/// The frame for what the socket of a flow has received. `None` for a truncated echo reply.
pub(super) fn answer(kind: Kind, flow: Flow, received: &[u8]) -> Option<Vec<u8>> {
    let back = flow.reversed();
    if kind == Kind::Echo {
        let (header, data) = received.split_first_chunk::<DATAGRAM_BYTES>()?;
        let mut header = *header;
        // The host's kernel has chosen another identifier.
        header[4..6].copy_from_slice(&flow.source.port().to_be_bytes());
        return Some(icmp(back, header, data));
    }
    // The checksum is optional, and nothing between here and the pod can damage it.
    let mut header = [0; DATAGRAM_BYTES];
    header[..4].copy_from_slice(&ports(back));
    header[4..6].copy_from_slice(&((DATAGRAM_BYTES + received.len()) as u16).to_be_bytes());
    Some(frame(back, UDP, &header, received))
}

fn icmp(flow: Flow, mut header: [u8; DATAGRAM_BYTES], data: &[u8]) -> Vec<u8> {
    header[2..4].fill(0);
    let checksum = !sum(sum(0, &header), data);
    header[2..4].copy_from_slice(&checksum.to_be_bytes());
    frame(flow, ICMP, &header, data)
}

/// The kernel fragments it for the pod's link if it has to.
fn frame(flow: Flow, protocol: u8, header: &[u8], data: &[u8]) -> Vec<u8> {
    const TTL: u8 = 64;
    static NEXT_ID: AtomicU16 = AtomicU16::new(0);
    let mut ip = [0; IP_BYTES];
    ip[0] = 0x45;
    ip[2..4].copy_from_slice(&((IP_BYTES + header.len() + data.len()) as u16).to_be_bytes());
    ip[4..6].copy_from_slice(&NEXT_ID.fetch_add(1, Ordering::Relaxed).to_be_bytes());
    ip[8..10].copy_from_slice(&[TTL, protocol]);
    ip[12..16].copy_from_slice(&flow.source.ip().octets());
    ip[16..20].copy_from_slice(&flow.destination.ip().octets());
    let checksum = !sum(0, &ip);
    ip[10..12].copy_from_slice(&checksum.to_be_bytes());
    [&[0; OFFLOAD_BYTES][..], &MAC, &MAC, &[0x08, 0x00], &ip, header, data].concat()
}

fn ports(flow: Flow) -> [u8; 4] {
    (u32::from(flow.source.port()) << 16 | u32::from(flow.destination.port())).to_be_bytes()
}

fn pseudo_header_sum(flow: Flow, protocol: u8, length: usize) -> u16 {
    let [high, low] = (length as u16).to_be_bytes();
    let parts =
        [flow.source.ip().octets(), flow.destination.ip().octets(), [0, protocol, high, low]];
    sum(0, parts.as_flattened())
}

/// The sum in ones' complement of RFC 1071.
fn sum(start: u16, bytes: &[u8]) -> u16 {
    bytes.chunks(2).fold(start, |total, pair| {
        let word = u16::from_be_bytes([pair[0], pair.get(1).copied().unwrap_or(0)]);
        let (total, carry) = total.overflowing_add(word);
        total + u16::from(carry)
    })
}

fn word(bytes: &[u8], at: usize) -> u16 {
    u16::from_be_bytes([bytes[at], bytes[at + 1]])
}

fn number(bytes: &[u8], at: usize) -> u32 {
    u32::from(word(bytes, at)) << 16 | u32::from(word(bytes, at + 2))
}

/// A segment that asks for a connection.
#[cfg(test)]
pub(super) fn syn(flow: Flow) -> Vec<u8> {
    frame(flow, TCP, &[&ports(flow)[..], &[0; 8], &[0x50, SYN], &[0; 6]].concat(), &[])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flow(source: &str, destination: &str) -> Flow {
        Flow { source: source.parse().unwrap(), destination: destination.parse().unwrap() }
    }

    fn outward() -> Flow {
        flow("10.244.0.5:40000", "192.0.2.7:80")
    }

    /// With the sequence number 7, which acknowledges 9.
    fn segment(flags: u8) -> Vec<u8> {
        let header = [&ports(outward())[..], &[0, 0, 0, 7, 0, 0, 0, 9, 0x50, flags], &[0; 6]];
        frame(outward(), TCP, &header.concat(), b"odd")
    }

    #[test]
    fn the_sum_is_that_of_the_rfc() {
        assert_eq!(sum(0, &[0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7]), 0xddf2);
        assert_eq!(sum(0xffff, &[0x01]), 0x0100);
    }

    #[test]
    fn a_reset_is_one_that_its_receiver_accepts() {
        for (flags, expected) in [(SYN, Some((0, 8, RST | ACK))), (SYN | ACK, None), (RST, None)] {
            let reset = Packet::parse(&segment(flags)).unwrap().reset().map(|bytes| {
                let segment = &bytes[IP + IP_BYTES..];
                let pseudo = pseudo_header_sum(outward().reversed(), TCP, TCP_BYTES);
                assert_eq!(
                    (sum(0, &bytes[IP..][..IP_BYTES]), sum(pseudo, segment)),
                    (0xffff, 0xffff)
                );
                (number(segment, 4), number(segment, 8), segment[13])
            });
            assert_eq!(reset, expected, "{flags:#x}");
        }
    }

    #[test]
    fn answers_go_back_with_the_identifier_of_the_request() {
        let datagram = answer(Kind::Udp, outward(), b"data").unwrap();
        let packet = Packet::parse(&datagram).unwrap();
        assert_eq!((packet.flow, packet.payload()), (outward().reversed(), &b"data"[..]));
        let reply = answer(Kind::Echo, outward(), &[0, 0, 1, 2, 3, 4, 0, 1, 0xaa]).unwrap();
        let message = &reply[IP + IP_BYTES..];
        assert_eq!((sum(0, message), word(message, 4), word(message, 6)), (0xffff, 40000, 1));
        assert_eq!(answer(Kind::Echo, outward(), &[0; 7]), None);
    }

    #[test]
    fn no_damaged_frame_panics() {
        let whole = segment(SYN);
        for length in 0..whole.len() {
            assert!(Packet::parse(&whole[..length]).is_none(), "{length}");
        }
        for (at, value) in
            (0..whole.len()).flat_map(|at| (0..=u8::MAX).map(move |value| (at, value)))
        {
            let mut damaged = whole.clone();
            damaged[at] = value;
            let Some(packet) = Packet::parse(&damaged) else { continue };
            assert!(packet.payload().len() < whole.len());
            packet.quote().unreachable(Unreachable::Host);
            packet.reset();
        }
    }
}
