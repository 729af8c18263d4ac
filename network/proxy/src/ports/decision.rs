//! The choice of an owner. It takes no I/O.

use std::collections::BTreeSet;
use std::sync::Arc;

use client::light::Pod;
use client::{Cache, ObjectKey};
use http_ports::{Conflict, Owner, Sharing, is_guard, is_wish};
use kube::api::DynamicObject;
use serde_json::Value;

use super::traefik::{guards_unnamed_hosts, hosts_of};
use crate::edge::{Config, HTTP, HTTPS};
use crate::ingress::annotations::is_unenforced;
use crate::ingress::classes::{class, has_our_class, is_of_traefik};
use crate::ingress::{Ingress, IngressClass};
use crate::objects::{name, port_number};
use crate::views::Service;

/// Annotations of Traefik that most of its Ingresses have, and without which they work too.
const PLAIN: [&str; 2] = ["/router.entrypoints", "/router.tls"];
/// Parts of the names of Traefik's options that may keep clients from all routes of an entry point.
const GUARDS: [&str; 2] = [".http.middlewares", ".http.tls.options"];
const REDIRECTION: &str = "--entrypoints.web.http.redirections.";

#[derive(Default)]
pub struct Facts {
    /// Of all servers.
    pub proxies: Vec<Config>,
    /// The oldest first.
    pub ingresses: Vec<Arc<Ingress>>,
    pub classes: Cache<IngressClass>,
    /// Traefik's Services and pods.
    pub services: Vec<Arc<Service>>,
    pub pods: Vec<Arc<Pod>>,
    /// The names of the options in its Deployment or DaemonSet, in lower case.
    pub options: BTreeSet<String>,
    /// Its IngressRoutes and IngressRouteTCPs.
    pub routes: Vec<Arc<DynamicObject>>,
    /// Its TLSStores and TLSOptions, each with its kind.
    pub tls: Vec<(&'static str, Arc<DynamicObject>)>,
    /// True if the built-in proxy has the ports to itself at present.
    pub is_built_in_alone: bool,
}

/// Never [`Owner::BuiltIn`]: this is the owner once Traefik is ready.
pub fn decide(facts: &Facts) -> Owner {
    let flags: BTreeSet<&str> =
        facts.proxies.iter().flat_map(|proxy| &proxy.own_flags).map(String::as_str).collect();
    let flags: Vec<String> = flags.into_iter().map(str::to_owned).collect();
    let has_gateways = facts.proxies.iter().any(|proxy| proxy.has_gateways);
    let mut settings = flags.clone();
    settings.extend(has_gateways.then(|| "--gateway".to_owned()));
    let guards_all_routes = facts.guards_all_routes();
    let ours = facts.built_in_ingresses(!flags.is_empty() && !guards_all_routes);
    let need = match ours.first() {
        _ if !settings.is_empty() => settings.join(", "),
        Some(ingress) => format!("the Ingress {}", ObjectKey::of(*ingress)),
        None => return Owner::Traefik { conflict: None },
    };
    let conflict = |obstacle: &str| Conflict {
        need: need.clone(),
        obstacle: obstacle.to_owned(),
        guards_all_routes,
    };
    // The rules of a host port come before any listener.
    if facts.pods.iter().any(|pod| !pod.spec.host_network && has_host_port(pod)) {
        return Owner::Traefik { conflict: Some(conflict("hostPort")) };
    }
    match facts.obstacle() {
        // No object switches off a setting, and none takes the ports from those that are served.
        Some(obstacle) if !settings.is_empty() || facts.is_built_in_alone => {
            Owner::Held(conflict(obstacle))
        }
        Some(obstacle) => Owner::Traefik { conflict: Some(conflict(obstacle)) },
        None => Owner::Shared(Sharing { need, flags, ..facts.divide(&ours) }),
    }
}

impl Facts {
    /// Those of Traefik's Services that want the nodes' port 80 or 443, where a built-in proxy listens.
    fn balancers(&self) -> impl Iterator<Item = &Arc<Service>> {
        let is_bound = |port: i32| {
            let mut all = self.proxies.iter().flat_map(|proxy| &proxy.ports);
            is_http(port) && all.any(|own| i32::from(own.bound) == port)
        };
        // One server's balancer gives addresses to the whole cluster.
        let has_balancer = self.proxies.iter().any(|proxy| proxy.has_balancer_on_nodes);
        self.services.iter().filter(move |service| {
            has_balancer
                && &*service.spec.type_ == "LoadBalancer"
                && service.spec.load_balancer_class.is_none()
                && service.spec.ports.iter().any(|port| is_bound(port.port))
        })
    }

