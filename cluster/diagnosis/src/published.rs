//! The URLs of published ports, which `status` and the dashboard show.

use std::net::SocketAddr;

use serde_json::Value;

use crate::fields::{elements, full_name, text};
use crate::spec::has_ended;
use crate::{Kind, State, excerpt};

/// A TCP port of `--publish`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Published {
    pub socket: SocketAddr,
    pub node_port: u16,
}

impl Published {
    /// True if it leads to this entry of a Service's ports: by its node port, or by a load balancer on the nodes.
    pub fn leads_to(&self, state: &State, service: &Value, entry: &Value) -> bool {
        let is_of_node = |balancer: &Value| {
            state.all(Kind::Node).any(|node| balancer["ip"] == crate::internal_address(node))
        };
        let balancers = elements(&service["status"]["loadBalancer"]["ingress"]);
        let is_balanced = entry["port"] == self.node_port && balancers.iter().any(is_of_node);
        entry["protocol"] == "TCP" && (entry["nodePort"] == self.node_port || is_balanced)
    }

    /// As in `http://127.0.0.1:8080 (Service shop/web)`.
    pub fn describe(&self, state: &State) -> String {
        let (scheme, target) = self.target(state);
        excerpt(&format!("{}://{} ({target})", scheme.unwrap_or("tcp"), self.socket))
    }

    fn target(&self, state: &State) -> (Option<&'static str>, String) {
        for service in state.all(Kind::Service) {
            let mut entries = elements(&service["spec"]["ports"]).iter();
            if let Some(entry) = entries.find(|entry| self.leads_to(state, service, entry)) {
                return (web_scheme(entry), format!("Service {}", full_name(service)));
            }
        }
        for pod in state.all(Kind::Pod).filter(|pod| !has_ended(pod)) {
            let containers = elements(&pod["spec"]["containers"]).iter();
            let mut entries = containers.flat_map(|container| elements(&container["ports"]));
            if let Some(entry) =
                entries.find(|it| it["hostPort"] == self.node_port && it["protocol"] == "TCP")
            {
                return (web_scheme(entry), format!("host port {}", self.node_port));
            }
        }
        (scheme("", self.node_port.into()), format!("port {} of the node", self.node_port))
    }
}

/// `None` unless the name or the number of a Service's or a container's port suggests HTTP.
pub fn web_scheme(entry: &Value) -> Option<&'static str> {
    let number = entry["port"].as_u64().or(entry["containerPort"].as_u64())?;
    scheme(entry["appProtocol"].as_str().unwrap_or(text(entry, "/name")), number)
}

fn scheme(label: &str, number: u64) -> Option<&'static str> {
    if label.contains("https") || matches!(number, 443 | 8443) {
        return Some("https");
    }
    let is_web = label.contains("http")
        || label.starts_with("web")
        || matches!(number, 80 | 3000 | 5000 | 8000..=8999);
    is_web.then_some("http")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_port_has_the_scheme_of_what_it_leads_to() {
        let port = |port: u16| json!({"port": port, "nodePort": 30000 + port, "protocol": "TCP"});
        let metadata = json!({"namespace": "shop", "name": "web"});
        let mut state = State::default();
        state.replace(
            Kind::Service,
            vec![json!({"metadata": metadata, "spec": {"ports": [port(80), port(25)]}})],
        );
        for (node_port, expected) in [
            (30080, "http://127.0.0.1:81 (Service shop/web)"),
            (30025, "tcp://127.0.0.1:81 (Service shop/web)"),
            (80, "http://127.0.0.1:81 (port 80 of the node)"),
        ] {
            let published = Published { socket: SocketAddr::from(([127, 0, 0, 1], 81)), node_port };
            assert_eq!(published.describe(&state), expected);
        }
    }
}
