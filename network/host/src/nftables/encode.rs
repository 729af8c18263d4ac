//! Terms as the kernel's expressions. Attributes of an expression go by their numbers, in the order of the
//! comment beside it.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;

use super::set::{bounds, record};
use super::{Element, Family, Field, Flow, Op, SetKind, Side, Term, Verdict};
use crate::Protocol;
use crate::netlink::Message;

pub const ITEM: u16 = 1;
pub const VALUE: u16 = 1;
pub const EXPRESSIONS: u16 = 4;
pub const USER_DATA: u16 = 7;
pub const JUMP: i32 = -3;
pub const GOTO: i32 = -4;
pub const RETURN: i32 = -5;
/// The kernel puts a number in the place of `%d`. Within a transaction such a set goes by its id.
pub const LITERAL: &str = "__set%d";

const VERDICT_REGISTER: u32 = 0;
/// The first of the 32-bit registers.
const REGISTER: u32 = 8;
const NETWORK_HEADER: u32 = 1;
const TRANSPORT_HEADER: u32 = 2;
const CT_MARK: u32 = 3;
const META_MARK: u32 = 3;
const META_OIF: u32 = 5;
const META_IIFNAME: u32 = 6;
const META_OIFNAME: u32 = 7;
const META_NFPROTO: u32 = 15;
const META_L4PROTO: u32 = 16;
const META_IIFKIND: u32 = 26;
const META_OIFKIND: u32 = 27;
const AT_MOST: u32 = 3;
const AT_LEAST: u32 = 5;
const MAX_COMMENT: usize = 127;

/// Attributes of nf_tables, whose numbers are big-endian.
pub trait Attributes: Sized {
    fn big(self, kind: u16, value: u32) -> Self;
    fn value(self, kind: u16, value: &[u8]) -> Self;

    /// Attributes of consecutive kinds.
    fn numbers(self, first: u16, values: &[u32]) -> Self {
        (first..).zip(values).fold(self, |all, (kind, value)| all.big(kind, *value))
    }
}

impl Attributes for Message {
    fn big(self, kind: u16, value: u32) -> Self {
        self.bytes(kind, &value.to_be_bytes())
    }

    fn value(self, kind: u16, value: &[u8]) -> Self {
        self.nested(kind, |data| data.bytes(VALUE, value))
    }
}

/// Creates a set that is part of the rule, and returns its id.
pub type AddLiteral<'a> = &'a mut dyn FnMut(&[Field], SetKind, &[Element]) -> u32;

/// The attributes of a new rule, after its chain.
pub fn rule(mut rule: Message, family: Family, terms: &[Term], literal: AddLiteral) -> Message {
    const COMPAT: u16 = 5;
    rule = rule.nested(EXPRESSIONS, |list| {
        terms.iter().fold(List { list, family }, |list, term| list.term(term, literal)).list
    });
    for term in terms {
        if let Term::IptablesPort(protocol, _) = term {
            rule = rule.nested(COMPAT, |compat| compat.numbers(1, &[*protocol as u32, 0]));
        } else if let Term::Comment(text) = term {
            let text = &text.as_bytes()[..text.len().min(MAX_COMMENT)];
            rule = rule.bytes(USER_DATA, &record(0, &[text, &[0]].concat()));
        }
    }
    rule
}

pub fn verdict(data: Message, verdict: &Verdict) -> Message {
    let (code, chain) = match verdict {
        Verdict::Drop => (0, None),
        Verdict::Accept => (1, None),
        Verdict::Jump(chain) => (JUMP, Some(chain)),
        Verdict::Goto(chain) => (GOTO, Some(chain)),
        Verdict::Return => (RETURN, None),
    };
    data.nested(2, |it| chain.iter().fold(it.big(1, code as u32), |it, name| it.string(2, name)))
}

pub fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

struct List {
    list: Message,
    family: Family,
}

