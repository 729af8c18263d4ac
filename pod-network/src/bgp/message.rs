//! The bytes of BGP messages.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

pub const OPEN: u8 = 1;
pub const UPDATE: u8 = 2;
pub const NOTIFICATION: u8 = 3;
pub const KEEPALIVE: u8 = 4;
pub const HEADER_SIZE: usize = 19;
/// Seconds of silence after which a session ends, unless the router asks for fewer.
pub const HOLD_TIME: u16 = 90;

const MARKER: [u8; 16] = [0xff; 16];
const MAX_SIZE: usize = 4096;
const VERSION: u8 = 4;
/// Stands for a number above 65535 in a field of two bytes (RFC 6793).
const AS_TRANS: u16 = 23456;
/// Seconds for which a router keeps the route of a node that restarts (RFC 4724).
const RESTART_TIME: u8 = 120;

/// An optional parameter of OPEN, and the capabilities in it.
const CAPABILITIES: u8 = 2;
const MULTIPROTOCOL: u8 = 1;
const GRACEFUL_RESTART: u8 = 64;
const FOUR_OCTET_AS: u8 = 65;

/// Path attributes, and the flags of all of them.
const ORIGIN: u8 = 1;
const AS_PATH: u8 = 2;
const NEXT_HOP: u8 = 3;
const LOCAL_PREF: u8 = 5;
const WELL_KNOWN: u8 = 0x40;
const AS_SEQUENCE: u8 = 2;

#[derive(Debug, PartialEq)]
pub struct Open {
    pub asn: u32,
    pub hold_time: u16,
}

pub fn frame(kind: u8, body: &[u8]) -> Vec<u8> {
    [&MARKER[..], &((HEADER_SIZE + body.len()) as u16).to_be_bytes(), &[kind], body].concat()
}

/// The type of a message and the size of its body.
pub fn read_header(header: [u8; HEADER_SIZE]) -> Option<(u8, usize)> {
    let [marker @ .., high, low, kind] = header;
    let size = usize::from(u16::from_be_bytes([high, low]));
    (marker == MARKER && size <= MAX_SIZE).then_some((kind, size.checked_sub(HEADER_SIZE)?))
}

pub fn open(asn: u32, id: Ipv4Addr) -> Vec<u8> {
    let capabilities = [
        // IPv4 unicast, whose forwarding outlasts a restart.
        field(MULTIPROTOCOL, &[0, 1, 0, 1]),
        field(GRACEFUL_RESTART, &[0, RESTART_TIME, 0, 1, 1, 0x80]),
        field(FOUR_OCTET_AS, &asn.to_be_bytes()),
    ];
    let parameters = field(CAPABILITIES, &capabilities.concat());
    let mut body = vec![VERSION];
    body.extend(u16::try_from(asn).unwrap_or(AS_TRANS).to_be_bytes());
    body.extend(HOLD_TIME.to_be_bytes());
    body.extend(id.octets());
    body.push(parameters.len() as u8);
    frame(OPEN, &[body, parameters].concat())
}

/// `None` unless it is BGP-4 with AS numbers of four bytes.
pub fn read_open(body: &[u8]) -> Option<Open> {
    let (&[version, _, _, high, low, ..], parameters) = body.split_first_chunk::<10>()?;
    let asn = fields(parameters, CAPABILITIES).flat_map(|all| fields(all, FOUR_OCTET_AS)).next()?;
    let open = Open {
        asn: u32::from_be_bytes(asn.try_into().ok()?),
        hold_time: u16::from_be_bytes([high, low]),
    };
    (version == VERSION && !matches!(open.hold_time, 1 | 2)).then_some(open)
}

/// One route, then the end of the table. `path` is the own AS for a router of another, else `None`.
pub fn announcement(range: Ipv4Net, next_hop: Ipv4Addr, path: Option<u32>) -> Vec<u8> {
    let attribute = |kind, value: &[u8]| [vec![WELL_KNOWN], field(kind, value)].concat();
    let segment = path.map(|asn| [&[AS_SEQUENCE, 1][..], &asn.to_be_bytes()].concat());
    let mut attributes = attribute(ORIGIN, &[0]);
    attributes.extend(attribute(AS_PATH, &segment.unwrap_or_default()));
    attributes.extend(attribute(NEXT_HOP, &next_hop.octets()));
    if path.is_none() {
        attributes.extend(attribute(LOCAL_PREF, &100u32.to_be_bytes()));
    }
    let mut body = vec![0, 0, 0, attributes.len() as u8];
    body.extend(attributes);
    body.push(range.prefix_len());
    body.extend(range.network().octets().into_iter().take(range.prefix_len().div_ceil(8).into()));
    [frame(UPDATE, &body), frame(UPDATE, &[0; 4])].concat()
}

fn field(kind: u8, value: &[u8]) -> Vec<u8> {
    [&[kind, value.len() as u8], value].concat()
}

/// The values of one type in a list of type, length and value.
fn fields(mut bytes: &[u8], wanted: u8) -> impl Iterator<Item = &[u8]> {
    let all = std::iter::from_fn(move || {
        let (&[kind, length], rest) = bytes.split_first_chunk()?;
        let (value, rest) = rest.split_at_checked(length.into())?;
        bytes = rest;
        Some((kind, value))
    });
    all.filter_map(move |(kind, value)| (kind == wanted).then_some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_open_is_read() {
        let message = open(4_200_000_000, Ipv4Addr::LOCALHOST);
        let (header, body) = message.split_first_chunk().expect("a header");
        assert_eq!(read_header(*header), Some((OPEN, body.len())));
        assert_eq!(read_header([0xff; HEADER_SIZE]), None);
        assert_eq!(read_open(body), Some(Open { asn: 4_200_000_000, hold_time: HOLD_TIME }));
        assert!((0..body.len()).all(|end| read_open(&body[..end]).is_none()));
    }
}
