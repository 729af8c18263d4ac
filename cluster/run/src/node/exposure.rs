//! The words in which a start tells what other machines can reach.

use std::net::IpAddr;

use network::{forwarding, node_netns};

/// For the listeners of the API, the kubelet, the store and Ingresses.
pub fn listeners(address: IpAddr) -> String {
    match address {
        _ if address.is_loopback() => {
            format!("other machines do not reach the API, which listens on {address}")
        }
        _ if address.is_unspecified() => {
            "other machines reach the API and the cluster's other ports, at all addresses"
                .to_owned()
        }
        _ => format!("other machines reach the API and the cluster's other ports, at {address}"),
    }
}

/// For a node with containers, once it has its network.
pub fn pods() -> &'static str {
    if node_netns::is_separate() {
        "node ports and host ports are open to the network"
    } else if forwarding::is_restricted() {
        "node ports, host ports and load balancers are open to the network, and this host forwards only \
         for the cluster"
    } else {
        "node ports, host ports and load balancers are open to the network; this host forwards for its \
         neighbours, so they reach pods too unless a firewall stops them"
    }
}
