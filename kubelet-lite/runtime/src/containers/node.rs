//! Several nodes on one runtime.
//!
//! They share images, bridge, rules and recovery. A sandbox's record names its node, and each node has a
//! [`Containers`] that lists only its own sandboxes.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

use ipnet::Ipv4Net;
use network::{HostPort, Protocol, ipam};

use super::pod::Pod;
use super::state::Containers;
use runtime_contract::Error;

/// The node that a [`Containers`] serves.
#[derive(Clone, Debug)]
pub(crate) enum Node {
    /// The host itself, with those of its host ports that a published port leads to.
    First {
        published: Vec<(Protocol, u16)>,
    },
    Neighbour {
        name: String,
        range: Ipv4Net,
    },
}

impl Node {
    /// As a sandbox's record has it.
    pub(crate) fn name(&self) -> Option<&str> {
        match self {
            Self::First { .. } => None,
            Self::Neighbour { name, .. } => Some(name.as_str()),
        }
    }

    /// Gives a port of all addresses the node's own, if the host's are not the node's to take.
    fn confine(&self, port: &mut HostPort, own: Ipv4Addr) {
        let is_confined = match self {
            Self::First { published } => published.contains(&(port.protocol, port.host_port)),
            Self::Neighbour { .. } => true,
        };
        port.host_ip = port.host_ip.or(is_confined.then_some(own));
    }
}

impl Containers {
    /// The same runtime for a further node, whose pods have `range`. [`network::neighbour`] has to know the node.
    pub fn for_neighbour(&self, name: String, range: Ipv4Net) -> Self {
        self.serving(Node::Neighbour { name, range })
    }

    /// The same runtime, whose pods have these host ports at the address of the bridge alone.
    pub fn with_published(&self, published: Vec<(Protocol, u16)>) -> Self {
        self.serving(Node::First { published })
    }

    fn serving(&self, node: Node) -> Self {
        let mut same = self.clone();
        same.node = node;
        same
    }

    /// Stops and removes the pods of all neighbours but these.
    pub async fn retain_neighbours(&self, names: &[String]) -> Result<(), Error> {
        let mut pods = self.all_pods();
        pods.retain(|pod| pod.state().record.node.as_ref().is_some_and(|of| !names.contains(of)));
        self.remove_pods(pods).await
    }

    /// The addresses of this node's pods.
    pub(crate) fn range(&self) -> Ipv4Net {
        match self.node {
            Node::First { .. } => self.config.pod_cidr,
            Node::Neighbour { range, .. } => range,
        }
    }

    pub(crate) fn confine(&self, ports: &mut [HostPort]) {
        for port in ports {
            self.node.confine(port, ipam::gateway(self.range()));
        }
    }

    pub(crate) fn own_pods(&self) -> Vec<Arc<Pod>> {
        let mut pods = self.all_pods();
        pods.retain(|pod| pod.state().record.node.as_deref() == self.node.name());
        pods
    }

    /// Digests or ids of the images of other nodes' containers.
    pub(crate) fn images_of_others(&self) -> BTreeSet<String> {
        let mut images = BTreeSet::new();
        for pod in self.all_pods() {
            let state = pod.state();
            if state.record.node.as_deref() != self.node.name() {
                images.extend(state.containers.values().map(|one| one.record.image_ref.clone()));
            }
        }
        images
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_node_takes_ports_of_the_host() {
        let first = Node::First { published: vec![(Protocol::Tcp, 80)] };
        let neighbour = Node::Neighbour { name: "n".to_owned(), range: Ipv4Net::default() };
        for (node, address, number, protocol, expected) in [
            (&first, "", 81, "TCP", "81/tcp"),
            (&first, "", 80, "UDP", "80/udp"),
            (&first, "", 80, "TCP", "10.0.0.1:80/tcp"),
            (&neighbour, "0.0.0.0", 81, "TCP", "10.0.0.1:81/tcp"),
            (&neighbour, "127.0.0.1", 81, "TCP", "127.0.0.1:81/tcp"),
        ] {
            let mut port = HostPort::parse(address, number, 1, protocol).expect("a valid port");
            node.confine(&mut port, Ipv4Addr::new(10, 0, 0, 1));
            assert_eq!(port.to_string(), expected);
        }
    }
}
