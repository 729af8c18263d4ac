//! Attachment of a pod: its network namespace, and a pair of interfaces behind a host route or on a bridge.
//!
//! A cluster's pods all have host routes, so each of their packets meets the node's rules, whatever frames they send.
//! Ports of a bridge are for the switch of isolated nodes, and for the plug-in where it stands in for flannel's.
//!
//! Rejected: isolated ports of the bridge. A host that has loaded br_netfilter bridges the packets that it translates
//! for Services, and such ports would drop them.

use std::fs::File;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::ops::Range;
use std::os::fd::AsRawFd;

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use nix::libc;
use serde::{Deserialize, Serialize};

use crate::link::{self, LOOPBACK, Netlink, ROUTER_MAC, UP, mac_of};
use crate::netlink::{CREATE, Message, REPLACE};
use crate::{Error, further_node, ipv6, mtu, nat, netns, node_netns, route};

/// Gateway of further nodes. No interface has it: the node has a fixed neighbour entry.
const ROUTER: Ipv4Addr = Ipv4Addr::new(169, 254, 1, 1);
/// Name of the interface inside a pod.
pub(crate) const POD_INTERFACE: &str = "eth0";

/// Parameters of a pod's attachment.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct PodLink {
    /// Name of the namespace, see [`crate::Names::netns`].
    pub netns: String,
    /// Name of the host's end, see [`crate::Names::veth`].
    pub veth: String,
    /// Index of the bridge, see [`crate::ensure_bridge`].
    pub bridge: u32,
    pub address: Ipv4Addr,
    pub prefix_len: u8,
    pub gateway: Ipv4Addr,
    pub options: LinkOptions,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub struct LinkOptions {
    /// True for a host route in place of a port of the bridge.
    pub routed: bool,
    /// MTU of the default route. The interface has that of the bridge.
    pub mtu: Option<u32>,
    /// The pod's address and that of the bridge.
    pub ipv6: Option<(Ipv6Addr, Ipv6Addr)>,
}

/// Creates the pod's namespace, joins it to the node and configures it.
///
/// Blocks the calling thread for a few milliseconds. On failure nothing is left behind.
pub fn attach_pod(link: PodLink) -> Result<(), Error> {
    let name = link.netns.clone();
    let planned = link.clone();
    let attached = netns::on_thread(&name, move || attach(planned));
    ipv6::ignore_advertisements(&link.veth);
    let attached = attached.and_then(|()| link.route_to_pod());
    // The interfaces go with the namespace.
    if attached.is_err()
        && let Err(error) = netns::delete(&name)
    {
        tracing::warn!(%error, "the namespace of a pod that could not be attached stays");
    }
    attached
}

/// Runs on a thread of its own: it stays in the pod's namespace. A socket belongs to the namespace
/// that it was opened in, so the node's is opened before.
fn attach(link: PodLink) -> Result<(), Error> {
    let host = Netlink::open()?;
    netns::enter_or_create(&link.netns)?;
    let here = File::open("/proc/thread-self/ns/net")
        .map_err(Error::io("open namespace", link.netns.as_str()))?;
    let pod = Netlink::open_here()?;
    pod.up(LOOPBACK)?;
    link.connect(&host, &pod, &here, POD_INTERFACE).map(drop)
}

/// One end of a pair of interfaces, with its index.
type End<'a> = (&'a Netlink, u32);

impl PodLink {
    /// Configures the host's end of a routed pod, after [`Self::connect`]. For a thread in the process's namespace.
    /// Idempotent.
    pub(crate) fn route_to_pod(&self) -> Result<(), Error> {
        if !self.options.routed {
            return Ok(());
        }
        let host = Netlink::open()?;
        let outer = host.index(&self.veth)?;
        self.prepare_bridge(&host)?;
        // Pods reach each other also where `/proc/sys` is read-only.
        host.enable(outer, &self.veth, link::FORWARDING)?;
        if self.router() == self.gateway {
            // Masquerading takes its source from the link, and a pod that has lost its neighbour entry asks there.
            host.address(outer, Ipv4Net::from(self.gateway).into())?;
        }
        let own = route::to_link(Ipv4Net::from(self.address).into(), outer, CREATE | REPLACE);
        self.add_route(&host, own.address(libc::RTA_PREFSRC, self.gateway.into()))?;
        let Some((address, gateway)) = self.ipv6() else { return Ok(()) };
        ipv6::enable_on(&self.veth)?;
        host.address(outer, IpNet::new_assert(gateway.into(), ipv6::NODE_PREFIX_LEN))?;
        self.add_route(
            &host,
            route::to_link(Ipv6Net::from(address).into(), outer, CREATE | REPLACE),
        )
    }

