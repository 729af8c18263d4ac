//! The way to a node's kubelet.

use std::net::{IpAddr, UdpSocket};
use std::sync::OnceLock;

use apiserver_external::outbound::{Destination, Tls, Tunnels};
use certs::LiveClient;
use objects::fields::{items, number, text};
use resources::Status;
use serde_json::Value;

/// Port of kubelets whose Node has none in its status.
const DEFAULT_KUBELET_PORT: u16 = 10250;

static OWN_NODE: OnceLock<String> = OnceLock::new();
static OWN_PODS: OnceLock<ipnet::IpNet> = OnceLock::new();
static OWN_PORT: OnceLock<u16> = OnceLock::new();
static ON_LOOPBACK: OnceLock<(String, IpAddr)> = OnceLock::new();

/// Keeps this process from dialling the kubelets of other hosts than that of `own_node`. Those of a cluster's original
/// accept the certificate of its copy, and would run the copy's `exec` in their pods.
pub fn confine_kubelets(own_node: &str) {
    let _ = OWN_NODE.set(own_node.to_owned());
}

/// Completes [`confine_kubelets`] on this host, whose kubelets are then dialled at `port` alone. Until a copy's kubelet
/// has reported, its Node has the port of the original's.
pub fn pin_kubelet_port(port: u16) {
    let _ = OWN_PORT.set(port);
}

/// Dials the kubelet of `node` at an address of loopback, because the address of its Node serves only the pods.
pub fn dial_kubelet_at(node: &str, address: IpAddr) {
    ON_LOOPBACK.get_or_init(|| (node.to_owned(), address));
}

/// Exempts the further nodes, whose addresses are in `pods`, from [`confine_kubelets`]. A copy's Nodes cannot tell
/// that range, because their `spec.podCIDR` is still the original's.
pub fn admit_kubelets(pods: ipnet::IpNet) {
    let _ = OWN_PODS.set(pods);
}

#[derive(Clone, Default)]
pub struct KubeletClient {
    tls: Option<LiveClient>,
    pub tunnels: Tunnels,
}

impl KubeletClient {
    pub fn new(tls: Option<LiveClient>) -> Self {
        Self { tls, tunnels: Tunnels::default() }
    }

    /// The kubelet of a Node, with the apiserver's client certificate.
    pub fn of(&self, node: &Value) -> Result<Destination, Status> {
        let (host, port) = kubelet_address(node).ok_or_else(|| {
            let name = text(node, "metadata.name");
            Status::internal(format!(
                "no preferred addresses found; known addresses of node {name}: []"
            ))
        })?;
        let tls = self.tls.as_ref().ok_or_else(|| {
            Status::unavailable("this apiserver has no client certificate for kubelets")
        })?;
        // A kubelet whose address is shared or unproven has a certificate without it.
        let name = text(node, "metadata.name");
        let on_loopback = ON_LOOPBACK.get().filter(|(own, _)| own == name);
        let host = on_loopback.map_or(host, |(_, address)| address.to_string());
        let mut names = [host.clone(), certs::node::reserved_name(name)];
        // No certificate has an address of the pods' range, so that attempt comes second.
        let range = text(node, "spec.podCIDR").parse::<ipnet::IpNet>();
        let has_host =
            |range: &ipnet::IpNet| host.parse::<IpAddr>().is_ok_and(|own| range.contains(&own));
        let is_further_node = OWN_PODS.get().is_some_and(has_host);
        if is_further_node || range.as_ref().is_ok_and(has_host) {
            names.reverse();
        }
        let tunnels = self.tunnels.of(name);
        let is_confined = !is_further_node && tunnels.is_empty();
        if is_confined && OWN_NODE.get().is_some_and(|own| own != name) && !is_local(&host) {
            return Err(Status::unavailable(
                "this cluster is a copy, and the node may be its original's; use that cluster, or start the copy with \
                 that cluster's --secure-port to take its place",
            ));
        }
        let port = OWN_PORT.get().copied().filter(|_| is_confined).unwrap_or(port);
        let [server_name, other] = names;
        let tls = Some(Tls { config: tls.current(), server_name, other_name: Some(other) });
        Ok(Destination { host, port, tls, tunnels })
    }
}

fn is_local(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok_and(|address| UdpSocket::bind((address, 0)).is_ok())
}

/// The address of a Node, and the port of its kubelet.
pub fn kubelet_address(node: &Value) -> Option<(String, u16)> {
    let host = ["InternalIP", "ExternalIP", "Hostname"].iter().find_map(|wanted| {
        items(node, "status.addresses")
            .iter()
            .find(|address| text(address, "type") == *wanted)
            .map(|address| text(address, "address").to_owned())
    })?;
    let port = u16::try_from(number(node, "status.daemonEndpoints.kubeletEndpoint.Port"))
        .ok()
        .filter(|port| *port > 0)
        .unwrap_or(DEFAULT_KUBELET_PORT);
    Some((host, port))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_kubelets_address_is_in_the_nodes_status() {
        let node = json!({"status": {
            "addresses": [{"type": "Hostname", "address": "n"}, {"type": "InternalIP", "address": "10.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": 4321}},
        }});
        assert_eq!(kubelet_address(&node), Some(("10.0.0.1".to_owned(), 4321)));
        assert_eq!(kubelet_address(&json!({})), None);
    }
}
