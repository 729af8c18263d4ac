//! The bytes of UPDATE messages. IPv6 routes travel in the attributes of RFC 4760.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;

use super::message::{IPV6_UNICAST, UPDATE, frame};

const ORIGIN: u8 = 1;
const AS_PATH: u8 = 2;
const NEXT_HOP: u8 = 3;
const LOCAL_PREF: u8 = 5;
const ORIGINATOR_ID: u8 = 9;
const CLUSTER_LIST: u8 = 10;
const MP_REACH: u8 = 14;
const MP_UNREACH: u8 = 15;

const OPTIONAL: u8 = 0x80;
const WELL_KNOWN: u8 = 0x40;
const EXTENDED_LENGTH: u8 = 0x10;
const AS_SEQUENCE: u8 = 2;
pub const DEFAULT_PREFERENCE: u32 = 100;
/// Systems or reflectors on a path that is taken. With one more, an attribute still has a short length.
const MAX_HOPS: usize = 60;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Path {
    pub next_hop: IpAddr,
    pub systems: Vec<u32>,
    /// This and the following stay within one AS.
    pub preference: Option<u32>,
    pub originator: Option<u32>,
    pub reflectors: Vec<u32>,
}

#[derive(Debug, Default, PartialEq)]
pub struct Update {
    /// `None` withdraws a route.
    pub routes: Vec<(IpNet, Option<Path>)>,
    /// The family whose initial routes are complete (RFC 4724).
    pub ends: Option<Family>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    V4,
    V6,
}

impl Path {
    pub fn via(next_hop: IpAddr) -> Self {
        Self { next_hop, systems: vec![], preference: None, originator: None, reflectors: vec![] }
    }
}

pub fn announcement(range: IpNet, path: &Path) -> Vec<u8> {
    let bytes = |numbers: &[u32]| Vec::from_iter(numbers.iter().flat_map(|one| one.to_be_bytes()));
    let segment = match path.systems.len() {
        0 => vec![],
        count => [vec![AS_SEQUENCE, count as u8], bytes(&path.systems)].concat(),
    };
    let (hop, routes, reach) = match path.next_hop {
        IpAddr::V4(hop) => (hop.octets().to_vec(), prefix(range), vec![]),
        IpAddr::V6(hop) => (
            vec![],
            vec![],
            [&IPV6_UNICAST[..], &[16], &hop.octets(), &[0], &prefix(range)].concat(),
        ),
    };
    let mut attributes = Vec::new();
    for (kind, value) in [
        (ORIGIN, vec![0]),
        (AS_PATH, segment),
        (NEXT_HOP, hop),
        (LOCAL_PREF, bytes(path.preference.as_slice())),
        (ORIGINATOR_ID, bytes(path.originator.as_slice())),
        (CLUSTER_LIST, bytes(&path.reflectors)),
        (MP_REACH, reach),
    ] {
        if kind == AS_PATH || !value.is_empty() {
            attributes.extend(attribute(kind, &value));
        }
    }
    message(&[], &attributes, &routes)
}

pub fn withdrawal(range: IpNet) -> Vec<u8> {
    unreachable(if range.addr().is_ipv4() { Family::V4 } else { Family::V6 }, &prefix(range))
}

pub fn end(family: Family) -> Vec<u8> {
    unreachable(family, &[])
}

fn unreachable(family: Family, prefixes: &[u8]) -> Vec<u8> {
    match family {
        Family::V4 => message(prefixes, &[], &[]),
        Family::V6 => {
            message(&[], &attribute(MP_UNREACH, &[&IPV6_UNICAST, prefixes].concat()), &[])
        }
    }
}

fn message(withdrawn: &[u8], attributes: &[u8], routes: &[u8]) -> Vec<u8> {
    let length = |part: &[u8]| (part.len() as u16).to_be_bytes();
    frame(
        UPDATE,
        &[&length(withdrawn), withdrawn, &length(attributes), attributes, routes].concat(),
    )
}

fn attribute(kind: u8, value: &[u8]) -> Vec<u8> {
    let flags = if kind <= LOCAL_PREF { WELL_KNOWN } else { OPTIONAL };
    [&[flags, kind, value.len() as u8], value].concat()
}

