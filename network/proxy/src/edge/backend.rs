//! The servers behind the port of a Service that a rule names.
//!
//! All rules for one port share one [`Backend`], whose endpoints are replaced in place. So a change of
//! endpoints touches no rule.

use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use base::order::CollectOrdered;
use client::ObjectKey;
use network::Protocol;
use proxy_http::transport::{Scheme, Way};
use serde_json::json;

use super::destination::Destinations;
use super::external::{External, Lookup, Unusable};
use super::hashing::HashKey;
use crate::ingress::views::{Port, ServiceTarget, Target};
use crate::model::{Endpoint, Locality, Plan, Policy, protocol};
use crate::objects::{addresses, port_number};
use crate::sources::Sources;
use crate::views;

/// ExternalName Services that lead to one another. A longer chain causes the event `InvalidBackend`.
const MAX_ALIASES: usize = 8;
/// Endpoints that one request tries.
const MAX_ATTEMPTS: usize = 16;

#[derive(Default)]
pub struct Backend {
    /// For people.
    pub name: String,
    /// For logs and metrics: the Service as `NAMESPACE/NAME`, or the external host.
    pub label: Option<Arc<str>>,
    /// That of the Service, unless the server is external.
    pub namespace: Option<Arc<str>>,
    endpoints: Mutex<Arc<[SocketAddr]>>,
    /// In place of the endpoints.
    pub external: Option<External>,
    destinations: Destinations,
    turn: AtomicUsize,
}

impl PartialEq for Backend {
    fn eq(&self, other: &Self) -> bool {
        self.endpoints() == other.endpoints() && self.external == other.external
    }
}

impl Backend {
    pub fn new(external: Option<External>, destinations: Destinations) -> Self {
        Self { external, destinations, ..Self::default() }
    }

    pub fn endpoints(&self) -> Arc<[SocketAddr]> {
        self.endpoints.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn set_endpoints(&self, endpoints: &[SocketAddr]) {
        *self.endpoints.lock().unwrap_or_else(PoisonError::into_inner) = endpoints.into();
    }

    /// The properties of connections to its servers. TLS names an external server by its host.
    pub fn way(&self, scheme: Scheme) -> Way {
        let external = self.external.as_ref().filter(|_| scheme.has_tls());
        Way { scheme, server_name: external.map(|it| it.host.as_str().into()), tls: None }
    }

    /// The servers for one request, in the order in which it tries them. Nothing else is dialled.
    pub async fn candidates(&self, key: Option<HashKey>) -> Lookup {
        let (all, turn): (Arc<[SocketAddr]>, usize) = match &self.external {
            Some(external) => (Box::pin(external.addresses()).await?.into(), 0),
            None => (self.endpoints(), self.turn.fetch_add(1, Ordering::Relaxed)),
        };
        let turn = key.and_then(|key| key.choose(&all)).unwrap_or(turn);
        let (before, rest) = all.split_at(turn.checked_rem(all.len()).unwrap_or_default());
        let allowed = rest.iter().chain(before).filter(|one| self.destinations.allow(one.ip()));
        let allowed: Vec<_> = allowed.copied().take(MAX_ATTEMPTS).collect();
        if allowed.is_empty() && !all.is_empty() { Err(Unusable::Forbidden) } else { Ok(allowed) }
    }
}

/// The backends of the current routes, by Service and by the name of its port.
#[derive(Default)]
pub struct Backends(HashMap<ObjectKey, HashMap<String, Arc<Backend>>>);

impl Backends {
    /// Reads the endpoints of these Services. Returns the number of backends that it has updated.
    pub fn update<'a>(
        &self,
        sources: &Sources,
        services: impl IntoIterator<Item = &'a ObjectKey>,
    ) -> usize {
        let mut updated = 0;
        for (service, ports) in services.into_iter().filter_map(|key| self.0.get_key_value(key)) {
            let all = sources.endpoints(service, &Locality::default());
            let mut by_port = HashMap::<&str, Vec<_>>::new();
            for endpoint in &all {
                by_port.entry(&endpoint.port_name).or_default().push(endpoint);
            }
            for (port, backend) in ports {
                let own = by_port.remove(port.as_str()).unwrap_or_default();
                backend.set_endpoints(&Endpoint::choose(&own, Policy::Cluster));
            }
            updated += ports.len();
        }
        updated
    }
}

/// Finds backends during one pass.
pub struct Finder<'a> {
    sources: &'a Sources,
    destinations: Destinations,
    service_addresses: OnceCell<Arc<BTreeSet<IpAddr>>>,
    found: Backends,
}

