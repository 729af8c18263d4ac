//! Resolution of a Service to one of its endpoints. Cluster IPs are not used: the apiserver's host need
//! not run a service proxy.

use objects::fields::{at, items, number, text};
use rand::seq::IndexedRandom;
use serde_json::Value;

use super::Error;
use crate::cache::DamagedObject;
use crate::registry::Registry;

const DEFAULT_PORT: u16 = 443;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServicePort {
    pub namespace: String,
    pub name: String,
    pub port: u16,
}

impl ServicePort {
    /// Reads a `ServiceReference`.
    pub fn from_reference(reference: &Value) -> Self {
        let port = u16::try_from(number(reference, "port")).ok().filter(|port| *port != 0);
        Self {
            namespace: text(reference, "namespace").to_owned(),
            name: text(reference, "name").to_owned(),
            port: port.unwrap_or(DEFAULT_PORT),
        }
    }

    /// The name in the certificates of its servers.
    pub fn server_name(&self) -> String {
        format!("{}.{}.svc", self.name, self.namespace)
    }

    /// Host and port of a random ready endpoint.
    pub fn resolve(&self, registry: &Registry) -> Result<(String, u16), Error> {
        let service = registry
            .cached("", "services", &self.namespace, &self.name)?
            .ok_or_else(|| Error::NoService(self.name.clone()))?;
        if text(&service, "spec.type") == "ExternalName" {
            return Ok((text(&service, "spec.externalName").to_owned(), self.port));
        }
        let port = items(&service, "spec.ports")
            .iter()
            .find(|port| {
                number(port, "port") == i64::from(self.port) && text(port, "protocol") == "TCP"
            })
            .ok_or_else(|| Error::NoPort { name: self.name.clone(), port: self.port })?;
        let slices = self.slices(registry)?;
        let ready: Vec<_> =
            slices.iter().flat_map(|slice| ready(slice, text(port, "name"))).collect();
        let chosen = ready.choose(&mut rand::rng());
        let (host, port, node) = chosen.ok_or_else(|| Error::NoEndpoints(self.name.clone()))?;
        // Whoever has that address on the host's network is not the pod.
        if is_hollow(registry, node)? {
            return Err(Error::Simulated(self.name.clone()));
        }
        Ok(((*host).to_owned(), *port))
    }

    pub fn slices(&self, registry: &Registry) -> Result<Vec<Value>, DamagedObject> {
        let Some(kind) = registry.resource("discovery.k8s.io", "endpointslices") else {
            return Ok(Vec::new());
        };
        kind.cached_in(&self.namespace)
            .iter()
            .filter(|entry| {
                entry.is_lost() || entry.label("kubernetes.io/service-name") == Some(&self.name)
            })
            .filter_map(|entry| entry.object().transpose())
            .collect()
    }
}

fn is_hollow(registry: &Registry, node: &str) -> Result<bool, DamagedObject> {
    let entry = registry.resource("", "nodes").and_then(|kind| kind.cache.get(node.as_bytes()));
    let Some(entry) = entry else { return Ok(false) };
    Ok(entry.shared_object()?.is_some_and(|node| {
        text(&node, "status.nodeInfo.containerRuntimeVersion").starts_with("hollow:")
    }))
}

/// Address, port and node of the ready endpoints of an EndpointSlice for a named port.
fn ready<'a>(slice: &'a Value, port_name: &str) -> Vec<(&'a str, u16, &'a str)> {
    let port = items(slice, "ports").iter().find(|port| text(port, "name") == port_name);
    let port = port.and_then(|port| u16::try_from(number(port, "port")).ok());
    items(slice, "endpoints")
        .iter()
        .filter(|endpoint| at(endpoint, "conditions.ready") != Some(&Value::Bool(false)))
        .filter_map(|endpoint| {
            Some((
                items(endpoint, "addresses").first()?.as_str()?,
                port?,
                text(endpoint, "nodeName"),
            ))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_ready_unless_they_say_otherwise() {
        let slice = serde_json::json!({
            "ports": [{"name": "metrics", "port": 80}, {"name": "hook", "port": 9443}],
            "endpoints": [
                {"addresses": ["192.0.2.1"], "conditions": {"ready": false}},
                {"addresses": ["192.0.2.2"]},
            ],
        });
        assert_eq!(ready(&slice, "hook"), [("192.0.2.2", 9443, "")]);
        assert_eq!(ready(&slice, "other"), []);
    }
}
