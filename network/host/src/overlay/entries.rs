//! Routes and neighbours as netlink has them.

use std::io;
use std::net::IpAddr;

use ipnet::IpNet;
use nix::libc;

use crate::netlink::{DUMP, Message, Socket, address, attribute, family, number};
use crate::route::ON_LINK;

/// Marks our routes, as `ip route show proto 67` lists them. No routing daemon has this number.
const PROTOCOL: u8 = 67;
/// Size of `rtmsg`, and of `ndmsg`.
const HEADER: usize = 12;
pub const FORWARDING: u8 = libc::AF_BRIDGE as u8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Route {
    pub range: IpNet,
    pub gateway: Option<IpAddr>,
    /// True if no other route leads to the gateway.
    pub on_link: bool,
    /// `None` for a blackhole.
    pub interface: Option<u32>,
    pub source: Option<IpAddr>,
    pub metric: u32,
}

/// A permanent entry of ARP, of NDP, or of a tunnel's forwarding table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Neighbour {
    /// An address family, or [`FORWARDING`].
    pub table: u8,
    pub interface: u32,
    pub address: IpAddr,
    pub mac: [u8; 6],
}

impl Route {
    /// All routes with our protocol number.
    pub fn list(socket: &Socket) -> io::Result<Vec<Self>> {
        socket.list(Message::new(libc::RTM_GETROUTE, DUMP, &[0; HEADER]), Self::read)
    }

    fn read(answer: &[u8]) -> Option<Self> {
        let (&[_, length, _, _, _, protocol, _, _, flags @ ..], rest) =
            answer.split_first_chunk::<HEADER>()?;
        let flags = u32::from_ne_bytes(flags);
        // A learned path MTU is listed as a clone of its route.
        (protocol == PROTOCOL && flags & libc::RTM_F_CLONED == 0).then_some(Self {
            range: IpNet::new(address(rest, libc::RTA_DST)?, length).ok()?,
            gateway: address(rest, libc::RTA_GATEWAY),
            on_link: flags & ON_LINK != 0,
            interface: number(rest, libc::RTA_OIF),
            source: address(rest, libc::RTA_PREFSRC),
            metric: number(rest, libc::RTA_PRIORITY).unwrap_or(0),
        })
    }

    pub fn message(&self, command: u16, flags: u16) -> Message {
        let kind = if self.interface.is_some() { libc::RTN_UNICAST } else { libc::RTN_BLACKHOLE };
        let header = [
            [family(self.range.addr()), self.range.prefix_len(), 0, 0],
            [libc::RT_TABLE_MAIN, PROTOCOL, libc::RT_SCOPE_UNIVERSE, kind],
            (ON_LINK * u32::from(self.on_link)).to_ne_bytes(),
        ];
        Message::new(command, flags, header.as_flattened())
            .address(libc::RTA_DST, self.range.network())
            .number(libc::RTA_PRIORITY, self.metric)
            .number(libc::RTA_OIF, self.interface.unwrap_or(0))
            .optional(libc::RTA_GATEWAY, self.gateway, Message::address)
            .optional(libc::RTA_PREFSRC, self.source, Message::address)
    }
}

impl Neighbour {
    pub fn list(socket: &Socket, interface: u32) -> io::Result<Vec<Self>> {
        let (mut all, mut header) = (Vec::new(), [0; HEADER]);
        for table in [libc::AF_UNSPEC as u8, FORWARDING] {
            header[0] = table;
            all.extend(socket.list(Message::new(libc::RTM_GETNEIGH, DUMP, &header), Self::read)?);
        }
        all.retain(|one: &Self| one.interface == interface);
        Ok(all)
    }

    fn read(answer: &[u8]) -> Option<Self> {
        let (&[table, _, _, _, index @ .., a, b, _, _], rest) =
            answer.split_first_chunk::<HEADER>()?;
        (u16::from_ne_bytes([a, b]) & libc::NUD_PERMANENT != 0).then_some(Self {
            table,
            interface: u32::from_ne_bytes(index),
            address: address(rest, libc::NDA_DST)?,
            mac: attribute(rest, libc::NDA_LLADDR)?.try_into().ok()?,
        })
    }

    pub fn message(&self, command: u16, flags: u16) -> Message {
        let [a, b] = libc::NUD_PERMANENT.to_ne_bytes();
        let own = if self.table == FORWARDING { libc::NTF_SELF } else { 0 };
        let header = [[self.table, 0, 0, 0], self.interface.to_ne_bytes(), [a, b, own, 0]];
        Message::new(command, flags, header.as_flattened())
            .address(libc::NDA_DST, self.address)
            .bytes(libc::NDA_LLADDR, &self.mac)
    }
}
