//! The framing of BGP messages, and OPEN.

use std::net::Ipv4Addr;

pub const OPEN: u8 = 1;
pub const UPDATE: u8 = 2;
pub const NOTIFICATION: u8 = 3;
pub const KEEPALIVE: u8 = 4;
pub const HEADER_SIZE: usize = 19;
/// Address family and its kind of routes.
pub const IPV6_UNICAST: [u8; 3] = [0, 2, 1];

const MARKER: [u8; 16] = [0xff; 16];
const MAX_SIZE: usize = 4096;
const VERSION: u8 = 4;
/// Stands for a number above 65535 in a field of two bytes (RFC 6793).
const AS_TRANS: u16 = 23456;
/// Seconds for which a router keeps the route of a node that restarts (RFC 4724).
pub const RESTART_TIME: u16 = 120;

/// An optional parameter of OPEN, and the capabilities in it.
const CAPABILITIES: u8 = 2;
const MULTIPROTOCOL: u8 = 1;
const GRACEFUL_RESTART: u8 = 64;
const FOUR_OCTET_AS: u8 = 65;

#[derive(Debug, PartialEq)]
pub struct Open {
    pub asn: u32,
    pub id: Ipv4Addr,
    /// Seconds of silence after which the session ends. The lower of both sides counts.
    pub hold_time: u16,
    pub has_ipv6: bool,
    /// Seconds for which its routes outlast the session.
    pub restart_time: u16,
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

pub fn open(&Open { asn, id, hold_time, has_ipv6, restart_time }: &Open) -> Vec<u8> {
    let (mut capabilities, mut restart) = (Vec::new(), restart_time.to_be_bytes().to_vec());
    for family in [1].into_iter().chain(has_ipv6.then_some(2)) {
        // Unicast, whose forwarding outlasts a restart.
        capabilities.push(field(MULTIPROTOCOL, &[0, family, 0, 1]));
        restart.extend([0, family, 1, 0x80]);
    }
    capabilities
        .extend([field(GRACEFUL_RESTART, &restart), field(FOUR_OCTET_AS, &asn.to_be_bytes())]);
    let parameters = field(CAPABILITIES, &capabilities.concat());
    let mut body = vec![VERSION];
    body.extend(u16::try_from(asn).unwrap_or(AS_TRANS).to_be_bytes());
    body.extend(hold_time.to_be_bytes());
    body.extend(id.octets());
    body.push(parameters.len() as u8);
    frame(OPEN, &[body, parameters].concat())
}

/// `None` unless it is BGP-4 with AS numbers of four bytes.
pub fn read_open(body: &[u8]) -> Option<Open> {
    let (&[version, _, _, high, low, id @ .., _], parameters) = body.split_first_chunk::<10>()?;
    let capability = |kind| fields(parameters, CAPABILITIES).flat_map(move |all| fields(all, kind));
    // Without a family it only helps others to restart.
    let restart = capability(GRACEFUL_RESTART).find_map(<[u8]>::first_chunk::<6>);
    let open = Open {
        asn: u32::from_be_bytes(capability(FOUR_OCTET_AS).next()?.try_into().ok()?),
        id: id.into(),
        has_ipv6: capability(MULTIPROTOCOL).any(|family| family == [0, 2, 0, 1]),
        restart_time: restart.map_or(0, |&[high, low, ..]| u16::from_be_bytes([high & 0x0f, low])),
        hold_time: u16::from_be_bytes([high, low]),
    };
    (version == VERSION && !matches!(open.hold_time, 1 | 2)).then_some(open)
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
        let sent = Open {
            asn: 4_200_000_000,
            id: Ipv4Addr::LOCALHOST,
            hold_time: 9,
            has_ipv6: true,
            restart_time: 300,
        };
        let message = open(&sent);
        let (header, body) = message.split_first_chunk().expect("a header");
        assert_eq!(read_header(*header), Some((OPEN, body.len())));
        assert_eq!(read_header([0xff; HEADER_SIZE]), None);
        assert_eq!(read_open(body), Some(sent));
        assert!((0..body.len()).all(|end| read_open(&body[..end]).is_none()));
    }
}