impl<'a> Finder<'a> {
    /// Endpoints have to pass `is_usable`.
    pub fn new(sources: &'a Sources, is_usable: fn(IpAddr) -> bool) -> Self {
        let services = sources.services.list();
        let cluster_ips = addresses(services.iter().flat_map(|service| &service.spec.cluster_ips));
        let destinations = Destinations::new(cluster_ips.into_iter().collect_set(), is_usable);
        Self {
            sources,
            destinations,
            service_addresses: OnceCell::new(),
            found: Backends::default(),
        }
    }

    /// Gives the backends that were found their endpoints.
    pub fn finish(self) -> Backends {
        self.found.update(self.sources, self.found.0.keys());
        self.found
    }

    pub fn find(&mut self, namespace: &str, target: &Target) -> Result<Arc<Backend>, String> {
        let ServiceTarget { name, port } =
            target.service.as_ref().ok_or("only Services are supported as backends")?;
        let (mut key, mut wanted) = (ObjectKey::new(namespace, name), port.clone());
        for _ in 0..=MAX_ALIASES {
            let (service, name) = (self.service(&key, &key.name)?, key.name.clone());
            let all = service.spec.ports.iter();
            let mut ports = all.filter(|port| protocol(&port.protocol) == Protocol::Tcp);
            let port = ports.find(|port| match wanted.name.as_str() {
                "" => Some(port.port) == wanted.number,
                name => *port.name == *name,
            });
            let no_port = || format!("Service {name} has no TCP port {}", json!(wanted));
            if &*service.spec.type_ != "ExternalName" {
                return Ok(self.pods(&key, &port.ok_or_else(no_port)?.name));
            }
            // Such a Service need not list its ports.
            let listed = port.and_then(|it| port_number(it.target_port).or(port_number(it.port)));
            let number = listed.or(wanted.number.and_then(port_number)).ok_or_else(no_port)?;
            let host = service.spec.external_name.trim_end_matches('.');
            let Some(next) = in_cluster(host)? else { return self.external(host, number) };
            (key, wanted) = (next, Port { name: String::new(), number: Some(number.into()) });
        }
        Err(format!("Service {name} leads through more than {MAX_ALIASES} ExternalNames"))
    }

    /// The server of a URL, under the same rules as the target of an ExternalName.
    pub fn find_host(&mut self, host: &str, port: u16) -> Result<Arc<Backend>, String> {
        match in_cluster(host)? {
            Some(key) => self.find_number(&key, port.into()),
            None => self.external(host, port),
        }
    }

    pub fn find_first_port(&mut self, key: &ObjectKey) -> Result<Arc<Backend>, String> {
        let number = self.service(key, key)?.spec.ports.first().map(|port| port.port);
        self.find_number(key, number.ok_or_else(|| format!("Service {key} has no port"))?)
    }

    fn find_number(&mut self, key: &ObjectKey, number: i32) -> Result<Arc<Backend>, String> {
        let port = Port { name: String::new(), number: Some(number) };
        self.find(
            &key.namespace,
            &Target { service: Some(ServiceTarget { name: key.name.to_string(), port }) },
        )
    }

    /// The backend of a route, with the port as the Service lists it. An ExternalName does not lead on to another
    /// Service, which would need no grant.
    pub fn find_port(
        &mut self,
        key: &ObjectKey,
        number: i32,
    ) -> Result<(Arc<Backend>, views::Port), String> {
        let service = self.service(key, key)?;
        let is_wanted =
            |it: &&views::Port| it.port == number && protocol(&it.protocol) == Protocol::Tcp;
        let port = service.spec.ports.iter().find(is_wanted).cloned();
        let no_port = || format!("Service {key} has no TCP port {number}");
        if &*service.spec.type_ != "ExternalName" {
            let port = port.ok_or_else(no_port)?;
            return Ok((self.pods(key, &port.name), port));
        }
        let (host, port) =
            (service.spec.external_name.trim_end_matches('.'), port.unwrap_or_default());
        if let Some(next) = in_cluster(host)? {
            return Err(format!("Service {key} is another name of {next}; refer to that one"));
        }
        let number = port_number(port.target_port).or(port_number(number)).ok_or_else(no_port)?;
        Ok((self.external(host, number)?, port))
    }

    fn service(
        &self,
        key: &ObjectKey,
        name: impl std::fmt::Display,
    ) -> Result<Arc<views::Service>, String> {
        let service = self.sources.services.get(key);
        let service = service.ok_or_else(|| format!("Service {name} does not exist"))?;
        // Requests could go round in a circle, and would pass network policies as the node's.
        match crate::gateway::service::leads_to_gateway(self.sources, &service) {
            true => Err(format!("Service {name} is a Gateway's; name the Services of its routes")),
            false => Ok(service),
        }
    }

