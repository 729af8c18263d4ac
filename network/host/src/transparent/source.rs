//! The choice of the address that stands for a client behind a relay.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Mutex, PoisonError};

use ipnet::Ipv4Net;

use crate::{Protocol, egress};

/// Stands for a client whose address cannot be passed on. It is RFC 7600's dummy address, in no private range.
pub const UNKNOWN: Ipv4Addr = Ipv4Addr::new(192, 0, 0, 8);

static RESERVED: Mutex<BTreeSet<Ipv4Net>> = Mutex::new(BTreeSet::new());

/// Notes a range of the cluster, for the rest of the process. No client is passed on with an address in it,
/// which would give it the rights of a node or a pod.
pub fn reserve(range: Ipv4Net) {
    RESERVED.lock().unwrap_or_else(PoisonError::into_inner).insert(range);
}

/// The address from which a relay connects for `client`. `None` for a client on loopback, which is a program of
/// this machine and gets the relay's own address.
pub fn source(client: SocketAddr, protocol: Protocol) -> Option<Ipv4Addr> {
    let origin = egress::origin(client, protocol);
    choose(origin, &RESERVED.lock().unwrap_or_else(PoisonError::into_inner))
}

fn choose(client: IpAddr, reserved: &BTreeSet<Ipv4Net>) -> Option<Ipv4Addr> {
    if client.is_loopback() {
        return None;
    }
    let IpAddr::V4(client) = client else { return Some(UNKNOWN) };
    // A socket that is bound to one of these sends from the host's own address.
    let is_wildcard = client.is_unspecified() || client.is_multicast() || client.is_broadcast();
    let is_reserved = reserved.iter().any(|range| range.contains(&client));
    Some(if is_wildcard || is_reserved { UNKNOWN } else { client })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_client_is_passed_on_as_a_node_or_a_pod() {
        let reserved = BTreeSet::from([crate::isolation::NODES]);
        for (client, expected) in [
            ("192.0.2.7", Some(Ipv4Addr::new(192, 0, 2, 7))),
            ("127.0.0.1", None),
            ("::1", None),
            ("172.30.255.1", Some(UNKNOWN)),
            ("0.0.0.0", Some(UNKNOWN)),
            ("2001:db8::1", Some(UNKNOWN)),
        ] {
            assert_eq!(choose(client.parse().unwrap(), &reserved), expected, "{client}");
        }
    }
}
