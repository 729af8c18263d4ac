//! Attachment of a pod: its network namespace, and a pair of interfaces on the bridge or behind a host route.

use std::fs::File;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::ops::Range;
use std::os::fd::AsRawFd;

use rtnetlink::RouteMessageBuilder;
use rtnetlink::packet_route::route::{RouteAttribute, RouteMessage, RouteMetric, RouteScope};

use crate::link::{LOOPBACK, Netlink, ROUTER_MAC, mac_of};
use crate::{Error, ipv6, mtu, nat, netns};

/// Gateway of routed pods, as in Calico. No interface has it: the pod has a fixed neighbour entry.
const ROUTER: Ipv4Addr = Ipv4Addr::new(169, 254, 1, 1);
/// Name of the interface inside a pod.
pub(crate) const POD_INTERFACE: &str = "eth0";

/// Parameters of a pod's attachment.
#[derive(Clone, Debug)]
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

#[derive(Clone, Copy, Debug, Default)]
pub struct LinkOptions {
    /// True for a host route in place of a port of the bridge.
    pub routed: bool,
    /// MTU of the default route. The interface has that of the bridge, which its neighbours on the bridge rely on.
    pub mtu: Option<u32>,
    /// The pod's address and that of the bridge.
    pub ipv6: Option<(Ipv6Addr, Ipv6Addr)>,
}

/// Creates the pod's namespace, joins it to the node and configures it.
///
/// Blocks the calling thread for a few milliseconds. On failure nothing is left behind.
pub fn attach_pod(link: PodLink) -> Result<(), Error> {
    let undo = link.clone();
    let name = link.netns.clone();
    let attached = netns::on_thread(&name, move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .build()
            .map_err(Error::io("start a runtime for", link.netns.as_str()))?;
        runtime.block_on(attach(link))
    });
    if attached.is_err() {
        let _ = netns::delete(&undo.netns); // The interfaces go with it.
    }
    attached
}

/// Runs on a thread of its own: it stays in the pod's namespace. A socket belongs to the namespace
/// that it was opened in, so the node's is opened before.
async fn attach(link: PodLink) -> Result<(), Error> {
    let host = Netlink::open()?;
    link.prepare_bridge()?;
    netns::enter_or_create(&link.netns)?;
    let here = File::open("/proc/thread-self/ns/net")
        .map_err(Error::io("open namespace", link.netns.as_str()))?;
    let pod = Netlink::open_here()?;
    pod.up(pod.index(LOOPBACK).await?, LOOPBACK).await?;
    link.connect(&host, &pod, &here, POD_INTERFACE).await.map(drop)
}

/// One end of a pair of interfaces, with its index.
type End<'a> = (&'a Netlink, u32);

impl PodLink {
    /// Pods on the bridge take a routed pod for a neighbour, so the node answers ARP in its place.
    pub(crate) fn prepare_bridge(&self) -> Result<(), Error> {
        if !self.options.routed {
            return Ok(());
        }
        let name = nix::net::if_::if_indextoname(self.bridge);
        let name = name.map_err(|errno| Error::io("find", "the bridge")(errno.into()))?;
        let name = name.to_string_lossy();
        nat::set(&format!("/proc/sys/net/ipv4/neigh/{name}/proxy_delay"), "0")?;
        nat::set(&format!("/proc/sys/net/ipv4/conf/{name}/proxy_arp"), "1")
    }

