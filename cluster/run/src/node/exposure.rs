//! The words in which a start tells what other machines can reach.

use std::net::IpAddr;

use network::{forwarding, node_netns};

/// The note of `up` and of a server, whose API listens on `address`. `workloads` is the result of
/// [`workloads`] if a node runs containers.
pub fn note(address: IpAddr, workloads: Option<&str>) -> String {
    const HINT: &str = "--bind-address 127.0.0.1 closes the API";
    match (address.is_loopback(), workloads) {
        (true, None) => format!("other machines do not reach the API, which listens on {address}"),
        (true, Some(open)) => format!("other machines reach {open}, but not the API"),
        (false, None) => format!("other machines reach the cluster's ports; {HINT}"),
        (false, Some(open)) => format!("other machines reach the control plane, {open}; {HINT}"),
    }
}

/// The exposed endpoints of a node with containers, once it has its network.
pub fn workloads() -> &'static str {
    if node_netns::is_separate() || forwarding::is_restricted() {
        "node ports, host ports and load balancers"
    } else {
        "node ports, host ports, load balancers and pods"
    }
}
