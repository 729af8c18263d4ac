//! Links by netlink. Numbers that libc lacks are those of `linux/if_link.h` and `linux/veth.h`.

mod adoption;

use std::io;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::{IpNet, Ipv4Net};
use nix::errno::Errno;
use nix::libc::{self, RTM_DELLINK, RTM_GETLINK, RTM_NEWADDR, RTM_NEWLINK, RTM_SETLINK};

use crate::netlink::{self, CREATE, DUMP, EXCLUSIVE, Message, REPLACE, Socket, tolerate};
use crate::overlay::Neighbour;
use crate::{Error, Names, interfaces, ipam, ipv6, mtu, netns, node_netns};

/// Interface of a namespace to itself.
pub(crate) const LOOPBACK: &str = "lo";

/// Hardware address of the host's end of a pair that is on no bridge, as in Calico.
pub(crate) const ROUTER_MAC: [u8; 6] = [0xee; 6];

pub(crate) const UP: u32 = libc::IFF_UP as u32;
const VETH_PEER: u16 = 1;
const PORT_HAIRPIN: u16 = 4;
const IPV4_SETTINGS: u16 = 1;
// Settings of a link for IPv4, as in `linux/ip.h`.
pub(crate) const FORWARDING: u16 = 1;
pub(crate) const PROXY_ARP: u16 = 3;

/// A link as the kernel reports it.
#[derive(Debug)]
pub struct Link {
    pub index: u32,
    pub name: String,
    pub alias: Option<String>,
    pub mtu: u32,
    pub(crate) attributes: Vec<u8>,
}

impl Link {
    pub fn find(socket: &Socket, name: &str) -> io::Result<Option<Self>> {
        match socket.list(named(RTM_GETLINK, 0, name), Self::read) {
            Err(error) if error.raw_os_error() == Some(libc::ENODEV) => Ok(None),
            found => Ok(found?.pop()),
        }
    }

    pub(crate) fn at(socket: &Socket, index: u32) -> io::Result<Self> {
        let request = Message::new(RTM_GETLINK, 0, &header(index, 0));
        Ok(socket.list(request, Self::read)?.pop().ok_or(Errno::ENODEV)?)
    }

    fn number(&self, attribute: u16) -> Option<u32> {
        netlink::number(&self.attributes, attribute)
    }

    fn read(answer: &[u8]) -> Option<Self> {
        let (header, attributes) = answer.split_first_chunk::<16>()?;
        Some(Self {
            index: u32::from_ne_bytes(*header[4..].first_chunk()?),
            name: netlink::string(attributes, libc::IFLA_IFNAME)?.to_owned(),
            alias: netlink::string(attributes, libc::IFLA_IFALIAS).map(str::to_owned),
            mtu: netlink::number(attributes, libc::IFLA_MTU).unwrap_or(mtu::ETHERNET),
            attributes: attributes.to_vec(),
        })
    }
}

/// An `ifinfomsg` that sets `flags` and leaves the others. With index 0, the link is chosen by its name.
fn header(index: u32, flags: u32) -> Vec<u8> {
    [0, index, flags, flags].map(u32::to_ne_bytes).concat()
}

/// A message about the link of this name.
pub fn named(kind: u16, flags: u16, name: &str) -> Message {
    Message::new(kind, flags, &header(0, 0)).string(libc::IFLA_IFNAME, name)
}

/// A request for a new link with interface `flags`. `data` adds the attributes of its `kind`.
pub fn new(name: &str, flags: u32, kind: &str, data: impl FnOnce(Message) -> Message) -> Message {
    Message::new(RTM_NEWLINK, CREATE | EXCLUSIVE, &header(0, flags))
        .string(libc::IFLA_IFNAME, name)
        .nested(libc::IFLA_LINKINFO, |info| {
            info.string(libc::IFLA_INFO_KIND, kind).nested(libc::IFLA_INFO_DATA, data)
        })
}

