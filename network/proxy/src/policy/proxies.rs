//! The addresses by which a node recognizes the Ingress proxies of other nodes.
//!
//! A node's own addresses will not do, because the clients of its node ports and the pods on its network have them
//! too. So the proxy marks a connection that a policy admits it to, and its node gives that connection the last address
//! of its pod range, which no pod gets.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use client::light::Node;
use ipnet::IpNet;

use super::rules::within;
use crate::objects::{addresses, name};

/// Follows the marks of [`network::transparent`], and is compared whole as they are.
pub const MARK: u32 = 0x74;

/// The pod ranges of all nodes, by their names.
#[derive(Default)]
pub struct Proxies(HashMap<String, Vec<IpNet>>);

impl Proxies {
    pub fn from_nodes(nodes: &[Arc<Node>]) -> Self {
        let entry = |node: &Arc<Node>| (name(&**node).to_owned(), addresses(&node.spec.pod_cidrs));
        Self(nodes.iter().map(entry).collect())
    }

    /// The source of a node's marked connections, in each family.
    pub fn sources(&self, node: &str) -> Vec<IpAddr> {
        self.0.get(node).into_iter().flatten().map(IpNet::broadcast).collect()
    }

    /// The sources of all nodes but one.
    pub fn other_sources(&self, node: &str) -> Vec<IpAddr> {
        self.0.keys().filter(|name| *name != node).flat_map(|name| self.sources(name)).collect()
    }

    /// False under a CNI plug-in with ranges of its own, which neither routes nor reserves the sources.
    pub fn is_in_range(&self, node: &str, pod: IpAddr) -> bool {
        self.0.get(node).is_some_and(|ranges| within(ranges, pod))
    }
}
