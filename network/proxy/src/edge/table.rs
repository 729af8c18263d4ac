//! All routes of the node, and the choice between an Ingress and a Gateway.
//!
//! On a port that both use, an Ingress that names the host comes first, so a new Gateway takes nothing from it.
//! Then come the Gateways, and last, unless a listener names the host, the Ingresses' rules for any host.

use std::collections::HashMap;
use std::sync::Arc;

use http::request::Parts;
use proxy_http::asked::Asked;
use proxy_http::refusal::{NO_INGRESS, NO_ROUTE, Refusal};
use rustls::ServerConfig;

use super::backend::Backend;
use super::config::{HTTP, HTTPS};
use super::passage::Passage;
use super::visit::{Door, Visit};
use crate::gateway::ports::{Family, Hit, Listener, Mode, Port};
use crate::https::challenges::Challenges;
use crate::ingress::certificates::ByName;
use crate::ingress::routes::{Routes, Rule};

#[derive(Default)]
pub struct Table {
    /// `None` if the node serves no Ingresses.
    pub ingresses: Option<Ingresses>,
    pub ports: HashMap<Door, Port>,
    pub challenges: Challenges,
    pub passage: Passage,
}

pub struct Ingresses {
    pub routes: Routes<Arc<Backend>>,
    pub certificates: Arc<ByName>,
    /// Presents the `certificates`.
    pub tls: Arc<ServerConfig>,
}

pub enum Found {
    /// The URL of an Ingress's `app-root`.
    Root(String),
    Ingress(Arc<Rule<Arc<Backend>>>),
    Gateway(Hit),
    Traefik(Arc<Backend>),
}

/// The side that answers a ClientHello.
pub enum Greeter<'a> {
    Ingresses(&'a Arc<ServerConfig>),
    /// The backend of an Ingress with `ssl-passthrough`.
    Passthrough(&'a Arc<Rule<Arc<Backend>>>),
    Gateway(&'a Arc<Listener>),
    Traefik(&'a Arc<Backend>),
}

impl Ingresses {
    fn tls_for(&self, name: &str) -> &Arc<ServerConfig> {
        self.routes.client_check(name).map_or(&self.tls, |check| check.tls(&self.tls))
    }

    /// True if they answer a ClientHello for this name, and not the listener.
    fn keep_from(&self, listener: &Listener, name: &str) -> bool {
        let (has_certificate, has_rule) = (self.certificates.names(name), self.routes.names(name));
        // After such a handshake the Ingresses still get their requests.
        let is_open_to_all = matches!(listener.mode, Mode::Https(_, None))
            && self.routes.client_check(name).is_none();
        if *listener.host != *name {
            return has_certificate || has_rule && !is_open_to_all;
        }
        // A wildcard alone does not outrank a listener for this very host.
        has_certificate && has_rule
            || !name.is_empty() && self.certificates.certificates.contains_key(name)
            || self.routes.has_host(name) && !is_open_to_all
    }
}

impl Table {
    fn ingresses_at(&self, door: &Door) -> Option<&Ingresses> {
        self.ingresses.as_ref().filter(|_| door.is_for_ingresses())
    }

    /// The protocol with which connections begin. `None` if nothing is served there.
    pub fn family(&self, door: &Door) -> Option<Family> {
        self.ports.get(door).map(|port| port.family).or(Family::usual_at(door))
    }

    pub fn greeter(&self, door: &Door, name: &str) -> Option<Greeter<'_>> {
        if let Some(traefik) = self.traefik_for(door, name) {
            return Some(Greeter::Traefik(traefik));
        }
        let ingresses = self.ingresses_at(door);
        let listener = self.ports.get(door).and_then(|port| port.listener(name));
        if let Some(all) = ingresses
            && let Some(rule) = all.routes.passthrough(name)
            && (all.routes.has_host(name) || listener.is_none_or(|it| *it.host != *name))
        {
            return Some(Greeter::Passthrough(rule));
        }
        let listener = listener.filter(|it| !ingresses.is_some_and(|all| all.keep_from(it, name)));
        listener
            .map(Greeter::Gateway)
            .or(ingresses.map(|all| Greeter::Ingresses(all.tls_for(name))))
    }

    pub fn find(&self, visit: &Visit, asked: &Asked, head: &Parts) -> Result<Found, Refusal> {
        if let Some(traefik) = self.traefik_for(&visit.door, &asked.host.name) {
            return Ok(Found::Traefik(traefik.clone()));
        }
        let found = self.choose(visit, asked, head)?;
        self.challenges.check(asked, &found)?;
        Ok(found)
    }

    fn choose(&self, visit: &Visit, asked: &Asked, head: &Parts) -> Result<Found, Refusal> {
        let routes = self.ingresses_at(&visit.door).map(|all| &all.routes);
        let is_claimed = || routes.is_some_and(|all| all.claims(&asked.host.name, &asked.path));
        let port = self.ports.get(&visit.door).filter(|_| !is_claimed());
        if let Some(port) = port
            && let Some(hit) = port.find(visit, asked, head)?
        {
            return Ok(Found::Gateway(hit));
        }
        let is_named =
            |port: &Port| port.listener(&asked.host.name).is_some_and(|it| !it.host.is_empty());
        let Some(routes) = routes.filter(|_| !port.is_some_and(is_named)) else {
            return Err(NO_ROUTE);
        };
        crate::ingress::serve::find(routes, asked)?.ok_or(port.map_or(NO_INGRESS, |_| NO_ROUTE))
    }
}

impl Family {
    pub fn usual_at(door: &Door) -> Option<Self> {
        match door {
            Door::Node(HTTP) => Some(Self::Http),
            Door::Node(HTTPS) => Some(Self::Tls),
            Door::Node(_) | Door::Own(..) => None,
        }
    }
}
