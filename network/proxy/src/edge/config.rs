//! The settings of one node's proxy.

use std::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize};

pub const HTTP: u16 = 80;
pub const HTTPS: u16 = 443;
pub const ANNOTATION: &str = "coracle.io/proxy";

#[derive(Clone, Deserialize, Serialize)]
pub struct Config {
    pub has_ingresses: bool,
    pub has_gateways: bool,
    /// Further GatewayClasses, which are served while they have no controller.
    #[serde(default)]
    pub gateway_classes: Vec<String>,
    pub node: String,
    /// The node's, for statuses.
    pub address: IpAddr,
    /// The node's among the endpoints of the API, which differs from a virtual address.
    pub server_address: IpAddr,
    /// The address on which the Services of Gateways reach this node.
    pub bridge_address: Ipv4Addr,
    pub ports: Vec<NodePort>,
    /// True if the Services of Gateways are load balancers.
    pub has_pool: bool,
    /// True if nobody has asked for this controller, which then gives way to any other.
    #[serde(default)]
    pub is_standby: bool,
    /// If there are any, Ingresses have these in place of the servers' addresses.
    #[serde(default)]
    pub status_addresses: Vec<IpAddr>,
    #[serde(default)]
    pub intake: super::Intake,
    /// The flags of the server that only this proxy carries out, apart from those of Gateways.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub own_flags: Vec<String>,
    /// True if the server gives load balancers the nodes' addresses.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_balancer_on_nodes: bool,
}

/// A port that the node has open.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub struct NodePort {
    /// The port that it stands for, as 8080 may for 80.
    pub usual: u16,
    pub bound: u16,
}

impl NodePort {
    /// The number of the port that stands for `usual`, or `usual` itself if `ports` has none.
    pub(crate) fn bound_for(ports: &[Self], usual: u16) -> u16 {
        ports.iter().find(|port| port.usual == usual).map_or(usual, |port| port.bound)
    }

    /// The name of its socket, which passes between releases.
    pub fn socket_name(usual: u16) -> String {
        match usual {
            HTTP => "ingress http".to_owned(),
            HTTPS => "ingress https".to_owned(),
            other => format!("port {other}"),
        }
    }
}

impl Config {
    /// For the pod that stands for the proxy, where `explain` finds it.
    pub fn annotation(&self) -> (&'static str, String) {
        (ANNOTATION, serde_json::to_string(self).unwrap_or_default())
    }

    /// Reads [`Self::annotation`].
    pub(crate) fn from_pod(pod: &client::light::Pod) -> Option<Self> {
        serde_json::from_str(pod.metadata.annotations.as_ref()?.get(ANNOTATION)?).ok()
    }

    pub(crate) fn has(&self, address: IpAddr) -> bool {
        address.is_loopback()
            || [self.address, self.server_address].contains(&address)
            || self.status_addresses.contains(&address)
    }

    /// The node's port for a listener.
    pub(crate) fn node_port(&self, listed: u16) -> Option<NodePort> {
        let find = |key: fn(&NodePort) -> u16| self.ports.iter().find(|port| key(port) == listed);
        find(|port| port.usual).or_else(|| find(|port| port.bound)).copied()
    }
}
