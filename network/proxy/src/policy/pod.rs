//! A pod as policies see it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use network::Protocol;

use crate::model::protocol;
use crate::objects::{Object, items, parsed, port_number, text};

pub struct Pod {
    pub object: Arc<Object>,
    pub addresses: BTreeSet<IpAddr>,
    pub is_local: bool,
    ports: Vec<(String, Protocol, u16)>,
}

impl Pod {
    /// `None` for a pod on the host's network, and for one that has ended: its address may be another's.
    pub fn of(object: &Arc<Object>, node: &str) -> Option<Self> {
        let (spec, status) = (parsed(&object.spec), parsed(&object.status));
        if spec["hostNetwork"] == true || matches!(text(&status["phase"]), "Succeeded" | "Failed") {
            return None;
        }
        let containers = items(&spec["containers"]).iter().chain(items(&spec["initContainers"]));
        let ports =
            containers.flat_map(|container| items(&container["ports"])).filter_map(|port| {
                let name = port["name"].as_str()?.to_owned();
                Some((name, protocol(port), port_number(&port["containerPort"])?))
            });
        let all = items(&status["podIPs"]).iter().map(|one| &one["ip"]).chain([&status["podIP"]]);
        Some(Self {
            object: object.clone(),
            addresses: all.flat_map(|ip| text(ip).parse()).collect(),
            is_local: spec["nodeName"] == node,
            ports: ports.collect(),
        })
    }

    pub fn port(&self, name: &str, protocol: Protocol) -> Option<u16> {
        self.ports.iter().find(|port| port.0 == name && port.1 == protocol).map(|port| port.2)
    }
}