/// A request for a new pair. `peer` adds the attributes of the other end.
pub(crate) fn new_pair(name: &str, flags: u32, peer: impl FnOnce(Message) -> Message) -> Message {
    new(name, flags, "veth", |data| data.nested(VETH_PEER, |end| peer(end.raw(&header(0, 0)))))
}

/// A request that sets interface `flags` of a link, and the attributes that the caller adds.
pub(crate) fn change(index: u32, flags: u32) -> Message {
    Message::new(RTM_SETLINK, 0, &header(index, flags))
}

/// A netlink socket of one namespace, whose errors name the operation and its subject.
pub(crate) struct Netlink(pub Socket);

impl Netlink {
    /// In the node's namespace.
    pub fn open() -> Result<Self, Error> {
        node_netns::open(Socket::route).map(Self).map_err(Error::io("open", "netlink"))
    }

    /// In a named namespace.
    pub fn open_in(name: &str) -> Result<Self, Error> {
        netns::within(name, Self::open_here)?
    }

    /// In the calling thread's namespace.
    pub fn open_here() -> Result<Self, Error> {
        Socket::route().map(Self).map_err(Error::io("open", "netlink"))
    }

    pub fn execute(
        &self,
        operation: &'static str,
        subject: &str,
        request: Message,
    ) -> Result<(), Error> {
        self.0.execute(request).map_err(Error::io(operation, subject))
    }

    /// The index of the link with this name.
    pub fn index(&self, name: &str) -> Result<u32, Error> {
        let index = self.find(name)?.map(|link| link.index);
        index.ok_or_else(|| Error::NoSuchLink { name: name.to_owned() })
    }

    pub fn find(&self, name: &str) -> Result<Option<Link>, Error> {
        Link::find(&self.0, name).map_err(Error::io("look up link", name))
    }

    pub fn at(&self, index: u32) -> Result<Link, Error> {
        Link::at(&self.0, index).map_err(Error::io("look up link", index.to_string()))
    }

    pub fn links(&self) -> Result<Vec<Link>, Error> {
        let request = Message::new(RTM_GETLINK, DUMP, &header(0, 0));
        self.0.list(request, Link::read).map_err(Error::io("list", "links"))
    }

    /// Deletes a link. Idempotent.
    pub fn delete(&self, name: &str) -> Result<(), Error> {
        let deleted = self.0.execute(named(RTM_DELLINK, 0, name));
        tolerate(&[Errno::ENODEV], deleted).map_err(Error::io("delete link", name))
    }

    pub fn up(&self, name: &str) -> Result<(), Error> {
        self.execute("bring up", name, change(0, UP).string(libc::IFLA_IFNAME, name))
    }

    /// Adds an address with the prefix length of its link. Idempotent.
    pub fn address(&self, index: u32, range: IpNet) -> Result<(), Error> {
        let request = interfaces::message(RTM_NEWADDR, CREATE | REPLACE, index, range);
        self.execute("add address", &range.to_string(), request)
    }

    /// See [`ensure_bridge`].
    pub fn bridge(&self, name: &str, cidr: Ipv4Net) -> Result<u32, Error> {
        let gateway = ipam::gateway(cidr);
        let request =
            new(name, 0, "bridge", |data| data).bytes(libc::IFLA_ADDRESS, &mac_of(gateway));
        tolerate(&[Errno::EEXIST], self.0.execute(request))
            .map_err(Error::io("create bridge", name))?;
        let index = self.index(name)?;
        ipv6::ignore_advertisements(name);
        self.address(index, IpNet::new_assert(gateway.into(), cidr.prefix_len()))?;
        self.up(name).map(|()| index)
    }

    pub fn set_mtu(&self, index: u32, name: &str, mtu: u32) -> Result<(), Error> {
        self.execute("set the MTU of", name, change(index, 0).number(libc::IFLA_MTU, mtu))
    }

