//! Sets, maps and their elements. The kernel needs only lengths; types and user data are for `nft`.

use std::net::IpAddr;

use base::order::Order;
use ipnet::IpNet;

use super::encode::{Attributes, ITEM, VALUE, octets, verdict};
use super::{Family, Field, Verdict};
use crate::netlink::Message;

const ANONYMOUS: u32 = 0x1;
const CONSTANT: u32 = 0x2;
const INTERVAL: u32 = 0x4;
const MAP: u32 = 0x8;
const TIMEOUT: u32 = 0x10;
const DYNAMIC: u32 = 0x20;
const CONCATENATED: u32 = 0x80;
const VERDICT_TYPE: u32 = 0xffff_ff00;
/// `EXPR_CONCAT` and the like in nft's `expression.h`.
const PAYLOAD_EXPRESSION: u32 = 7;
const META_EXPRESSION: u32 = 9;
const CONCAT_EXPRESSION: u32 = 13;
const NUMGEN_EXPRESSION: u32 = 23;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetKind {
    Plain,
    /// Elements have a [`Value::Last`]. For keys of several fields.
    Ranges,
    /// Filled by [`super::Term::Remember`], up to this number of elements.
    Recent(u32),
    /// A map that [`super::Term::RememberAddress`] fills, up to this number of elements.
    RecentAddresses(u32),
    /// A map to an address and a port.
    Servers,
    Verdicts,
    /// Part of one rule, with this number of elements.
    Literal(u32),
    /// Part of one rule. Elements are the bounds of ranges of one field.
    LiteralRanges,
}

/// Keys and data are in the kernel's encoding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Element {
    pub key: Vec<u8>,
    pub value: Value,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    None,
    Data(Vec<u8>),
    Verdict(Verdict),
    /// The last key of a range.
    Last(Vec<u8>),
    /// Marks the first key after a range of [`SetKind::LiteralRanges`].
    Beyond,
}

impl Element {
    pub fn of(key: Vec<u8>) -> Self {
        Self { key, value: Value::None }
    }

    pub(super) fn encode(&self, list: Message) -> Message {
        const KEY: u16 = 1;
        const DATA: u16 = 2;
        const FLAGS: u16 = 3;
        const KEY_END: u16 = 10;
        list.nested(ITEM, |item| {
            let item = item.value(KEY, &self.key);
            match &self.value {
                Value::None => item,
                Value::Data(data) => item.value(DATA, data),
                Value::Verdict(to) => item.nested(DATA, |data| verdict(data, to)),
                Value::Last(key) => item.value(KEY_END, key),
                Value::Beyond => item.big(FLAGS, 1),
            }
        })
    }
}

/// The bounds of ranges of one family. The kernel refuses ranges that overlap, so those are merged.
pub(super) fn bounds(ranges: &[IpNet]) -> Vec<Element> {
    let number = |address| match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    };
    let Some(first) = ranges.first() else { return vec![] };
    let length = octets(first.addr()).len();
    let mut spans: Vec<(u128, u128)> =
        ranges.iter().map(|range| (number(range.network()), number(range.broadcast()))).collect();
    spans.order();
    spans.dedup_by(|next, kept| {
        let touches = next.0 <= kept.1.saturating_add(1);
        kept.1 = if touches { kept.1.max(next.1) } else { kept.1 };
        touches
    });
    let bound = |at: u128, value| Element { key: at.to_be_bytes()[16 - length..].to_vec(), value };
    let mut all = Vec::from_iter((spans[0].0 > 0).then(|| bound(0, Value::Beyond)));
    for (first, last) in spans {
        all.push(bound(first, Value::None));
        let has_more = last < u128::MAX >> (128 - 8 * length);
        all.extend(has_more.then(|| bound(last + 1, Value::Beyond)));
    }
    all
}