    fn pods(&mut self, service: &ObjectKey, port: &str) -> Arc<Backend> {
        let ports = self.found.0.entry(service.clone()).or_default();
        let new = || {
            let name = format!("Service {service}{}{port}", if port.is_empty() { "" } else { ":" });
            let label = Some(service.to_string().into());
            let namespace = Some(service.namespace.clone());
            Arc::new(Backend {
                name,
                label,
                namespace,
                ..Backend::new(None, self.destinations.clone())
            })
        };
        ports.entry(port.to_owned()).or_insert_with(new).clone()
    }

    fn external(&self, host: &str, port: u16) -> Result<Arc<Backend>, String> {
        let services = self.service_addresses.get_or_init(|| {
            let all = self.sources.services.list();
            let routes = all.iter().flat_map(|service| Plan::of(service, &[]).routes);
            Arc::new(routes.map(|(frontend, _)| frontend.address.ip()).collect_set())
        });
        let external = External::new(host, port, services.clone());
        if external.is_forbidden() {
            return Err(format!(
                "the host {host} is an address of the node, of its link or of a Service; \
                 name another server, or a Service as NAME.NAMESPACE.svc.cluster.local"
            ));
        }
        let name = format!("{host}:{port}");
        let label = Some(name.as_str().into());
        Ok(Arc::new(Backend {
            name,
            label,
            ..Backend::new(Some(external), self.destinations.clone())
        }))
    }
}

/// The Service that a name of the cluster's DNS stands for. The host's resolver does not know such names.
fn in_cluster(host: &str) -> Result<Option<ObjectKey>, String> {
    let start = host.strip_suffix(".svc.cluster.local").or(host.strip_suffix(".svc"));
    match start.and_then(|start| start.split_once('.')) {
        Some((name, namespace)) if !namespace.contains('.') => {
            Ok(Some(ObjectKey::new(namespace, name)))
        }
        None if !host.ends_with(".cluster.local") => Ok(None),
        Some(_) | None => Err(format!(
            "the name {host} is not that of a Service; use NAME.NAMESPACE.svc.cluster.local"
        )),
    }
}

#[cfg(test)]
mod tests {
    use proxy_http::path::Path;

    use super::*;
    use crate::edge::destination::is_routable;
    use crate::ingress::routes::Routes;
    use crate::ingress::routes_test::{ingress, spec};
    use crate::objects::of;

    fn set_endpoint(sources: &Sources, service: &str, address: &str) {
        let labels = json!({"kubernetes.io/service-name": service});
        sources.set_slice(of(json!({
            "metadata": {"namespace": "n", "name": service, "labels": labels},
            "endpoints": [{"addresses": [address]}],
            "ports": [{"port": 8080}],
        })));
    }

    #[tokio::test]
    async fn a_change_of_endpoints_updates_one_backend_beside_any_number_of_ingresses() {
        for count in [100, 1000] {
            let sources = Sources::of((0..count / 2).map(|number| {
                let spec = json!({"ports": [{"port": 80}], "clusterIPs": ["10.96.0.7"]});
                let metadata = json!({"namespace": "n", "name": format!("s{number}")});
                of(json!({"metadata": metadata, "spec": spec, "status": {}}))
            }));
            set_endpoint(&sources, "s0", "10.0.0.1");
            let (mut finder, mut routes) = (Finder::new(&sources, is_routable), Routes::default());
            for number in 0..count {
                let mut spec = spec(&format!("h{number}/"));
                spec["rules"][0]["http"]["paths"][0]["backend"]["service"] =
                    json!({"name": format!("s{}", number / 2), "port": {"number": 80}});
                routes.add(&ingress("n", "", spec), |target| finder.find("n", target).unwrap());
            }
            let backends = finder.finish();
            let rule = routes.find("h1", &Path::parse("/").unwrap()).unwrap();
            let at = |address: &str| Ok(vec![SocketAddr::new(address.parse().unwrap(), 8080)]);
            assert_eq!(rule.backend.candidates(None).await, at("10.0.0.1"));
            for (address, expected) in [
                ("10.0.0.2", at("10.0.0.2")),
                ("10.96.0.7", Err(Unusable::Forbidden)),
                ("127.0.0.1", Err(Unusable::Forbidden)),
            ] {
                set_endpoint(&sources, "s0", address);
                set_endpoint(&sources, "unused", address);
                assert_eq!(backends.update(&sources, &sources.take_changed()), 1);
                assert_eq!(rule.backend.candidates(None).await, expected);
            }
        }
    }
}
