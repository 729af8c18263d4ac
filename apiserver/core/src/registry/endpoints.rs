//! Resolution of a Service to one of its endpoints. Cluster IPs are not used: the apiserver's host need
//! not run a service proxy.

use apiserver_external::outbound::{Error, ServicePort, ServiceResolver};
use objects::fields::{at, items, number, text};
use rand::seq::IndexedRandom;
use serde_json::Value;

use super::Registry;
use crate::cache::DamagedObject;

impl From<DamagedObject> for Error {
    fn from(damaged: DamagedObject) -> Self {
        Self::Damaged(Box::new(damaged))
    }
}

impl ServiceResolver for Registry {
    fn webhook_authority(&self, service: &ServicePort) -> Result<String, Error> {
        if let Some(route) = self.webhook_route {
            return Ok(route.to_string());
        }
        self.resolve_service(service).map(|(host, port)| http_client::authority(&host, port))
    }
}

impl Registry {
    /// Host and port of a random ready endpoint.
    pub fn resolve_service(&self, target: &ServicePort) -> Result<(String, u16), Error> {
        let service = self
            .cached("", "services", &target.namespace, &target.name)?
            .ok_or_else(|| Error::NoService(target.name.clone()))?;
        if text(&service, "spec.type") == "ExternalName" {
            return Ok((text(&service, "spec.externalName").to_owned(), target.port));
        }
        let port = items(&service, "spec.ports")
            .iter()
            .find(|port| {
                number(port, "port") == i64::from(target.port) && text(port, "protocol") == "TCP"
            })
            .ok_or_else(|| Error::NoPort { name: target.name.clone(), port: target.port })?;
        let slices = self.endpoint_slices(target)?;
        let ready: Vec<_> =
            slices.iter().flat_map(|slice| ready(slice, text(port, "name"))).collect();
        let chosen = ready.choose(&mut rand::rng());
        let (host, port, node) = chosen.ok_or_else(|| Error::NoEndpoints(target.name.clone()))?;
        // Whoever has that address on the host's network is not the pod.
        if is_hollow(self, node)? {
            return Err(Error::Simulated(target.name.clone()));
        }
        Ok(((*host).to_owned(), *port))
    }

    pub fn endpoint_slices(&self, target: &ServicePort) -> Result<Vec<Value>, DamagedObject> {
        let Some(kind) = self.resource("discovery.k8s.io", "endpointslices") else {
            return Ok(Vec::new());
        };
        kind.cached_in(&target.namespace)
            .iter()
            .filter(|entry| {
                entry.is_lost() || entry.label("kubernetes.io/service-name") == Some(&target.name)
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
