//! The addresses to which the proxy never connects.
//!
//! It connects as the node, on behalf of any client and of anybody who may write a Service. So every address is
//! judged just before it is dialled, whether it comes from an EndpointSlice or from a name.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

#[derive(Clone)]
pub struct Destinations {
    /// Through them the node would pass the pods' network policies.
    cluster_ips: Arc<BTreeSet<IpAddr>>,
    is_usable: fn(IpAddr) -> bool,
}

impl Default for Destinations {
    fn default() -> Self {
        Self::new(BTreeSet::new(), is_routable)
    }
}

impl Destinations {
    /// Allows the addresses that pass `is_usable` and are no cluster IPs.
    pub fn new(cluster_ips: BTreeSet<IpAddr>, is_usable: fn(IpAddr) -> bool) -> Self {
        Self { cluster_ips: Arc::new(cluster_ips), is_usable }
    }

    pub fn allow(&self, address: IpAddr) -> bool {
        (self.is_usable)(address) && !self.cluster_ips.contains(&address.to_canonical())
    }
}

/// False for addresses that mean something only on the node or its link.
pub fn is_routable(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_of_link = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !(is_of_link || address.is_loopback() || address.is_unspecified() || address.is_multicast())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_of_loopback_the_link_or_a_service_is_allowed() {
        let destinations = Destinations::new(["10.96.0.7".parse().unwrap()].into(), is_routable);
        let refused = "127.0.0.9 ::1 0.0.0.0 :: 169.254.1.1 fe80::1 ::ffff:127.0.0.1 224.0.0.1 \
            10.96.0.7 ::ffff:10.96.0.7";
        for (all, expected) in [(refused, false), ("192.0.2.1 10.1.1.1 2001:db8::1", true)] {
            for address in all.split(' ') {
                assert_eq!(destinations.allow(address.parse().unwrap()), expected, "{address}");
            }
        }
    }
}