impl List {
    fn term(self, term: &Term, literal: AddLiteral) -> Self {
        let family = self.family;
        match term {
            Term::Address(side, op, range) => self.address(*side, *op, *range),
            Term::Outside(side, ranges) => {
                let key = [Field::Address(*side)];
                let id = literal(&key, SetKind::LiteralRanges, &bounds(ranges));
                self.key(&key).lookup(LITERAL, |it| it.numbers(4, &[id, Op::IsNot as u32]))
            }
            Term::AnyAddress(side, all) => match all[..] {
                [only] => self.address(*side, Op::Is, only.into()),
                _ => self.any(&[Field::Address(*side)], all.iter().copied().map(octets), literal),
            },
            Term::AnyServer(all) => {
                let key = |one: &SocketAddr| {
                    [&octets(one.ip())[..], &one.port().to_be_bytes(), &[0; 2]].concat()
                };
                self.any(&[Field::Address(Side::To), Field::Port], all.iter().map(key), literal)
            }
            Term::Interface(side, op, name) => {
                self.meta(side.either(META_IIFNAME, META_OIFNAME)).name(*op, name)
            }
            Term::BetweenBridges => self
                .meta(META_IIFKIND)
                .name(Op::Is, "bridge")
                .meta(META_OIFKIND)
                .name(Op::Is, "bridge"),
            Term::FromKind(kind) => self.meta(META_IIFKIND).name(Op::Is, kind),
            Term::Loopback(op) => self.meta(META_OIF).compare(*op as u32, &1u32.to_ne_bytes()),
            // Register, result (2: interface, 3: type of address), address (1: source, 2: destination).
            Term::Local(side) => {
                self.simple("fib", &[REGISTER, 3, side.either(1, 2)]).is(&2u32.to_ne_bytes())
            }
            Term::Route(op, name) => self.simple("fib", &[REGISTER, 2, 2]).name(*op, name),
            Term::Protocol(protocol) => self.protocol(*protocol as u8),
            Term::Ports(ports) => self
                .key(&[Field::Port])
                .between(&ports.start().to_be_bytes(), &ports.end().to_be_bytes()),
            // Register, key, direction.
            Term::OriginalAddress(address) => self
                .expression("ct", |it| it.numbers(1, &[REGISTER, 9]).bytes(3, &[0]))
                .is(&octets(*address)),
            Term::OriginalPort(port) => self
                .expression("ct", |it| it.numbers(1, &[REGISTER, 12]).bytes(3, &[0]))
                .is(&port.to_be_bytes()),
            Term::Flow(Flow::Known) => self.simple("ct", &[REGISTER, 0]).has_any(2 | 4),
            Term::Flow(Flow::Related) => self.simple("ct", &[REGISTER, 0]).has_any(4),
            Term::Flow(Flow::Translated) => self.simple("ct", &[REGISTER, 2]).has_any(0x20),
            Term::Reply => self.simple("ct", &[REGISTER, 1]).is(&[1]),
            Term::NeighbourDiscovery => {
                let kind = self.protocol(58).payload(TRANSPORT_HEADER, 0, 1);
                kind.between(&[135], &[136]).payload(NETWORK_HEADER, 7, 1).is(&[255])
            }
            Term::Marked(bits) => self.meta(META_MARK).has_any(*bits),
            Term::MarkIs(mark) => self.meta(META_MARK).is(&mark.to_ne_bytes()),
            Term::FlowMarkIs(mark) => {
                self.simple("ct", &[REGISTER, CT_MARK]).is(&mark.to_ne_bytes())
            }
            Term::OneIn(count) => {
                self.key(&[Field::Random { modulus: *count, offset: 0 }]).is(&[0; 4])
            }
            Term::Member(key, op, set) => self.key(key).lookup(set, |it| it.big(5, *op as u32)),
            Term::IptablesFlow(flow) => self.iptables_flow(*flow),
            Term::IptablesPort(protocol, port) => self.iptables_port(*protocol, *port),
            Term::Counter => self.simple("counter", &[]),
            Term::SetMark(bits) => self.change_mark(!bits, *bits),
            Term::FlipMark(bits) => self.change_mark(!0, *bits),
            Term::ReplaceMark(mark) => self
                .immediate(REGISTER, &mark.to_ne_bytes())
                .expression("meta", |it| it.numbers(2, &[META_MARK, REGISTER])),
            // 2: key, 4: register.
            Term::ReplaceFlowMark(mark) => self
                .immediate(REGISTER, &mark.to_ne_bytes())
                .expression("ct", |it| it.big(2, CT_MARK).big(4, REGISTER)),
            // Set, 3: update, 4: register, 6: milliseconds.
            Term::Remember { set, seconds } => {
                let timeout = (u64::from(*seconds) * 1000).to_be_bytes();
                self.key(&[Field::Address(Side::From)]).expression("dynset", |it| {
                    it.string(1, set).numbers(3, &[1, REGISTER]).bytes(6, &timeout)
                })
            }
            // As above, and 5: register of the address, which is loaded behind the key.
            Term::RememberAddress { map, key, side, seconds } => {
                let timeout = (u64::from(*seconds) * 1000).to_be_bytes();
                let words: u32 = key.iter().map(|field| field.length(family).div_ceil(4)).sum();
                let fields = [&key[..], &[Field::Address(*side)]].concat();
                self.key(&fields).expression("dynset", |it| {
                    it.string(1, map)
                        .numbers(3, &[1, REGISTER, REGISTER + words])
                        .bytes(6, &timeout)
                })
            }
            // 2: header, offset, length, register, kind and offset of the checksum, also the transport's checksum.
            Term::ReplaceSourceByMap(key, map) => {
                let found = self.key(key).lookup(map, |it| it.big(3, REGISTER));
                found.expression("payload", |it| {
                    it.numbers(2, &[NETWORK_HEADER, 12, 4, REGISTER, 1, 10, 1])
                })
            }
            Term::ClampSegments => self.clamp_segments(),
            Term::Dnat(to) => self
                .immediate(REGISTER, &octets(to.ip()))
                .immediate(REGISTER + 4, &to.port().to_be_bytes())
                .dnat(REGISTER + 4),
            Term::DnatByMap(key, map) => {
                let found = self.key(key).lookup(map, |it| it.big(3, REGISTER));
                found.dnat(REGISTER + family.either(1, 4))
            }
            Term::KeepDestination => {
                self.key(&[Field::Address(Side::To)]).simple("nat", &[1, family as u32, REGISTER])
            }
            Term::Snat(to) => {
                self.immediate(REGISTER, &octets(*to)).simple("nat", &[0, family as u32, REGISTER])
            }
            Term::Masquerade => self.simple("masq", &[]),
            Term::MasqueradeRandomly => self.simple("masq", &[0x10]),
            // Type, ICMP code.
            Term::Reject => {
                self.expression("reject", |it| it.big(1, 0).bytes(2, &[family.either(3, 4)]))
            }
            Term::Reset => self.simple("reject", &[1]),
            Term::VerdictByMap(key, map) => {
                self.key(key).lookup(map, |it| it.big(3, VERDICT_REGISTER))
            }
            Term::Then(to) => self.expression("immediate", |it| {
                it.big(1, VERDICT_REGISTER).nested(2, |data| verdict(data, to))
            }),
            Term::Comment(_) => self,
        }
    }

