//! The interface through which other hosts are reached.

use std::net::{Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net};
use rtnetlink::packet_route::link::LinkAttribute;

use crate::Error;
use crate::link::Netlink;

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
        let all = addresses()?;
        let missing = || Error::NoUnderlay { wanted: wanted.join(" or ") };
        let matching = |word: &String| {
            all.iter().find(|(name, own)| name == word || word.parse() == Ok(own.addr()))
        };
        let (name, own) = wanted.iter().find_map(matching).ok_or_else(missing)?;
        let link = Netlink::open()?.find(name).await?.ok_or_else(missing)?;
        let mtu = link.attributes.iter().find_map(|attribute| match attribute {
            LinkAttribute::Mtu(mtu) => Some(*mtu),
            _ => None,
        });
        let lasting = crate::interfaces::addresses().map_err(Error::io("list", "addresses"))?;
        let on_link = lasting.iter().filter(|one| one.interface == link.header.index);
        Ok(Self {
            index: link.header.index,
            address: own.addr(),
            ipv6: crate::interfaces::ipv6_of(link.header.index),
            mtu: mtu.ok_or_else(missing)?,
            on_link: on_link.map(|one| one.range).collect(),
            local: all.iter().map(|(_, range)| range.addr()).collect(),
        })
    }
}

fn addresses() -> Result<Vec<(String, Ipv4Net)>, Error> {
    let all =
        nix::ifaddrs::getifaddrs().map_err(|errno| Error::io("list", "addresses")(errno.into()))?;
    let v4 = all.filter_map(|one| {
        let range = Ipv4Net::with_netmask(
            one.address?.as_sockaddr_in()?.ip(),
            one.netmask?.as_sockaddr_in()?.ip(),
        );
        // `eth0:1` is a label of an address of eth0.
        Some((one.interface_name.split(':').next()?.to_owned(), range.ok()?))
    });
    Ok(v4.collect())
}