    fn option(&self, part: &str) -> Option<&String> {
        self.options.iter().find(|name| name.contains(part))
    }

    /// Then no flag takes an Ingress from Traefik: a missing certificate is the smaller loss.
    fn guards_all_routes(&self) -> bool {
        let asks_for_certificates = |(_, object): &(&str, Arc<DynamicObject>)| {
            name(&**object) == "default" && object.data["spec"]["clientAuth"].is_object()
        };
        GUARDS.iter().any(|guard| self.option(guard).is_some())
            || self.tls.iter().any(asks_for_certificates)
    }

    /// Behind the built-in proxy, Traefik sees a node's address for each client. Its allow lists would judge that one.
    fn obstacle(&self) -> Option<&'static str> {
        if self.pods.iter().any(|pod| has_host_port(pod)) {
            Some("hostNetwork")
        } else if self.balancers().any(|service| service.spec.is_external_traffic_local()) {
            Some("externalTrafficPolicy: Local")
        } else if self
            .balancers()
            .any(|service| !service.spec.load_balancer_source_ranges.is_empty())
        {
            Some("loadBalancerSourceRanges")
        } else {
            // The proxy would not believe the balancer that Traefik trusts.
            let trust =
                [(".forwardedheaders.", "forwardedHeaders"), (".proxyprotocol.", "proxyProtocol")];
            let set = trust.into_iter().find(|(part, _)| self.option(part).is_some());
            set.map(|(_, value)| value).filter(|_| self.balancers().next().is_some())
        }
    }

    /// With `has_flags`, these include all that do not need Traefik, since the flags apply to them.
    fn built_in_ingresses(&self, has_flags: bool) -> Vec<&Ingress> {
        if !self.proxies.iter().any(|proxy| proxy.has_ingresses) {
            return Vec::new();
        }
        let is_in_front = self.balancers().next().is_some();
        let is_claimed = |ingress: &Ingress| {
            if !is_of_traefik(ingress, &self.classes) {
                return has_our_class(ingress, &self.classes);
            }
            let is_for_nginx = class(ingress).is_none() && has_annotation(ingress, is_wish);
            let is_guarded = is_in_front && has_annotation(ingress, is_guard);
            !has_annotation(ingress, needs_traefik) && (has_flags || is_for_nginx || is_guarded)
        };
        let all = || self.ingresses.iter().map(Arc::as_ref);
        let claimed: BTreeSet<&str> = all().filter(|one| is_claimed(one)).flat_map(hosts).collect();
        // A host has one server. Otherwise the rule for `/` would answer for a path that the other one guards.
        let shares_host = |ingress: &Ingress| {
            is_in_front
                && is_of_traefik(ingress, &self.classes)
                && hosts(ingress).any(|host| claimed.contains(host))
        };
        all().filter(|one| is_claimed(one) || shares_host(one)).collect()
    }

