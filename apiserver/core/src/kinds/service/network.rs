//! Ranges of clusterIPs and node ports.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::{IpAdd, IpNet};

use super::ServiceRanges;
use crate::clock::Sources;

/// The configured ranges.
#[derive(Clone, Debug)]
pub struct ServiceNetwork {
    pub ranges: ServiceRanges,
    pub node_ports: RangeInclusive<u16>,
}

/// Limits of the lower band of a range, which is reserved for statically assigned addresses.
const STATIC_BAND: (u64, u64) = (16, 256);

/// Bits of a range in which addresses are picked, so that sums of indices fit 64 bits.
const MAX_PICKED_BITS: u8 = 62;

pub fn family(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "IPv4" } else { "IPv6" }
}

/// A usable address by its number, from 0.
pub fn address_at(range: IpNet, index: u64) -> IpAddr {
    match range.network() {
        IpAddr::V4(base) => base.saturating_add(index as u32 + 1).into(),
        IpAddr::V6(base) => base.saturating_add(u128::from(index) + 1).into(),
    }
}

/// True for all addresses of a range but that of the network and IPv4's broadcast address.
pub fn is_usable(range: IpNet, address: IpAddr) -> bool {
    let is_broadcast = address.is_ipv4() && address == range.broadcast();
    range.contains(&address) && address != range.network() && !is_broadcast
}

/// A free address: random in the upper band, then in the lower one; `None` if all are taken.
pub fn pick_address(
    range: IpNet,
    sources: &dyn Sources,
    taken: impl Fn(IpAddr) -> bool,
) -> Option<IpAddr> {
    let bits = (range.max_prefix_len() - range.prefix_len()).min(MAX_PICKED_BITS);
    let size = (1u64 << bits).saturating_sub(if range.addr().is_ipv4() { 2 } else { 1 });
    let band =
        if size <= STATIC_BAND.0 { 0 } else { (size / 16).clamp(STATIC_BAND.0, STATIC_BAND.1) };
    let free = |index| !taken(address_at(range, index));
    let index = probe(band, size, sources, free).or_else(|| probe(0, band, sources, free))?;
    Some(address_at(range, index))
}

impl ServiceNetwork {
    /// The address of the Service `kubernetes`.
    pub fn first(&self) -> IpAddr {
        self.ranges.first()
    }

    /// A free node port.
    pub fn pick_port(&self, sources: &dyn Sources, taken: impl Fn(u16) -> bool) -> Option<u16> {
        let start = u64::from(*self.node_ports.start());
        let end = u64::from(*self.node_ports.end()) + 1;
        probe(start, end, sources, |port| !taken(port as u16)).map(|port| port as u16)
    }
}

/// Tries every number of `start..end` once, from a random one on.
fn probe(start: u64, end: u64, sources: &dyn Sources, free: impl Fn(u64) -> bool) -> Option<u64> {
    let length = end.checked_sub(start).filter(|length| *length > 0)?;
    let offset = sources.below(length);
    (0..length).map(|step| start + (offset + step) % length).find(|candidate| free(*candidate))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;
    use crate::clock::SystemSources;

    fn network(cidr: &str) -> ServiceNetwork {
        ServiceNetwork { ranges: cidr.parse().unwrap(), node_ports: 30000..=30002 }
    }

    #[test]
    fn every_address_is_found_before_the_range_is_full() {
        for (range, size) in [("10.96.0.0/27", 30), ("fd00::/123", 31), ("10.96.0.0/32", 0)] {
            let (range, mut taken) = (range.parse().unwrap(), HashSet::new());
            while let Some(address) =
                pick_address(range, &SystemSources::default(), |a| taken.contains(&a))
            {
                assert!(is_usable(range, address) && taken.insert(address));
            }
            assert_eq!(taken.len(), size);
            assert!(!is_usable(range, range.network()));
            assert_eq!(is_usable(range, range.broadcast()), range.addr().is_ipv6());
        }
    }

    #[test]
    fn the_lower_band_is_the_last_resort() {
        for range in ["10.96.0.0/24", "0.0.0.0/0", "fd00::/64", "::/0"] {
            let range = range.parse().unwrap();
            let picked = pick_address(range, &SystemSources::default(), |_| false).unwrap();
            assert!(picked >= address_at(range, 16) && is_usable(range, picked), "{picked}");
        }
    }

    #[test]
    fn ports_run_out() {
        let network = network("10.96.0.0/24");
        assert_eq!(network.pick_port(&SystemSources::default(), |port| port != 30001), Some(30001));
        assert_eq!(network.pick_port(&SystemSources::default(), |_| true), None);
    }
}
