//! The second address family of a dual-stack node.
//!
//! A pod's IPv6 address follows from its IPv4 address, so there is one allocator and one record.

use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

use crate::link::Netlink;
use crate::{Error, Names, nat, node_netns};

pub const NODE_PREFIX_LEN: u8 = 64;
/// The node's address on links to pods. The kernel's own is unusable for a second after a link comes up.
pub(crate) const LINK_LOCAL: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 1);
const SYSCTLS: &str = "/proc/sys/net/ipv6/conf";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ranges {
    pub cluster: Ipv6Net,
    pub node: Ipv6Net,
}

impl Ranges {
    /// The /64 that has the place in `cluster` that `subnet` has in `network`.
    pub fn beside(cluster: Ipv6Net, network: Ipv4Net, subnet: Ipv4Net) -> Option<Self> {
        let offset = subnet.network().to_bits().checked_sub(network.network().to_bits())?;
        let place = u128::from(offset) >> (32 - subnet.prefix_len());
        let start = cluster.network().to_bits().checked_add(place << (128 - NODE_PREFIX_LEN))?;
        let node = Ipv6Net::new_assert(start.into(), NODE_PREFIX_LEN);
        cluster.contains(&node).then_some(Self { cluster, node })
    }
}

/// The address that has the place in `node` that `pod` has in `subnet`, or beyond it in a further block.
pub fn address(node: Ipv6Net, subnet: Ipv4Net, pod: Ipv4Addr) -> Ipv6Addr {
    let offset = pod.to_bits().wrapping_sub(subnet.network().to_bits());
    node.network() | (Ipv6Addr::from_bits(offset.into()) & node.hostmask())
}

pub fn gateway(node: Ipv6Net) -> Ipv6Addr {
    node.network() | Ipv6Addr::from_bits(1)
}

/// Makes a bridge the IPv6 router of a node's pods. Idempotent.
pub async fn prepare_bridge(bridge: &str, node: Ipv6Net) -> Result<(), Error> {
    route_on(bridge, node)
}

/// [`prepare_bridge`] for a caller without a runtime.
pub(crate) fn route_on(bridge: &str, node: Ipv6Net) -> Result<(), Error> {
    let name = bridge.to_owned();
    let configure = move || {
        let set = |sysctl| nat::set(&format!("{SYSCTLS}/{name}/{sysctl}"), "0");
        Ok(set("accept_ra").and(set("disable_ipv6")).and_then(|()| enable_forwarding()))
    };
    node_netns::open(configure).map_err(Error::io("configure", bridge))??;
    let netlink = Netlink::open()?;
    let index = netlink.index(bridge)?;
    netlink.address(index, IpNet::new_assert(LINK_LOCAL.into(), NODE_PREFIX_LEN))?;
    netlink.address(index, IpNet::new_assert(gateway(node).into(), node.prefix_len()))
}

/// For a host whose new links have no IPv6, and a thread in the process's namespace.
pub(crate) fn enable_on(link: &str) -> Result<(), Error> {
    let path = format!("{SYSCTLS}/{link}/disable_ipv6");
    node_netns::open(move || Ok(nat::set(&path, "0"))).map_err(Error::io("configure", link))?
}

/// Keeps pods from becoming the node's IPv6 router, also in a cluster without IPv6. For a thread in the
/// process's namespace. A failure is logged: `/proc/sys` is read-only in many containers.
pub(crate) fn ignore_advertisements(link: &str) {
    let path = format!("{SYSCTLS}/{link}/accept_ra");
    let set = move || match fs::exists(&path)? {
        true => nat::set(&path, "0").map_err(std::io::Error::other),
        false => Ok(()), // The link has no IPv6.
    };
    if let Err(error) = node_netns::open(set) {
        tracing::warn!(%error, "this host takes router advertisements from pods on {link}");
    }
}

/// A router ignores advertisements unless told otherwise, and the host would lose its default route.
pub fn enable_forwarding() -> Result<(), Error> {
    let is_set = |path: &str| fs::read_to_string(path).is_ok_and(|value| value.trim() == "1");
    let forwarding = format!("{SYSCTLS}/all/forwarding");
    if is_set(&forwarding) {
        return Ok(());
    }
    for entry in fs::read_dir(SYSCTLS).map_err(Error::io("list", SYSCTLS))?.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_the_hosts = !matches!(&*name, "all" | "default") && Names::owner_of(&name).is_none();
        let accepts = format!("{SYSCTLS}/{name}/accept_ra");
        if is_the_hosts && is_set(&accepts) {
            nat::set(&accepts, "2")?;
        }
    }
    nat::set(&forwarding, "1")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_and_addresses_follow_those_of_ipv4() {
        let (cluster, network) = ("fd00::/60".parse().unwrap(), "10.1.0.0/16".parse().unwrap());
        for (subnet, pod, expected) in [
            ("10.1.0.0/24", "10.1.0.2", Some("fd00::2")),
            ("10.1.1.64/26", "10.1.1.70", Some("fd00:0:0:5::6")),
            ("10.1.3.0/24", "10.1.255.2", Some("fd00:0:0:3::fc02")),
            ("10.1.16.0/24", "10.1.16.2", None),
            ("10.0.0.0/24", "10.0.0.2", None),
        ] {
            let (subnet, pod) = (subnet.parse().unwrap(), pod.parse().unwrap());
            let ranges = Ranges::beside(cluster, network, subnet);
            let found = ranges.map(|ranges| address(ranges.node, subnet, pod).to_string());
            assert_eq!(found.as_deref(), expected, "{subnet}");
        }
    }
}