/// The attributes of a new set, after its name.
pub(super) fn declare(set: Message, family: Family, key: &[Field], kind: SetKind) -> Message {
    const FLAGS: u16 = 3;
    const KEY_TYPE: u16 = 4;
    const DATA_TYPE: u16 = 6;
    const DESCRIPTION: u16 = 9;
    const USER_DATA: u16 = 13;
    const SIZE: u16 = 1;
    const FIELDS: u16 = 2;
    const KEY_TYPEOF: u8 = 3;
    const DATA_TYPEOF: u8 = 4;
    let flags = match kind {
        SetKind::Plain => 0,
        SetKind::Ranges => INTERVAL | CONCATENATED,
        SetKind::Recent(_) => DYNAMIC | TIMEOUT,
        SetKind::RecentAddresses(_) => MAP | DYNAMIC | TIMEOUT,
        SetKind::Servers | SetKind::Verdicts => MAP,
        SetKind::Literal(_) => ANONYMOUS | CONSTANT,
        SetKind::LiteralRanges => ANONYMOUS | CONSTANT | INTERVAL,
    };
    let set = set.big(FLAGS, flags).numbers(KEY_TYPE, &type_and_length(family, key));
    match kind {
        SetKind::Plain | SetKind::LiteralRanges => set,
        SetKind::Recent(size) | SetKind::Literal(size) => {
            set.nested(DESCRIPTION, |description| description.big(SIZE, size))
        }
        SetKind::RecentAddresses(size) => set
            .numbers(DATA_TYPE, &type_and_length(family, &[Field::Address(super::Side::To)]))
            .nested(DESCRIPTION, |description| description.big(SIZE, size)),
        SetKind::Ranges => set.nested(DESCRIPTION, |description| {
            let length = |list: Message, field: &Field| {
                list.nested(ITEM, |item| item.big(VALUE, field.length(family)))
            };
            description.nested(FIELDS, |list| key.iter().fold(list, length))
        }),
        SetKind::Verdicts => set.numbers(DATA_TYPE, &[VERDICT_TYPE, 0]),
        SetKind::Servers => {
            // A random number has no type that nft could name, so the map is one of `typeof`.
            let server = [Field::Address(super::Side::To), Field::Port];
            let types = [(KEY_TYPEOF, key), (DATA_TYPEOF, &server)];
            let types = types.map(|(kind, fields)| record(kind, &type_of(family, fields)));
            let set = set.numbers(DATA_TYPE, &type_and_length(family, &server));
            set.bytes(USER_DATA, &types.concat())
        }
    }
}

/// The type is nft's, with six bits for each field.
fn type_and_length(family: Family, fields: &[Field]) -> [u32; 2] {
    let number = |field: &Field| match field {
        Field::Random { .. } => 4,
        Field::Address(_) => family.either(7, 8),
        Field::Protocol | Field::HeaderProtocol => 12,
        Field::SourcePort | Field::Port => 13,
    };
    let length = match fields {
        [only] => only.length(family),
        _ => fields.iter().map(|field| field.length(family).next_multiple_of(4)).sum(),
    };
    [fields.iter().fold(0, |all, field| all << 6 | number(field)), length]
}

/// The expressions of a concatenation, as nft keeps them in user data: headers and their fields go by the
/// numbers of its `proto.h`.
fn type_of(family: Family, fields: &[Field]) -> Vec<u8> {
    let expression = |kind: u32, data: &[u8]| [record(0, &kind.to_ne_bytes()), record(1, data)];
    let part = |(place, field): (u8, &Field)| {
        let (kind, numbers) = match *field {
            Field::Address(side) => {
                let (header, source) = family.either((12, 11), (13, 8));
                (PAYLOAD_EXPRESSION, vec![header, side.either(source, source + 1)])
            }
            Field::HeaderProtocol => (PAYLOAD_EXPRESSION, family.either(vec![12, 9], vec![13, 6])),
            Field::SourcePort => (PAYLOAD_EXPRESSION, vec![11, 1]),
            Field::Port => (PAYLOAD_EXPRESSION, vec![11, 2]),
            Field::Protocol => (META_EXPRESSION, vec![16]),
            Field::Random { modulus, offset } => (NUMGEN_EXPRESSION, vec![1, modulus, offset]),
        };
        let numbers = (0..).zip(numbers).flat_map(|(at, one)| record(at, &one.to_ne_bytes()));
        record(place, &expression(kind, &Vec::from_iter(numbers)).concat())
    };
    expression(CONCAT_EXPRESSION, &Vec::from_iter((0..).zip(fields).flat_map(part))).concat()
}

/// One record of user data.
pub(super) fn record(kind: u8, value: &[u8]) -> Vec<u8> {
    let length = u8::try_from(value.len()).expect("keys have few fields, and comments are cut");
    [&[kind, length], value].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_that_touch_become_one() {
        for (ranges, expected) in [
            ("10.0.1.0/24", "!0.0.0.0 10.0.1.0 !10.0.2.0"),
            ("10.0.1.0/24 10.0.0.0/24 10.0.0.8/29", "!0.0.0.0 10.0.0.0 !10.0.2.0"),
            ("128.0.0.0/1 0.0.0.0/8", "0.0.0.0 !1.0.0.0 128.0.0.0"),
            ("::/0 fd00::/8", "::"),
        ] {
            let ranges = Vec::from_iter(ranges.split(' ').map(|one| one.parse().unwrap()));
            let show = |Element { key, value }| {
                let v6 = || IpAddr::from(<[u8; 16]>::try_from(&key[..]).unwrap());
                let address = <[u8; 4]>::try_from(&key[..]).map_or_else(|_| v6(), IpAddr::from);
                format!("{}{address}", if value == Value::Beyond { "!" } else { "" })
            };
            assert_eq!(Vec::from_iter(bounds(&ranges).into_iter().map(show)).join(" "), expected);
        }
    }
}
