//! Links and addresses by netlink.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::RawFd;

use futures::TryStreamExt;
use ipnet::Ipv4Net;
use nix::errno::Errno;
use rtnetlink::packet_route::address::AddressHeaderFlags;
use rtnetlink::packet_route::link::{InfoData, InfoVeth, LinkAttribute, LinkMessage};
use rtnetlink::packet_route::route::RouteMessage;
use rtnetlink::{Handle, LinkBridge, LinkBridgePort, LinkMessageBuilder, LinkUnspec, LinkVeth};

use crate::error::is_errno;
use crate::{Error, Names, ipam, mtu, netns, node_netns};

/// Interface of a namespace to itself.
pub(crate) const LOOPBACK: &str = "lo";

/// Hardware address of the host's end of a pair that is on no bridge, as in Calico.
pub(crate) const ROUTER_MAC: [u8; 6] = [0xee; 6];

/// A netlink socket of one namespace. Its driver ends with the value.
pub(crate) struct Netlink {
    pub(crate) handle: Handle,
    driver: tokio::task::JoinHandle<()>,
}

impl Netlink {
    /// In the node's namespace.
    pub(crate) fn open() -> Result<Self, Error> {
        let runtime = tokio::runtime::Handle::current();
        let opened = node_netns::open(move || {
            let _context = runtime.enter();
            Self::connect()
        });
        opened.map_err(Error::io("open", "netlink"))
    }

    /// In a named namespace.
    pub(crate) fn open_in(name: &str) -> Result<Self, Error> {
        let runtime = tokio::runtime::Handle::current();
        netns::within(name, move || {
            let _context = runtime.enter();
            Self::open_here()
        })?
    }

    /// In the calling thread's namespace.
    pub(crate) fn open_here() -> Result<Self, Error> {
        Self::connect().map_err(Error::io("open", "netlink"))
    }

    fn connect() -> io::Result<Self> {
        let (connection, handle, _) = rtnetlink::new_connection()?;
        Ok(Self { handle, driver: tokio::spawn(connection) })
    }

    /// The index of the link with this name.
    pub(crate) async fn index(&self, name: &str) -> Result<u32, Error> {
        self.find(name)
            .await?
            .map(|link| link.header.index)
            .ok_or_else(|| Error::NoSuchLink { name: name.to_owned() })
    }

    pub(crate) async fn find(&self, name: &str) -> Result<Option<LinkMessage>, Error> {
        let mut links = self.handle.link().get().match_name(name).execute();
        match links.try_next().await {
            Ok(link) => Ok(link),
            Err(error) if is_errno(&error, Errno::ENODEV) => Ok(None),
            Err(error) => Err(Error::netlink("look up link", name)(error)),
        }
    }

    /// Deletes a link. Idempotent.
    pub(crate) async fn delete(&self, name: &str) -> Result<(), Error> {
        let message = LinkUnspec::new_with_name(name).build();
        match self.handle.link().del_with_message(message).execute().await {
            Err(error) if !is_errno(&error, Errno::ENODEV) => {
                Err(Error::netlink("delete link", name)(error))
            }
            _ => Ok(()),
        }
    }

    /// Names of all links that begin with `prefix`.
    pub(crate) async fn names(&self, prefix: &str) -> Result<Vec<String>, Error> {
        let links: Vec<LinkMessage> = self
            .handle
            .link()
            .get()
            .execute()
            .try_collect()
            .await
            .map_err(Error::netlink("list", "links"))?;
        Ok(links.iter().filter_map(name_of).filter(|name| name.starts_with(prefix)).collect())
    }

    pub(crate) async fn up(&self, index: u32, name: &str) -> Result<(), Error> {
        let message = LinkUnspec::new_with_index(index).up().build();
        let set = self.handle.link().set(message).execute().await;
        set.map_err(Error::netlink("bring up", name))
    }

    pub(crate) async fn address(
        &self,
        index: u32,
        address: Ipv4Addr,
        prefix_len: u8,
    ) -> Result<(), Error> {
        self.handle
            .address()
            .add(index, IpAddr::V4(address), prefix_len)
            .replace()
            .execute()
            .await
            .map_err(Error::netlink("add address", format!("{address}/{prefix_len}")))
    }

    /// Without the second of duplicate address detection.
    pub(crate) async fn address6(
        &self,
        index: u32,
        address: Ipv6Addr,
        prefix_len: u8,
    ) -> Result<(), Error> {
        let mut request = self.handle.address().add(index, address.into(), prefix_len).replace();
        request.message_mut().header.flags = AddressHeaderFlags::Nodad;
        request.execute().await.map_err(Error::netlink("add address", address.to_string()))
    }