    /// Pods on the bridge take a routed pod for a neighbour, so the node answers ARP in its place. A cluster's
    /// bridge gets such pods after a rollback.
    fn prepare_bridge(&self, host: &Netlink) -> Result<(), Error> {
        let name = host.at(self.bridge)?.name;
        host.enable(self.bridge, &name, link::PROXY_ARP)?;
        let delay = format!("/proc/sys/net/ipv4/neigh/{name}/proxy_delay");
        let set = move || nat::set(&delay, "0").map_err(std::io::Error::other);
        if let Err(error) = node_netns::open(set) {
            tracing::debug!(%error, "pods on {name} wait up to a second for a routed one");
        }
        Ok(())
    }

    /// Creates the pair and configures the pod's end. Returns the host's end and the pod's.
    pub(crate) fn connect<'a>(
        &self,
        host: &'a Netlink,
        pod: &'a Netlink,
        namespace: &File,
        interface: &str,
    ) -> Result<[End<'a>; 2], Error> {
        let pair = link::new_pair(&self.veth, UP, |peer| {
            peer.string(libc::IFLA_IFNAME, interface)
                .bytes(libc::IFLA_ADDRESS, &mac_of(self.address))
                .number(libc::IFLA_NET_NS_FD, namespace.as_raw_fd().cast_unsigned())
        });
        let pair = match self.options.routed {
            true => pair.bytes(libc::IFLA_ADDRESS, &ROUTER_MAC),
            false => pair.number(libc::IFLA_MASTER, self.bridge),
        };
        host.execute("create link", &self.veth, pair)?;
        let (outer, inner) = (host.index(&self.veth)?, pod.index(interface)?);
        let ends = [(host, outer), (pod, inner)];
        let link_mtu = host.at(self.bridge)?.mtu.min(mtu::ETHERNET);
        if link_mtu < mtu::ETHERNET {
            host.set_mtu(outer, &self.veth, link_mtu)?;
            pod.set_mtu(inner, interface, link_mtu)?;
        }
        let (prefix_len, gateway) = self.ipv4();
        pod.address(inner, IpNet::new_assert(self.address.into(), prefix_len))?;
        pod.up(interface)?;
        if self.options.routed {
            self.add_gateway(pod, inner)?;
        } else {
            host.hairpin(&self.veth)?;
        }
        let default = route::through(Ipv4Net::default().into(), inner, 0);
        let default = default.address(libc::RTA_GATEWAY, gateway.into());
        self.add_route(pod, self.with_mtu(default, 0..link_mtu))?;
        self.add_ipv6(pod, inner, link_mtu)?;
        Ok(ends)
    }

    /// Prefix length and gateway as the pod has them.
    pub(crate) fn ipv4(&self) -> (u8, Ipv4Addr) {
        if self.options.routed { (32, self.router()) } else { (self.prefix_len, self.gateway) }
    }

    /// The link to a further node has no address, since policies there know the first node by the machine's.
    fn router(&self) -> Ipv4Addr {
        if further_node::is_own(&self.veth) { ROUTER } else { self.gateway }
    }

    /// Address and gateway as the pod has them.
    pub(crate) fn ipv6(&self) -> Option<(Ipv6Addr, Ipv6Addr)> {
        let (address, bridge) = self.options.ipv6?;
        Some((address, if self.options.routed { ipv6::LINK_LOCAL } else { bridge }))
    }

    /// Makes the host's end the only neighbour of a routed pod. Idempotent.
    pub(crate) fn add_gateway(&self, pod: &Netlink, inner: u32) -> Result<(), Error> {
        let router = self.router();
        self.add_route(pod, route::to_link(Ipv4Net::from(router).into(), inner, CREATE | REPLACE))?;
        pod.pin_router(inner, router.into())
    }

    fn add_ipv6(&self, pod: &Netlink, inner: u32, link_mtu: u32) -> Result<(), Error> {
        let Some((address, gateway)) = self.ipv6() else { return Ok(()) };
        pod.address(inner, Ipv6Net::from(address).into())?;
        let default = route::through(Ipv6Net::default().into(), inner, route::ON_LINK);
        let default = default.address(libc::RTA_GATEWAY, gateway.into());
        self.add_route(pod, self.with_mtu(default, mtu::LEAST_FOR_IPV6..link_mtu))
    }

    fn add_route(&self, netlink: &Netlink, route: Message) -> Result<(), Error> {
        netlink.execute("add a route on", &self.veth, route)
    }

    /// `possible` ends at the MTU of the interface.
    fn with_mtu(&self, route: Message, possible: Range<u32>) -> Message {
        let mtu =
            self.options.mtu.map(|mtu| mtu.max(possible.start)).filter(|mtu| *mtu < possible.end);
        let Some(mtu) = mtu else { return route };
        route.nested(libc::RTA_METRICS, |metrics| metrics.number(mtu::METRIC_MTU, mtu))
    }
}

/// Removes a pod's interfaces and namespace. Idempotent.
///
/// The pair is deleted by name, because the namespace itself lives on while a process is in it.
pub async fn detach_pod(netns: &str, veth: &str) -> Result<(), Error> {
    let deleted = Netlink::open()?.delete(veth);
    netns::delete(netns)?;
    deleted
}