    fn expression(self, name: &str, data: impl FnOnce(Message) -> Message) -> Self {
        Self { list: self.list.nested(ITEM, |item| item.string(1, name).nested(2, data)), ..self }
    }

    /// An expression whose attributes 1, 2, … are numbers.
    fn simple(self, name: &str, values: &[u32]) -> Self {
        self.expression(name, |data| data.numbers(1, values))
    }

    fn meta(self, key: u32) -> Self {
        self.simple("meta", &[REGISTER, key])
    }

    fn payload(self, header: u32, offset: u32, length: u32) -> Self {
        self.simple("payload", &[REGISTER, header, offset, length])
    }

    fn immediate(self, register: u32, value: &[u8]) -> Self {
        self.expression("immediate", |it| it.big(1, register).value(2, value))
    }

    /// Loads fields into consecutive registers.
    fn key(mut self, fields: &[Field]) -> Self {
        let (family, mut to) = (self.family, REGISTER);
        for field in fields {
            let length = field.length(family);
            self = match *field {
                Field::Address(side) => {
                    let offset = family.either(12, 8) + side.either(0, length);
                    self.simple("payload", &[to, NETWORK_HEADER, offset, length])
                }
                Field::HeaderProtocol => {
                    self.simple("payload", &[to, NETWORK_HEADER, family.either(9, 6), length])
                }
                Field::SourcePort => self.simple("payload", &[to, TRANSPORT_HEADER, 0, length]),
                Field::Port => self.simple("payload", &[to, TRANSPORT_HEADER, 2, length]),
                Field::Protocol => self.simple("meta", &[to, META_L4PROTO]),
                Field::Random { modulus, offset } => {
                    self.simple("numgen", &[to, modulus, 1, offset])
                }
            };
            to += length.div_ceil(4);
        }
        self
    }

    fn compare(self, op: u32, value: &[u8]) -> Self {
        self.expression("cmp", |it| it.numbers(1, &[REGISTER, op]).value(3, value))
    }

    fn is(self, value: &[u8]) -> Self {
        self.compare(Op::Is as u32, value)
    }

    fn between(self, first: &[u8], last: &[u8]) -> Self {
        match first == last {
            true => self.is(first),
            false => self.compare(AT_LEAST, first).compare(AT_MOST, last),
        }
    }