    /// Creates and configures the pair. Returns the host's end and the pod's.
    pub(crate) async fn connect<'a>(
        &self,
        host: &'a Netlink,
        pod: &'a Netlink,
        namespace: &File,
        interface: &str,
    ) -> Result<[End<'a>; 2], Error> {
        let bridge = (!self.options.routed).then_some(self.bridge);
        host.veth(&self.veth, bridge, interface, mac_of(self.address), namespace.as_raw_fd())
            .await?;
        let (outer, inner) = (host.index(&self.veth).await?, pod.index(interface).await?);
        let ends = [(host, outer), (pod, inner)];
        let link_mtu = host.mtu(self.bridge).await?.min(mtu::ETHERNET);
        if link_mtu < mtu::ETHERNET {
            host.set_mtu(outer, &self.veth, link_mtu).await?;
            pod.set_mtu(inner, interface, link_mtu).await?;
        }
        let (prefix_len, gateway) = self.ipv4();
        pod.address(inner, self.address, prefix_len).await?;
        pod.up(inner, interface).await?;
        match self.options.routed {
            true => self.add_host_route(ends).await?,
            false => host.hairpin(outer, &self.veth).await?,
        }
        let default = RouteMessageBuilder::<Ipv4Addr>::new().gateway(gateway);
        pod.route(self.with_mtu(default.build(), 0..link_mtu), interface).await?;
        self.add_ipv6(ends, link_mtu).await?;
        Ok(ends)
    }

    /// Prefix length and gateway as the pod has them.
    pub(crate) fn ipv4(&self) -> (u8, Ipv4Addr) {
        if self.options.routed { (32, ROUTER) } else { (self.prefix_len, self.gateway) }
    }

    /// Address and gateway as the pod has them.
    pub(crate) fn ipv6(&self) -> Option<(Ipv6Addr, Ipv6Addr)> {
        let (address, bridge) = self.options.ipv6?;
        Some((address, if self.options.routed { ipv6::LINK_LOCAL } else { bridge }))
    }

    async fn add_host_route(
        &self,
        [(host, outer), (pod, inner)]: [End<'_>; 2],
    ) -> Result<(), Error> {
        let to = |address, index| {
            let route = RouteMessageBuilder::<Ipv4Addr>::new().destination_prefix(address, 32);
            route.output_interface(index).scope(RouteScope::Link)
        };
        host.route(to(self.address, outer).pref_source(self.gateway).build(), &self.veth).await?;
        pod.route(to(ROUTER, inner).build(), &self.veth).await?;
        let entry =
            pod.handle.neighbours().add(inner, ROUTER.into()).link_layer_address(&ROUTER_MAC);
        entry.execute().await.map_err(Error::netlink("add neighbour", ROUTER.to_string()))
    }

    async fn add_ipv6(
        &self,
        [(host, outer), (pod, inner)]: [End<'_>; 2],
        link_mtu: u32,
    ) -> Result<(), Error> {
        let Some((address, gateway)) = self.ipv6() else { return Ok(()) };
        let on = |index| RouteMessageBuilder::<Ipv6Addr>::new().output_interface(index);
        pod.address6(inner, address, 128).await?;
        if self.options.routed {
            host.address6(outer, gateway, ipv6::NODE_PREFIX_LEN).await?;
            host.route(on(outer).destination_prefix(address, 128).build(), &self.veth).await?;
        }
        let default = on(inner).gateway(gateway).onlink().build();
        pod.route(self.with_mtu(default, mtu::LEAST_FOR_IPV6..link_mtu), &self.veth).await
    }

    /// `possible` ends at the MTU of the interface.
    fn with_mtu(&self, mut route: RouteMessage, possible: Range<u32>) -> RouteMessage {
        let mtu =
            self.options.mtu.map(|mtu| mtu.max(possible.start)).filter(|mtu| *mtu < possible.end);
        route
            .attributes
            .extend(mtu.map(|mtu| RouteAttribute::Metrics(vec![RouteMetric::Mtu(mtu)])));
        route
    }
}

/// Removes a pod's interfaces and namespace. Idempotent.
///
/// The pair is deleted by name, because the namespace itself lives on while a process is in it.
pub async fn detach_pod(netns: &str, veth: &str) -> Result<(), Error> {
    let deleted = Netlink::open()?.delete(veth).await;
    netns::delete(netns)?;
    deleted
}