    /// Turns on one of the settings that `/proc/sys/net/ipv4/conf` has for a link.
    pub fn enable(&self, index: u32, name: &str, setting: u16) -> Result<(), Error> {
        let request = change(index, 0).nested(libc::IFLA_AF_SPEC, |families| {
            families.nested(libc::AF_INET as u16, |ipv4| {
                ipv4.nested(IPV4_SETTINGS, |settings| settings.number(setting, 1))
            })
        });
        self.execute("configure", name, request)
    }

    /// Fixes [`ROUTER_MAC`] as the hardware address of a gateway. Idempotent.
    pub fn pin_router(&self, interface: u32, address: IpAddr) -> Result<(), Error> {
        let router =
            Neighbour { table: netlink::family(address), interface, address, mac: ROUTER_MAC };
        let request = router.message(libc::RTM_NEWNEIGH, CREATE | REPLACE);
        self.execute("add neighbour", &address.to_string(), request)
    }

    /// Lets the bridge send a frame back through the port it came in by: a pod that calls itself
    /// through its Service needs it.
    pub fn hairpin(&self, name: &str) -> Result<(), Error> {
        let request = named(RTM_NEWLINK, 0, name).nested(libc::IFLA_LINKINFO, |info| {
            info.string(libc::IFLA_INFO_SLAVE_KIND, "bridge")
                .nested(libc::IFLA_INFO_SLAVE_DATA, |port| port.bytes(PORT_HAIRPIN, &[1]))
        });
        self.execute("set hairpin on", name, request)
    }
}

/// Creates the cluster's bridge with the first address of `cidr`, or adopts it. Returns its index.
///
/// It has no pods as ports. It holds the node's address, and the routes of the ranges of pods and Services.
/// A new one gets the MTU of the host's link, if that is below Ethernet's, and passes it on to its pods.
/// Its hardware address is derived from that address: a bridge that is given none takes its lowest
/// port's, which changes as pods come and go, and every pod's neighbour entry with it.
pub async fn ensure_bridge(names: &Names, cidr: Ipv4Net) -> Result<u32, Error> {
    let netlink = Netlink::open()?;
    if node_netns::is_separate() {
        // A new namespace's own addresses answer only then.
        netlink.up(LOOPBACK)?;
        node_netns::has_pods(cidr);
    }
    let (name, is_new) = (names.bridge(), netlink.find(&names.bridge())?.is_none());
    let index = netlink.bridge(&name, cidr)?;
    // Only a new one: its pods have to agree on the MTU.
    if let Some(mtu) = mtu::of_default_route().filter(|mtu| is_new && *mtu < mtu::ETHERNET) {
        netlink.set_mtu(index, &name, mtu.max(mtu::LEAST_FOR_IPV6))?;
    }
    if !is_new {
        // Pods of an earlier release.
        let mut links = netlink.links()?;
        links.retain(|link| link.name.starts_with(&names.veth_prefix()));
        links.iter().for_each(|link| ipv6::ignore_advertisements(&link.name));
        adoption::route_bridged_pods(&netlink, &netlink.at(index)?, cidr, &links)?;
    }
    Ok(index)
}

/// True if the cluster's bridge has a range of pods. Beside other CNI plug-ins it has a single address. For a thread
/// in the node's namespace.
pub fn has_built_in_network(names: &Names) -> bool {
    let Ok(bridge) = nix::net::if_::if_nametoindex(names.bridge().as_str()) else { return false };
    let is_range = |own: &interfaces::Address| {
        own.interface == bridge && matches!(own.range, IpNet::V4(range) if range.prefix_len() < 32)
    };
    interfaces::all().is_ok_and(|all| all.iter().any(is_range))
}

/// The locally administered hardware address that belongs to an IPv4 address: whoever gets the
/// address later has the same one, so neighbours' caches stay right.
pub(crate) fn mac_of(address: Ipv4Addr) -> [u8; 6] {
    let [a, b, c, d] = address.octets();
    [0x0a, 0x58, a, b, c, d]
}
