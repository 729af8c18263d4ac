//! Links that hold the addresses of Services, and the route of the service range.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use ipnet::{IpNet, Ipv4Net};
use nix::errno::Errno;
use nix::libc;
use nix::net::if_::if_nametoindex;
use nix::sys::socket::SockProtocol;

use super::{APPEND, CREATE, Message, Socket, string, tolerate};
use crate::model::{Change, Counted, Family, octets};

/// An `ifinfomsg` that leaves the choice of the link to its name.
const LINK_HEADER: [u8; 16] = [0; 16];

fn execute(message: Message) -> io::Result<()> {
    Socket::open(SockProtocol::NetlinkRoute)?.execute(message)
}

fn named(kind: u16, flags: u16, link: &str) -> Message {
    Message::new(kind, flags, &LINK_HEADER).string(libc::IFLA_IFNAME, link)
}

pub fn exists(link: &str) -> bool {
    if_nametoindex(link).is_ok()
}

/// Idempotent.
pub fn delete(link: &str) -> io::Result<()> {
    if exists(link) { execute(named(libc::RTM_DELLINK, 0, link)) } else { Ok(()) }
}

/// Empty if the link is missing.
pub fn alias(link: &str) -> io::Result<String> {
    let (request, mut alias) = (named(libc::RTM_GETLINK, 0, link).finish(), String::new());
    let asked = Socket::open(SockProtocol::NetlinkRoute)?.exchange(&request, &mut |answer| {
        let attributes = answer.get(LINK_HEADER.len()..).unwrap_or_default();
        alias.extend(string(attributes, libc::IFLA_IFALIAS));
    });
    tolerate(&[Errno::ENODEV], asked).map(|()| alias)
}

pub fn set_alias(link: &str, alias: &str) -> io::Result<()> {
    execute(named(libc::RTM_SETLINK, 0, link).bytes(libc::IFLA_IFALIAS, alias.as_bytes()))
}

/// Routes a range to a link, behind the routes that it has already. Idempotent.
pub fn append_route(range: IpNet, link: &str) -> io::Result<()> {
    let destination = [Family::of(range.addr()) as u8, range.prefix_len(), 0, 0];
    let kind = [libc::RT_TABLE_MAIN, libc::RTPROT_STATIC, libc::RT_SCOPE_LINK, libc::RTN_UNICAST];
    let header = [destination, kind, [0; 4]].concat();
    let route = Message::new(libc::RTM_NEWROUTE, CREATE | APPEND, &header)
        .address(libc::RTA_DST, range.network())
        .bytes(libc::RTA_OIF, &if_nametoindex(link)?.to_ne_bytes());
    tolerate(&[Errno::EEXIST], execute(route))
}

/// The link of the first route for exactly this range.
pub fn route_of(range: Ipv4Net) -> Option<String> {
    let wanted = [range.network(), range.netmask()]
        .map(|address| format!("{:08X}", u32::from_ne_bytes(address.octets())));
    std::fs::read_to_string("/proc/thread-self/net/route").ok()?.lines().find_map(|line| {
        let columns: Vec<_> = line.split_whitespace().collect();
        let [link, destination, _, _, _, _, _, mask, ..] = columns[..] else { return None };
        (wanted == [destination, mask]).then(|| link.to_owned())
    })
}

/// The addresses of the links whose names pass `is_wanted`, without IPv6's link-local ones.
pub fn addresses(is_wanted: impl Fn(&str) -> bool) -> BTreeSet<IpAddr> {
    let all = nix::ifaddrs::getifaddrs().into_iter().flatten();
    all.filter(|one| is_wanted(&one.interface_name))
        .filter_map(|one| {
            let address = one.address?;
            let v6 = address.as_sockaddr_in6().map(|v6| v6.ip());
            let v6 = v6.filter(|ip| !ip.is_unicast_link_local()).map(IpAddr::V6);
            v6.or(address.as_sockaddr_in().map(|v4| v4.ip().into()))
        })
        .collect()
}

/// Idempotent.
fn add_address(link: &str, address: IpAddr) -> io::Result<()> {
    tolerate(&[Errno::EEXIST], change_address(libc::RTM_NEWADDR, CREATE, link, address))
}

/// Idempotent.
fn remove_address(link: &str, address: IpAddr) -> io::Result<()> {
    tolerate(&[Errno::EADDRNOTAVAIL], change_address(libc::RTM_DELADDR, 0, link, address))
}

fn change_address(kind: u16, flags: u16, link: &str, address: IpAddr) -> io::Result<()> {
    let family = Family::of(address);
    let start = [family as u8, family.either(32, 128), libc::IFA_F_NODAD as u8, 0];
    let header = [start, if_nametoindex(link)?.to_ne_bytes()].concat();
    execute(Message::new(kind, flags, &header).bytes(libc::IFA_LOCAL, &octets(address)))
}

/// A link that is down and makes the addresses of frontends the node's own.
pub struct AddressLink {
    name: &'static str,
    used: Counted<IpAddr>,
    /// Addresses of an earlier run, until the first `apply`.
    inherited: BTreeSet<IpAddr>,
}

impl AddressLink {
    pub fn open(name: &'static str, family: Family) -> io::Result<Self> {
        let create = |kind| {
            let link = named(libc::RTM_NEWLINK, CREATE, name);
            execute(link.nested(libc::IFLA_LINKINFO, |m| m.string(libc::IFLA_INFO_KIND, kind)))
        };
        if !exists(name) {
            // Some kernels lack dummy links; a bridge without ports does as well.
            create("dummy").or_else(|_| create("bridge"))?;
        }
        let mut inherited = addresses(|link| link == name);
        inherited.retain(|address| Family::of(*address) == family);
        Ok(Self { name, used: Counted::default(), inherited })
    }

    pub fn apply(&mut self, changes: &[Change]) -> io::Result<()> {
        let mut unused = std::mem::take(&mut self.inherited);
        for change in changes.iter().filter(|change| !change.frontend.is_node_port()) {
            let address = change.frontend.address.ip();
            if change.new.is_some() && self.used.add(address) && !unused.remove(&address) {
                add_address(self.name, address)?;
            }
            if change.old.is_some() && self.used.remove(&address) {
                unused.insert(address);
            }
        }
        unused.into_iter().try_for_each(|address| remove_address(self.name, address))
    }
}