    fn divide(&self, ours: &[&Ingress]) -> Sharing {
        let key = |ingress: &Ingress| ObjectKey::of(ingress).to_string();
        let taken = ours.iter().filter(|one| is_of_traefik(one, &self.classes));
        let ingresses: BTreeSet<String> = taken.map(|one| key(one)).collect();
        let is_left =
            |one: &&Ingress| is_of_traefik(one, &self.classes) && !ingresses.contains(&key(one));
        let left: Vec<&Ingress> = self.ingresses.iter().map(Arc::as_ref).filter(is_left).collect();
        let mut of_traefik: BTreeSet<String> =
            left.iter().flat_map(|one| hosts(one)).map(str::to_owned).collect();
        of_traefik.extend(self.routes.iter().flat_map(|one| routes(one)).flat_map(hosts_of));

        let is_in_front = self.balancers().next().is_some();
        let mut defaults = self.wide_guards(&left);
        let has_rule_for_all = |one: &&Ingress| {
            one.spec.default_backend.is_some()
                || one.spec.rules.iter().any(|rule| rule.host.is_empty())
        };
        let hides_guards = !defaults.is_empty() && ours.iter().any(has_rule_for_all);
        let both = ours.iter().flat_map(|one| hosts(one)).filter(|host| of_traefik.contains(*host));
        let contested = both.chain(hides_guards.then_some("all hosts")).filter(|_| is_in_front);
        let contested = contested.map(str::to_owned).collect();

        let tls = self.tls.iter().filter(|(_, object)| name(&**object) == "default");
        defaults.extend(tls.map(|(kind, object)| format!("{kind} {}", ObjectKey::of(&**object))));
        let options = [GUARDS[0], ".http.tls."].into_iter().filter_map(|part| self.option(part));
        defaults.extend(options.cloned());
        Sharing {
            is_in_front,
            ingresses,
            hosts: of_traefik,
            secure_hosts: self.secure_hosts(ours),
            contested,
            defaults,
            ..Sharing::default()
        }
    }

    /// Traefik's routes whose middlewares may apply to a host that they do not name. `left` are its Ingresses.
    fn wide_guards(&self, left: &[&Ingress]) -> BTreeSet<String> {
        let is_wide = |one: &Ingress| {
            one.spec.rules.iter().any(|rule| rule.host.is_empty() || rule.host.starts_with('*'))
        };
        let ingresses =
            left.iter().filter(|one| is_wide(one) && has_annotation(one, needs_traefik));
        let own = self.routes.iter().filter(|one| routes(one).any(guards_unnamed_hosts));
        ingresses
            .map(|one| format!("Ingress {}", ObjectKey::of(*one)))
            .chain(own.map(|one| format!("route {}", ObjectKey::of(&**one))))
            .collect()
    }

    /// The hosts of `ours` at which Traefik would serve nothing over plain HTTP.
    fn secure_hosts(&self, ours: &[&Ingress]) -> BTreeSet<String> {
        let redirects = self.option(REDIRECTION).is_some();
        let is_secure = |one: &&Ingress| {
            is_of_traefik(one, &self.classes) && (redirects || has_annotation(one, asks_for_https))
        };
        let (secure, plain): (Vec<&Ingress>, Vec<&Ingress>) =
            ours.iter().copied().partition(is_secure);
        let plain: BTreeSet<&str> = plain.into_iter().flat_map(hosts).collect();
        let secure = secure.into_iter().flat_map(hosts).filter(|host| !plain.contains(host));
        secure.map(str::to_owned).collect()
    }
}

fn routes(object: &DynamicObject) -> impl Iterator<Item = &Value> {
    object.data["spec"]["routes"].as_array().into_iter().flatten()
}

fn asks_for_https(key: &str, value: &str) -> bool {
    key.starts_with("traefik.")
        && (key.ends_with(PLAIN[0]) && value.trim() == "websecure"
            || key.ends_with(PLAIN[1]) && value == "true")
}

fn is_http(port: i32) -> bool {
    matches!(port_number(port), Some(HTTP | HTTPS))
}

fn has_host_port(pod: &Pod) -> bool {
    let mut ports = pod.spec.containers.iter().flat_map(|container| &container.ports);
    ports.any(|port| port.host_port.is_some_and(is_http))
}

fn has_annotation(ingress: &Ingress, test: fn(&str, &str) -> bool) -> bool {
    ingress.metadata.annotations.iter().flatten().any(|(key, value)| test(key, value))
}

fn needs_traefik(key: &str, value: &str) -> bool {
    key.starts_with("traefik.")
        && (is_unenforced(key, value) || !PLAIN.iter().any(|ending| key.ends_with(ending)))
}

fn hosts(ingress: &Ingress) -> impl Iterator<Item = &str> {
    ingress.spec.rules.iter().map(|rule| rule.host.as_str()).filter(|host| !host.is_empty())
}
