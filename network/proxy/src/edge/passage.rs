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
use crate::gateway::hosts::entries;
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
        let is_ours = if *door == Door::Node(HTTP) && secure_hosts.contains(host) {
            false
        } else if hosts.contains(host) {
            routes.is_some_and(|routes| routes.has_host(host))
                || listener
                    .is_some_and(|it| it.sites.contains_key(host) || it.streams.contains_key(host))
        } else {
            routes.is_some_and(|routes| {
                routes.names(host) || routes.has_rule_for_all() && !has_wildcard(hosts)
            }) || listener.is_some_and(|it| {
                entries(&it.sites, host).next().is_some() || it.stream(host).is_some()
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