    /// Replaces the register's value with `value & mask ^ xor`.
    fn bitwise(self, mask: &[u8], xor: &[u8]) -> Self {
        self.expression("bitwise", |it| {
            it.numbers(1, &[REGISTER, REGISTER, mask.len() as u32]).value(4, mask).value(5, xor)
        })
    }

    fn has_any(self, bits: u32) -> Self {
        self.bitwise(&bits.to_ne_bytes(), &[0; 4]).compare(Op::IsNot as u32, &[0; 4])
    }

    /// Further attributes are 3: register of the result, 4: id of the set, 5: inversion.
    fn lookup(self, set: &str, more: impl FnOnce(Message) -> Message) -> Self {
        self.expression("lookup", |it| more(it.string(1, set).big(2, REGISTER)))
    }

    fn any(self, key: &[Field], all: impl Iterator<Item = Vec<u8>>, literal: AddLiteral) -> Self {
        let all = Vec::from_iter(all.map(Element::of));
        let id = literal(key, SetKind::Literal(all.len() as u32), &all);
        self.key(key).lookup(LITERAL, |it| it.big(4, id))
    }

    fn protocol(self, number: u8) -> Self {
        self.meta(META_L4PROTO).is(&[number])
    }

    fn name(self, op: Op, name: &str) -> Self {
        let whole = format!("{name}\0");
        self.compare(op as u32, name.strip_suffix('*').unwrap_or(&whole).as_bytes())
    }

    fn address(mut self, side: Side, op: Op, range: IpNet) -> Self {
        let (table, family) = (self.family, Family::of(range.addr()));
        if table == Family::Inet {
            self = self.meta(META_NFPROTO).is(&[family as u8]);
        }
        self = Self { family, ..self }.key(&[Field::Address(side)]);
        if range.prefix_len() < range.max_prefix_len() {
            let mask = octets(range.netmask());
            self = self.bitwise(&mask, &vec![0; mask.len()]);
        }
        Self { family: table, ..self.compare(op as u32, &octets(range.network())) }
    }

    fn change_mark(self, mask: u32, xor: u32) -> Self {
        let changed = self.meta(META_MARK).bitwise(&mask.to_ne_bytes(), &xor.to_ne_bytes());
        changed.expression("meta", |it| it.numbers(2, &[META_MARK, REGISTER]))
    }

    /// To the address in the first register.
    fn dnat(self, port_register: u32) -> Self {
        let family = self.family as u32;
        self.simple("nat", &[1, family, REGISTER, REGISTER, port_register])
    }

    fn clamp_segments(self) -> Self {
        const SYN: u8 = 2;
        const MSS_OF_ROUTE: u32 = 3;
        const MSS_OPTION: u8 = 2;
        let flags = self.protocol(Protocol::Tcp as u8).payload(TRANSPORT_HEADER, 13, 1);
        let opening = flags.bitwise(&[SYN], &[0]).compare(Op::IsNot as u32, &[0]);
        let size = opening.simple("rt", &[REGISTER, MSS_OF_ROUTE]);
        // 2: option, 3: offset, 4: length, 6: of TCP, 7: register.
        size.simple("byteorder", &[REGISTER, REGISTER, 1, 2, 2]).expression("exthdr", |it| {
            it.bytes(2, &[MSS_OPTION]).numbers(3, &[2, 2]).numbers(6, &[1, REGISTER])
        })
    }

    fn extension(self, name: &str, revision: u32, info: &[u8]) -> Self {
        self.expression("match", |it| it.string(1, name).big(2, revision).bytes(3, info))
    }

    /// `struct xt_conntrack_mtinfo3` with `match_flags` and `state_mask`.
    fn iptables_flow(self, flow: Flow) -> Self {
        let states: u16 = match flow {
            Flow::Known => 2 | 4,
            Flow::Related => 4,
            Flow::Translated => 0x80,
        };
        let mut info = [0; 168];
        info[146..148].copy_from_slice(&1u16.to_ne_bytes());
        info[150..152].copy_from_slice(&states.to_ne_bytes());
        self.extension("conntrack", 3, &info)
    }

    /// `struct xt_tcp` and `xt_udp` begin alike, with the ranges of source and destination ports.
    fn iptables_port(self, protocol: Protocol, port: u16) -> Self {
        let info = [0, u16::MAX, port, port, 0, 0, 0, 0].map(u16::to_ne_bytes);
        self.protocol(protocol as u8).extension(protocol.keyword(), 0, info.as_flattened())
    }
}
