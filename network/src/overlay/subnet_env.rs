//! flannel's `subnet.env`, which tells CNI plug-ins the node's range.

use std::fmt;

use ipnet::Ipv4Net;

use crate::ipam;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SubnetEnv {
    pub network: Ipv4Net,
    pub subnet: Ipv4Net,
    pub mtu: u32,
    pub masquerades: bool,
}

impl SubnetEnv {
    pub const PATH: &str = "/run/flannel/subnet.env";

    pub fn parse(text: &str) -> Option<Self> {
        let value = |name| text.lines().find_map(|line| line.strip_prefix(name));
        Some(Self {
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
        writeln!(f, "FLANNEL_MTU={}", self.mtu)?;
        writeln!(f, "FLANNEL_IPMASQ={}", self.masquerades)
    }
}
