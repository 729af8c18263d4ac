//! flannel's `subnet.env`, which tells CNI plug-ins the node's range.

use std::fmt;

use ipnet::{Ipv4Net, Ipv6Net};

use crate::{ipam, ipv6};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SubnetEnv {
    pub network: Ipv4Net,
    pub subnet: Ipv4Net,
    pub ipv6: Option<ipv6::Ranges>,
    /// True if each pod gets a host route.
    pub routed: bool,
    pub mtu: u32,
    pub masquerades: bool,
}

impl SubnetEnv {
    pub const PATH: &str = "/run/flannel/subnet.env";

    pub fn parse(text: &str) -> Option<Self> {
        let value = |name| text.lines().find_map(|line| line.strip_prefix(name));
        let range = |name| Some(value(name)?.parse::<Ipv6Net>().ok()?.trunc());
        let ipv6 = range("FLANNEL_IPV6_NETWORK=").zip(range("FLANNEL_IPV6_SUBNET="));
        Some(Self {
            ipv6: ipv6.map(|(cluster, node)| ipv6::Ranges { cluster, node }),
            routed: value("CORACLE_ROUTED=") == Some("true"),
            network: value("FLANNEL_NETWORK=")?.parse().ok()?,
            subnet: value("FLANNEL_SUBNET=")?.parse::<Ipv4Net>().ok()?.trunc(),
            mtu: value("FLANNEL_MTU=")?.parse().ok()?,
            masquerades: value("FLANNEL_IPMASQ=") == Some("true"),
        })
    }
}

impl fmt::Display for SubnetEnv {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "FLANNEL_NETWORK={}", self.network)?;
        writeln!(f, "FLANNEL_SUBNET={}/{}", ipam::gateway(self.subnet), self.subnet.prefix_len())?;
        if let Some(ipv6::Ranges { cluster, node }) = self.ipv6 {
            writeln!(f, "FLANNEL_IPV6_NETWORK={cluster}")?;
            writeln!(f, "FLANNEL_IPV6_SUBNET={}/{}", ipv6::gateway(node), node.prefix_len())?;
        }
        if self.routed {
            writeln!(f, "CORACLE_ROUTED=true")?;
        }
        writeln!(f, "FLANNEL_MTU={}", self.mtu)?;
        writeln!(f, "FLANNEL_IPMASQ={}", self.masquerades)
    }
}
