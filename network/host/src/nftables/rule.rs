//! The words that rules are made of.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

use ipnet::IpNet;

use crate::Protocol;

/// Conditions, then actions.
pub type Rule = Vec<Term>;

/// The family of a table. Discriminants are the kernel's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    /// Both families. Terms with a [`Field`] of an address, or with NAT, are not for such a table.
    Inet = 1,
    Ip = 2,
    Ip6 = 10,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hook {
    Prerouting = 0,
    Input = 1,
    Forward = 2,
    Output = 3,
    Postrouting = 4,
}

/// The source address and incoming interface, or the destination address and outgoing interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    From,
    To,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    Is = 0,
    IsNot = 1,
}

/// A part of a set's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    Address(Side),
    /// `meta l4proto`
    Protocol,
    /// `ip protocol` or `ip6 nexthdr`
    HeaderProtocol,
    /// `th sport`
    SourcePort,
    /// `th dport`
    Port,
    /// `numgen random mod MODULUS offset OFFSET`, in the host's byte order.
    Random {
        modulus: u32,
        offset: u32,
    },
}

/// A property of a packet's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// `ct state established,related`
    Known,
    /// `ct state related`
    Related,
    /// `ct status dnat`
    Translated,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Accept,
    Drop,
    Return,
    Jump(String),
    Goto(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Term {
    /// `ip saddr RANGE`
    Address(Side, Op, IpNet),
    /// `ip saddr != { RANGES }`
    Outside(Side, Vec<IpNet>),
    /// `ip saddr { ADDRESSES }`
    AnyAddress(Side, Vec<IpAddr>),
    /// `ip daddr . th dport { SERVERS }`
    AnyServer(Vec<SocketAddr>),
    /// `iifname NAME`. A last `*` stands for any ending.
    Interface(Side, Op, String),
    /// `meta iifkind bridge meta oifkind bridge`
    BetweenBridges,
    /// `meta iifkind KIND`
    FromKind(&'static str),
    /// `oif lo`
    Loopback(Op),
    /// `fib saddr type local`
    Local(Side),
    /// `fib daddr oifname NAME`
    Route(Op, String),
    Protocol(Protocol),
    /// `th dport FIRST-LAST`
    Ports(RangeInclusive<u16>),
    /// `ct original ip daddr ADDRESS`
    OriginalAddress(IpAddr),
    /// `ct original proto-dst PORT`
    OriginalPort(u16),
    Flow(Flow),
    /// `ct direction reply`
    Reply,
    /// IPv6's neighbour solicitations and advertisements that no router has forwarded.
    NeighbourDiscovery,
    /// `meta mark & BITS != 0`
    Marked(u32),
    /// `meta mark VALUE`
    MarkIs(u32),
    /// `ct mark VALUE`
    FlowMarkIs(u32),
    /// `numgen random mod N 0`
    OneIn(u32),
    /// `KEY @SET`
    Member(Vec<Field>, Op, String),
    /// [`Term::Flow`] as iptables writes it, which refuses to list a table with any other form.
    IptablesFlow(Flow),
    /// `-p PROTOCOL --dport PORT` as iptables writes it, for TCP and UDP.
    IptablesPort(Protocol, u16),

    Counter,
    /// `meta mark set meta mark | BITS`
    SetMark(u32),
    /// `meta mark set meta mark ^ BITS`
    FlipMark(u32),
    /// `meta mark set VALUE`
    ReplaceMark(u32),
    /// `ct mark set VALUE`
    ReplaceFlowMark(u32),
    /// `update @SET { ip saddr timeout SECONDS }`
    Remember {
        set: String,
        seconds: u32,
    },
    /// `update @MAP { KEY timeout SECONDS : ip saddr }`, or with `ip daddr`. A known key keeps its address.
    RememberAddress {
        map: String,
        key: Vec<Field>,
        side: Side,
        seconds: u32,
    },
    /// `ip saddr set KEY map @MAP`, for IPv4. Recent kernels refuse it in a user namespace.
    ReplaceSourceByMap(Vec<Field>, String),
    /// `tcp flags syn tcp option maxseg size set rt mtu`, which only ever lowers the size.
    ClampSegments,
    Dnat(SocketAddr),
    /// `dnat to KEY map @MAP`
    DnatByMap(Vec<Field>, String),
    /// `dnat to ip daddr`, which changes nothing and keeps later chains from translating.
    KeepDestination,
    /// `snat to ADDRESS`
    Snat(IpAddr),
    Masquerade,
    /// `masquerade fully-random`
    MasqueradeRandomly,
    /// `reject`, with "port unreachable"
    Reject,
    /// `reject with tcp reset`
    Reset,
    /// `KEY vmap @MAP`
    VerdictByMap(Vec<Field>, String),
    Then(Verdict),
    /// Cut to 127 bytes, the most that `nft` reads.
    Comment(String),
}

impl Family {
    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::Ip } else { Self::Ip6 }
    }

    /// The name in `nft`'s commands.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Inet => "inet",
            Self::Ip => "ip",
            Self::Ip6 => "ip6",
        }
    }

    pub(super) fn either<T>(self, v4: T, v6: T) -> T {
        if self == Self::Ip6 { v6 } else { v4 }
    }
}

impl Hook {
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Prerouting => "prerouting",
            Self::Input => "input",
            Self::Forward => "forward",
            Self::Output => "output",
            Self::Postrouting => "postrouting",
        }
    }
}

impl Side {
    pub fn either<T>(self, from: T, to: T) -> T {
        match self {
            Self::From => from,
            Self::To => to,
        }
    }
}

impl Field {
    /// Bytes. In a key of several fields, each is padded to four.
    pub(super) fn length(self, family: Family) -> u32 {
        match self {
            Self::Address(_) => family.either(4, 16),
            Self::Protocol | Self::HeaderProtocol => 1,
            Self::SourcePort | Self::Port => 2,
            Self::Random { .. } => 4,
        }
    }
}
