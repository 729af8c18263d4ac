//! The way on to Traefik, for the hosts that the built-in proxy does not serve while it stands in front.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use axum::response::Response;
use client::ObjectKey;
use http::StatusCode;
use http_ports::{Owner, Sharing};
use proxy_http::host::wildcard;
use proxy_http::refusal::Refusal;
use proxy_http::transport::Scheme;

use super::backend::Backend;
use super::build::Pass;
use super::config::HTTP;
use super::forward::{Call, Forwarder, Order};
use super::table::Table;
use super::visit::{Door, Visit};
use crate::gateway::hosts::covering;
use crate::ingress::classes::is_packaged;
use crate::load_balancer::kept::kept_sockets;
use crate::objects::namespace;

/// Traefik has the certificates of its hosts, and may ask for those of clients. So it makes its own handshakes.
const DECRYPTED: Refusal =
    (StatusCode::MISDIRECTED_REQUEST, "Traefik serves this host, on a connection of its own\n");

#[derive(Default)]
pub struct Passage {
    backends: HashMap<Door, Arc<Backend>>,
    /// Those that Traefik's routes name.
    hosts: BTreeSet<String>,
    /// Those of ours whose plain HTTP Traefik answers.
    secure_hosts: BTreeSet<String>,
}

impl Passage {
    /// Leads on only from the ports that Traefik's Service has left to this proxy, so it exposes Traefik nowhere else.
    pub fn build(pass: &mut Pass<'_>) -> Self {
        let Owner::Shared(Sharing { is_in_front: true, hosts, secure_hosts, .. }) =
            &pass.objects.owner
        else {
            return Self::default();
        };
        let (hosts, secure_hosts) = (hosts.clone(), secure_hosts.clone());
        let mut passage = Self { backends: HashMap::new(), hosts, secure_hosts };
        for service in pass.objects.sources.services.list() {
            if namespace(&*service) != client::built_in::NAMESPACE || !is_packaged(&*service) {
                continue;
            }
            let kept = kept_sockets(&service);
            for port in &pass.config.ports {
                if kept.iter().any(|socket| socket.port() == port.bound)
                    && let Ok((backend, _)) =
                        pass.finder.find_port(&ObjectKey::of(&*service), port.bound.into())
                {
                    passage.backends.insert(Door::Node(port.usual), backend);
                }
            }
        }
        passage
    }
}

impl Table {
    /// Traefik, if it gets this host. A route that names the host comes first, and ours before Traefik's. Then come our
    /// wildcards, Traefik's, our rules for all hosts, and last whatever else Traefik has.
    pub fn traefik_for(&self, door: &Door, host: &str) -> Option<&Arc<Backend>> {
        let backend = self.passage.backends.get(door).filter(|_| door.is_for_ingresses())?;
        let Passage { hosts, secure_hosts, .. } = &self.passage;
        let has_wildcard =
            |all: &BTreeSet<String>| wildcard(host).is_some_and(|name| all.contains(&name));
        let routes = self.ingresses.as_ref().map(|all| &all.routes);
        let listener = self.ports.get(door).and_then(|port| port.listener(host));
        let has_host = routes.is_some_and(|routes| routes.has_host(host))
            || listener.is_some_and(|listener| {
                listener.sites.contains_key(host) || listener.streams.contains_key(host)
            });
        let is_secure = secure_hosts.contains(host) || !has_host && has_wildcard(secure_hosts);
        let is_ours = if *door == Door::Node(HTTP) && is_secure {
            false
        } else if hosts.contains(host) {
            has_host
        } else {
            let is_free = !has_wildcard(hosts);
            routes.is_some_and(|routes| routes.names(host) || is_free && routes.has_rule_for_all())
                || listener.is_some_and(|listener| {
                    // The empty key is that of a route for all hosts of its listener.
                    let counts =
                        |key: &&str| is_free || !key.is_empty() || !listener.host.is_empty();
                    let mut keys = covering(host).filter(counts);
                    keys.any(|key| {
                        listener.sites.contains_key(key) || listener.streams.contains_key(key)
                    })
                })
        };
        (!is_ours).then_some(backend)
    }
}

/// Forwards a request of plain HTTP.
pub async fn serve(
    forwarder: &Forwarder,
    traefik: &Backend,
    visit: &Visit,
    call: &mut Call,
) -> Result<Response, Refusal> {
    if visit.client.server_name.is_some() {
        return Err(DECRYPTED);
    }
    call.prepare();
    let target = call.head.uri.path_and_query().map(ToString::to_string);
    call.set_target(target.unwrap_or_else(|| call.asked.target()))?;
    let way = traefik.way(Scheme::Http);
    let mut order = Order::granted(traefik, &way);
    // Traefik has its own limits.
    (order.timeouts.send, order.timeouts.read) = (base::time::FOREVER, base::time::FOREVER);
    forwarder.forward(call, order).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::build_test::{WEB, World};
    use crate::gateway::ports::Port;

    /// It stands for Traefik.
    fn any_backend(port: &Port) -> Arc<Backend> {
        let request = http::Request::get("http://own.test/").body(()).unwrap();
        let asked = proxy_http::asked::Asked::of(&request, "http").unwrap();
        let found = port.listener("own.test").unwrap().find(&asked, &request.into_parts().0);
        found.unwrap().unwrap().rule.targets[0].reach.as_ref().unwrap().backend.clone()
    }

    #[test]
    fn wildcards_of_traefik_come_before_our_routes_for_all_hosts() {
        let rules = "rules: [{backendRefs: [{name: a, port: 80}]}]";
        let world = World::of(&[
            WEB,
            &format!("HTTPRoute ns/all {{{rules}}}"),
            &format!("HTTPRoute ns/own {{hostnames: [own.wide.test, own.secure.test], {rules}}}"),
        ]);
        let (mut table, door) = (world.build().table, Door::Node(HTTP));
        table.passage = Passage {
            backends: HashMap::from([(door.clone(), any_backend(&table.ports[&door]))]),
            hosts: BTreeSet::from(["*.wide.test".to_owned()]),
            secure_hosts: BTreeSet::from(["*.secure.test".to_owned()]),
        };
        for (host, is_for_traefik) in [
            ("a.test", false),
            ("a.wide.test", true),
            ("own.wide.test", false),
            ("a.secure.test", true),
            ("own.secure.test", false),
        ] {
            assert_eq!(table.traefik_for(&door, host).is_some(), is_for_traefik, "{host}");
        }
    }
}