    pub(crate) async fn route(&self, route: RouteMessage, link: &str) -> Result<(), Error> {
        self.handle
            .route()
            .add(route)
            .execute()
            .await
            .map_err(Error::netlink("add a route on", link))
    }

    /// See [`ensure_bridge`].
    pub(crate) async fn bridge(&self, name: &str, cidr: Ipv4Net) -> Result<u32, Error> {
        let gateway = ipam::gateway(cidr);
        let message = LinkBridge::new(name).address(mac_of(gateway).to_vec()).build();
        match self.handle.link().add(message).execute().await {
            Err(error) if !is_errno(&error, Errno::EEXIST) => {
                return Err(Error::netlink("create bridge", name)(error));
            }
            _ => {}
        }
        let index = self.index(name).await?;
        self.address(index, gateway, cidr.prefix_len()).await?;
        self.up(index, name).await?;
        Ok(index)
    }

    pub(crate) async fn mtu(&self, index: u32) -> Result<u32, Error> {
        let found = self.handle.link().get().match_index(index).execute().try_next().await;
        let found = found.map_err(Error::netlink("look up link", index.to_string()))?;
        let mut attributes = found.into_iter().flat_map(|link| link.attributes);
        let mtu = attributes.find_map(|attribute| match attribute {
            LinkAttribute::Mtu(mtu) => Some(mtu),
            _ => None,
        });
        Ok(mtu.unwrap_or(mtu::ETHERNET))
    }

    pub(crate) async fn set_mtu(&self, index: u32, name: &str, mtu: u32) -> Result<(), Error> {
        let message = LinkUnspec::new_with_index(index).mtu(mtu).build();
        self.handle
            .link()
            .set(message)
            .execute()
            .await
            .map_err(Error::netlink("set the MTU of", name))
    }

    /// Creates a pair: `name` here, up, on `bridge` if any, and `peer` in the namespace behind `netns`.
    pub(crate) async fn veth(
        &self,
        name: &str,
        bridge: Option<u32>,
        peer: &str,
        peer_mac: [u8; 6],
        netns: RawFd,
    ) -> Result<(), Error> {
        let peer = LinkMessageBuilder::<LinkUnspec>::new()
            .name(peer)
            .address(peer_mac.to_vec())
            .setns_by_fd(netns)
            .build();
        let message =
            LinkVeth::new(name, "").set_info_data(InfoData::Veth(InfoVeth::Peer(peer))).up();
        let message = match bridge {
            Some(bridge) => message.controller(bridge).build(),
            None => message.address(ROUTER_MAC.to_vec()).build(),
        };
        let added = self.handle.link().add(message).execute().await;
        added.map_err(Error::netlink("create link", name))
    }

    /// Lets the bridge send a frame back through the port it came in by: a pod that calls itself
    /// through its Service needs it.
    pub(crate) async fn hairpin(&self, index: u32, name: &str) -> Result<(), Error> {
        let message = LinkBridgePort::new(index).hairpin(true).build();
        let set = self.handle.link().set_port(message).execute().await;
        set.map_err(Error::netlink("set hairpin on", name))
    }
}

impl Drop for Netlink {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

/// Creates the cluster's bridge with the first address of `cidr`, or adopts it. Returns its index.
///
/// A new one gets the MTU of the host's link, if that is below Ethernet's, and passes it on to its pods.
/// Its hardware address is derived from that address: a bridge that is given none takes its lowest
/// port's, which changes as pods come and go, and every pod's neighbour entry with it.
pub async fn ensure_bridge(names: &Names, cidr: Ipv4Net) -> Result<u32, Error> {
    let netlink = Netlink::open()?;
    if node_netns::is_separate() {
        // A new namespace's own addresses answer only then.
        netlink.up(netlink.index(LOOPBACK).await?, LOOPBACK).await?;
        node_netns::has_pods(cidr);
    }
    let (name, is_new) = (names.bridge(), netlink.find(&names.bridge()).await?.is_none());
    let index = netlink.bridge(&name, cidr).await?;
    // Only a new one: its pods have to agree on the MTU.
    if let Some(mtu) = mtu::of_default_route().filter(|mtu| is_new && *mtu < mtu::ETHERNET) {
        netlink.set_mtu(index, &name, mtu.max(mtu::LEAST_FOR_IPV6)).await?;
    }
    Ok(index)
}

/// The locally administered hardware address that belongs to an IPv4 address: whoever gets the
/// address later has the same one, so neighbours' caches stay right.
pub(crate) fn mac_of(address: Ipv4Addr) -> [u8; 6] {
    let [a, b, c, d] = address.octets();
    [0x0a, 0x58, a, b, c, d]
}

pub(crate) fn name_of(link: &LinkMessage) -> Option<String> {
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::IfName(name) => Some(name.clone()),
        _ => None,
    })
}