fn prefix(range: IpNet) -> Vec<u8> {
    let octets = match range.network() {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    [&[range.prefix_len()], &octets[..range.prefix_len().div_ceil(8).into()]].concat()
}

/// `None` if it cannot be taken apart. A route with faulty attributes is withdrawn (RFC 7606).
pub fn read(mut body: &[u8]) -> Option<Update> {
    let (withdrawn, attributes) = (sized(&mut body, 2)?, Attributes::read(sized(&mut body, 2)?)?);
    let ipv6 = |kind| attributes.get(kind)?.strip_prefix(&IPV6_UNICAST);
    let mut update = Update::default();
    update.add(Family::V4, withdrawn, None)?;
    update.add(Family::V6, ipv6(MP_UNREACH).unwrap_or_default(), None)?;
    let hop = attributes.numbers(NEXT_HOP).next().map(Ipv4Addr::from_bits);
    update.add(Family::V4, body, hop.and_then(|hop| attributes.path(hop.into())))?;
    if let Some(mut reach) = ipv6(MP_REACH) {
        // A global address, a link-local one, or both.
        let mut hops = sized(&mut reach, 1)?.as_chunks::<16>().0.iter().copied().map(IpAddr::from);
        let hop = hops.find(|hop| !hop.is_unspecified());
        update.add(Family::V6, reach.get(1..)?, hop.and_then(|hop| attributes.path(hop)))?;
    }
    update.ends = match attributes.0[..] {
        [] if update.routes.is_empty() => Some(Family::V4),
        [(MP_UNREACH, value)] if value == IPV6_UNICAST => Some(Family::V6),
        _ => None,
    };
    Some(update)
}

impl Update {
    fn add(&mut self, family: Family, mut prefixes: &[u8], path: Option<Path>) -> Option<()> {
        while let Some(&length) = prefixes.split_off_first() {
            let (size, mut octets) = (usize::from(length.div_ceil(8)), [0; 16]);
            octets.get_mut(..size)?.copy_from_slice(prefixes.split_off(..size)?);
            let address = match family {
                Family::V4 => IpAddr::from(*octets.first_chunk::<4>()?),
                Family::V6 => IpAddr::from(octets),
            };
            self.routes.push((IpNet::new(address, length).ok()?.trunc(), path.clone()));
        }
        Some(())
    }
}

struct Attributes<'a>(Vec<(u8, &'a [u8])>);

impl<'a> Attributes<'a> {
    fn read(mut bytes: &'a [u8]) -> Option<Self> {
        let mut all = Vec::new();
        while let Some(flags) = bytes.split_off_first() {
            let width = if flags & EXTENDED_LENGTH == 0 { 1 } else { 2 };
            all.push((*bytes.split_off_first()?, sized(&mut bytes, width)?));
        }
        Some(Self(all))
    }

    fn get(&self, wanted: u8) -> Option<&'a [u8]> {
        self.0.iter().find_map(|(kind, value)| (*kind == wanted).then_some(*value))
    }

    fn numbers(&self, kind: u8) -> impl Iterator<Item = u32> {
        numbers(self.get(kind).unwrap_or_default())
    }

    fn path(&self, next_hop: IpAddr) -> Option<Path> {
        let (mut segments, mut systems) = (self.get(AS_PATH)?, Vec::new());
        while segments.split_off_first().is_some() {
            let count = usize::from(*segments.split_off_first()?);
            systems.extend(numbers(segments.split_off(..count * 4)?));
        }
        let reflectors: Vec<_> = self.numbers(CLUSTER_LIST).collect();
        let [preference, originator] =
            [LOCAL_PREF, ORIGINATOR_ID].map(|kind| self.numbers(kind).next());
        let is_short = systems.len().max(reflectors.len()) <= MAX_HOPS;
        is_short.then_some(Path { next_hop, systems, preference, originator, reflectors })
    }
}

fn numbers(bytes: &[u8]) -> impl Iterator<Item = u32> {
    bytes.as_chunks().0.iter().copied().map(u32::from_be_bytes)
}

/// Takes a length of `width` bytes, and that many bytes.
fn sized<'a>(bytes: &mut &'a [u8], width: usize) -> Option<&'a [u8]> {
    let length =
        bytes.split_off(..width)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte));
    bytes.split_off(..length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bgp::message::HEADER_SIZE;

    #[test]
    fn updates_are_read_as_written_and_no_damage_panics() {
        let read_back = |message: &[u8]| read(&message[HEADER_SIZE..]);
        for (family, range, hop) in
            [(Family::V4, "10.1.2.64/26", "192.0.2.1"), (Family::V6, "fd00:1::/64", "2001:db8::1")]
        {
            let (range, next_hop) = (range.parse().unwrap(), hop.parse().unwrap());
            let (systems, reflectors) = (vec![70_000, 1], vec![3, 4]);
            let path =
                Path { next_hop, systems, preference: Some(7), originator: Some(2), reflectors };
            let only = |path| Some(Update { routes: vec![(range, path)], ends: None });
            let message = announcement(range, &path);
            assert_eq!(read_back(&message), only(Some(path)));
            assert_eq!(read_back(&withdrawal(range)), only(None));
            assert_eq!(read_back(&end(family)).unwrap().ends, Some(family));
            for at in HEADER_SIZE..message.len() {
                assert!(read_back(&message[..at]).is_none_or(|update| update.routes.is_empty()));
                for byte in [0, 33, 129, 255] {
                    read_back(&[&message[..at], &[byte], &message[at + 1..]].concat());
                }
            }
        }
    }
}
