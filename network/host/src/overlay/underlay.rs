//! The interface through which other hosts are reached.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use nix::net::if_::if_nametoindex;

use crate::link::Netlink;
use crate::{Error, interfaces};

#[derive(Clone, Debug)]
pub struct Underlay {
    pub index: u32,
    pub address: Ipv4Addr,
    /// Next hop for the IPv6 range of this node; link-local if the interface has no other.
    pub ipv6: Option<Ipv6Addr>,
    pub mtu: u32,
    /// Ranges that it reaches without a router.
    pub on_link: Vec<IpNet>,
    /// Addresses of all interfaces of this host.
    pub local: Vec<Ipv4Addr>,
}

impl Underlay {
    /// The first of `wanted`, names or addresses, that is an interface with an IPv4 address.
    pub async fn find(wanted: &[String]) -> Result<Self, Error> {
        let all = interfaces::all().map_err(Error::io("list", "addresses"))?;
        let ipv4 = all.iter().filter_map(|one| match one.range.addr() {
            IpAddr::V4(address) => Some((one.interface, address)),
            IpAddr::V6(_) => None,
        });
        let matching = |word: &String| {
            let named = if_nametoindex(word.as_str());
            ipv4.clone().find(|(index, own)| named == Ok(*index) || word.parse() == Ok(*own))
        };
        let missing = || Error::NoUnderlay { wanted: wanted.join(" or ") };
        let (index, address) = wanted.iter().find_map(matching).ok_or_else(missing)?;
        let on_link = all.iter().filter(|one| one.is_lasting && one.interface == index);
        Ok(Self {
            index,
            address,
            ipv6: interfaces::ipv6_of(index),
            mtu: Netlink::open()?.at(index)?.mtu,
            on_link: on_link.map(|one| one.range).collect(),
            local: ipv4.map(|(_, address)| address).collect(),
        })
    }
}
