//! The ranges of all pods of a cluster, and their division among nodes.

use std::fmt;

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

const NODE_PREFIX_LEN: u8 = 24;
const IPV6_NODE_PREFIX_LEN: u8 = 64;
/// Five pods beside the gateway.
const MAX_NODE_PREFIX_LEN: u8 = 29;
/// 65,536 nodes, as upstream allows.
const MAX_NODE_BITS: u8 = 16;

/// The value of `--cluster-cidr`, with that of `--node-cidr-mask-size`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct PodRanges {
    pub ipv4: Ipv4Net,
    pub ipv6: Option<Ipv6Net>,
    /// Of a node's IPv4 range. That of IPv6 is a /64.
    pub node_prefix_len: u8,
}

impl From<Ipv4Net> for PodRanges {
    fn from(ipv4: Ipv4Net) -> Self {
        Self { ipv4, ipv6: None, node_prefix_len: NODE_PREFIX_LEN }
    }
}

impl std::str::FromStr for PodRanges {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts: Vec<_> = text.split(',').map(|part| part.trim().parse::<IpNet>().ok()).collect();
        let (ipv4, ipv6) = match parts[..] {
            [Some(IpNet::V4(ipv4))] => (ipv4.trunc(), None),
            [Some(IpNet::V4(ipv4)), Some(IpNet::V6(ipv6))] => (ipv4.trunc(), Some(ipv6.trunc())),
            _ => {
                return Err(
                    "give an IPv4 range, and for dual stack an IPv6 range after it, as in 10.244.0.0/16,fd00:10:244::/56",
                );
            }
        };
        let is_usable = |range: Ipv6Net| {
            let is_unicast = matches!(range.addr().octets()[0], 0x20..=0x3f | 0xfc | 0xfd);
            is_unicast && (8..=IPV6_NODE_PREFIX_LEN).contains(&range.prefix_len())
        };
        match ipv6.is_none_or(is_usable) {
            true => Ok(Self { ipv6, ..ipv4.into() }),
            false => Err(
                "the IPv6 range must be global or within fc00::/7, and have a /64 for each node",
            ),
        }
    }
}

impl fmt::Display for PodRanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.ipv4)?;
        self.ipv6.map_or(Ok(()), |ipv6| write!(f, ",{ipv6}"))
    }
}

impl PodRanges {
    pub fn iter(self) -> impl Iterator<Item = IpNet> {
        [IpNet::V4(self.ipv4)].into_iter().chain(self.ipv6.map(IpNet::V6))
    }

    /// With the size of a node's range, if a flag gives one. Fails unless such ranges fit.
    pub fn divided(self, mask_size: Option<u8>) -> Result<Self, String> {
        let length = mask_size.unwrap_or(self.node_prefix_len);
        if !(MAX_NODE_BITS..=MAX_NODE_PREFIX_LEN).contains(&length) {
            return Err(format!(
                "--node-cidr-mask-size is {MAX_NODE_BITS} to {MAX_NODE_PREFIX_LEN}"
            ));
        }
        let widest = length - MAX_NODE_BITS;
        if !(widest..=length).contains(&self.ipv4.prefix_len()) {
            return Err(format!(
                "--cluster-cidr must be a /{widest} to /{length}: each node gets a /{length} (--node-cidr-mask-size)"
            ));
        }
        Ok(Self { node_prefix_len: length, ..self })
    }

    /// The `spec.podCIDRs` of all possible nodes. The ranges of both families go in step.
    pub(super) fn of_nodes(self) -> impl Iterator<Item = Vec<IpNet>> {
        let mut second = self.ipv6.and_then(|all| all.subnets(IPV6_NODE_PREFIX_LEN).ok());
        let first = self.ipv4.subnets(self.node_prefix_len).into_iter().flatten();
        first.map_while(move |ipv4| match &mut second {
            Some(ipv6) => Some(vec![ipv4.into(), ipv6.next()?.into()]),
            None => Some(vec![ipv4.into()]),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_give_the_ranges_of_nodes_or_a_reason() {
        for (text, size, last) in [
            ("10.1.0.9/16", None, "[10.1.255.0/24]"),
            ("10.1.0.0/16,fd00::/63", Some(26), "[10.1.0.64/26, fd00:0:0:1::/64]"),
            ("10.1.0.0/25", None, "each node gets a /24"),
            ("10.1.0.0/16", Some(30), "16 to 29"),
            ("fd00::/56,10.1.0.0/16", None, "an IPv6 range after it"),
            ("10.1.0.0/16,fd00::/112", None, "a /64 for each node"),
            ("10.1.0.0/16,fe80::/56", None, "global"),
        ] {
            let ranges = text.parse::<PodRanges>().map_err(str::to_owned);
            let ranges = ranges.and_then(|ranges| ranges.divided(size));
            let found = format!("{:?}", ranges.map(|ranges| ranges.of_nodes().last()));
            assert!(found.contains(last), "{text}: {found}");
        }
    }
}
