//! The move of running pods from the cluster's bridge, where releases up to 0.3.0 attached them, to host routes.
//!
//! Frames between two ports of a bridge meet neither policies nor Services. The pods keep their processes, addresses
//! and sockets. A pod leaves the bridge in the last step, so the next start repeats a move that a crash has interrupted.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use nix::libc;

use super::{Link, Netlink, ROUTER_MAC, change};
use crate::netlink::{self, Message};
use crate::{Error, LinkOptions, PodLink, interfaces, ipam, ipv6, nat, netns, node_netns, route};

// The attributes of `linux/net_namespace.h`.
const NAMESPACE_ID: u16 = 1;
const NAMESPACE_FD: u16 = 3;

/// Moves those of `links` that are ports of `bridge`, which has the range `pods`.
pub(super) fn route_bridged_pods(
    host: &Netlink,
    bridge: &Link,
    pods: Ipv4Net,
    links: &[Link],
) -> Result<(), Error> {
    let is_port = |link: &&Link| link.number(libc::IFLA_MASTER) == Some(bridge.index);
    let ports: Vec<&Link> = links.iter().filter(is_port).collect();
    if ports.is_empty() {
        return Ok(());
    }
    let namespaces = namespaces(host)?;
    for port in ports {
        let id = port.number(libc::IFLA_LINK_NETNSID);
        let namespace = namespaces.iter().find(|namespace| Some(namespace.id) == id);
        let moved = match namespace {
            Some(namespace) => route_pod(host, bridge, pods, port, &namespace.path),
            None => Err(Error::io("find the namespace of", &port.name)(ErrorKind::NotFound.into())),
        };
        if let Err(error) = moved {
            // On the bridge, it would be beyond the reach of policies.
            host.delete(&port.name)?;
            tracing::warn!(%error, "the pod behind {} has lost its network: delete that pod", port.name);
        }
    }
    Ok(())
}

struct Namespace {
    /// The number by which the node's links refer to it.
    id: u32,
    path: PathBuf,
}

/// The namespaces with a name, and then those of processes, since not every CRI runtime names its own.
fn namespaces(host: &Netlink) -> Result<Vec<Namespace>, Error> {
    let named = netns::list("").into_iter().map(|name| netns::path(&name));
    let processes = base::file::list(Path::new("/proc")).map_err(Error::io("list", "/proc"))?;
    let used = processes.into_iter().map(|name| Path::new("/proc").join(name).join("ns/net"));
    let identify = |path: PathBuf| {
        let file = File::open(&path).ok()?;
        let request = Message::new(libc::RTM_GETNSID, 0, &[0; 4])
            .number(NAMESPACE_FD, file.as_raw_fd().cast_unsigned());
        let ids = host.0.list(request, |answer| netlink::number(answer.get(4..)?, NAMESPACE_ID));
        Some(Namespace { id: ids.ok()?.pop()?, path })
    };
    Ok(named.chain(used).filter_map(identify).collect())
}

fn route_pod(
    host: &Netlink,
    bridge: &Link,
    pods: Ipv4Net,
    port: &Link,
    namespace: &Path,
) -> Result<(), Error> {
    let netns = namespace.to_string_lossy().into_owned();
    let inner = port.number(libc::IFLA_LINK).unwrap_or_default();
    let listed = netns::within(&netns, interfaces::addresses)?;
    let listed = listed.map_err(Error::io("list the addresses of", &netns))?;
    let addresses = listed.iter().filter(|own| own.interface == inner).map(|own| own.range.addr());
    let address = addresses.clone().find_map(|address| match address {
        IpAddr::V4(address) if pods.contains(&address) => Some(address),
        IpAddr::V4(_) | IpAddr::V6(_) => None,
    });
    let missing = || Error::io("find the address of", &netns)(ErrorKind::NotFound.into());
    let ipv6 = addresses.clone().find_map(|address| match address {
        IpAddr::V6(address) if !address.is_unicast_link_local() => {
            Some((address, ipv6::gateway(Ipv6Net::new_assert(address, ipv6::NODE_PREFIX_LEN))))
        }
        IpAddr::V4(_) | IpAddr::V6(_) => None,
    });
    let link = PodLink {
        netns: netns.clone(),
        veth: port.name.clone(),
        bridge: bridge.index,
        address: address.ok_or_else(missing)?,
        prefix_len: pods.prefix_len(),
        gateway: ipam::gateway(pods),
        options: LinkOptions { routed: true, ipv6, ..LinkOptions::default() },
    };
    link.route_to_pod()?;
    inherit_route_localnet(bridge, port)?;

    // The pod keeps its default routes, which it may have changed, and so their gateways.
    let pod = Netlink::open_in(&netns)?;
    link.add_gateway(&pod, inner)?;
    if let Some((_, gateway)) = ipv6 {
        pod.pin_router(inner, gateway.into())?;
    }
    let neighbours = route::replace_through(IpNet::V4(pods), inner)
        .address(libc::RTA_GATEWAY, link.gateway.into());
    pod.execute("replace a route in", &netns, neighbours)?;
    let release =
        change(port.index, 0).bytes(libc::IFLA_ADDRESS, &ROUTER_MAC).number(libc::IFLA_MASTER, 0);
    host.execute("take off the bridge", &port.name, release)
}

/// The plug-in `portmap` has set it on the bridge, for host ports at 127.0.0.1, and does not run again.
fn inherit_route_localnet(bridge: &Link, port: &Link) -> Result<(), Error> {
    let sysctl = |link: &Link| format!("/proc/sys/net/ipv4/conf/{}/route_localnet", link.name);
    let source = sysctl(bridge);
    let target = sysctl(port);
    let copy = move || Ok(nat::set(&target, fs::read_to_string(source)?.trim()));
    node_netns::open(copy).map_err(Error::io("configure", &port.name))?
}
