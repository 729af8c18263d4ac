//! The choice of an owner. It takes no I/O.

use std::collections::BTreeSet;
use std::sync::Arc;

use client::light::Pod;
use client::{Cache, ObjectKey};
use http_ports::{Conflict, Owner, Sharing, is_guard, is_wish};
use kube::api::DynamicObject;

use crate::edge::{Config, HTTP, HTTPS};
use crate::ingress::annotations::is_unenforced;
use crate::ingress::classes::{class, has_our_class, is_of_traefik};
use crate::ingress::{Ingress, IngressClass};
use crate::objects::{name, port_number};
use crate::views::Service;

/// Annotations of Traefik that most of its Ingresses have, and without which they work too.
const PLAIN: [&str; 2] = ["/router.entrypoints", "/router.tls"];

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
    /// Its IngressRoutes and IngressRouteTCPs.
    pub routes: Vec<Arc<DynamicObject>>,
    /// Its TLSStores and TLSOptions, each with its kind.
    pub tls: Vec<(&'static str, Arc<DynamicObject>)>,
    pub has_balancer_on_nodes: bool,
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
    let ours = facts.built_in_ingresses(!flags.is_empty());
    let need = match ours.first() {
        _ if !settings.is_empty() => settings.join(", "),
        Some(ingress) => format!("the Ingress {}", ObjectKey::of(*ingress)),
        None => return Owner::Traefik { conflict: None },
    };
    let conflict = |obstacle: &str| Conflict { need: need.clone(), obstacle: obstacle.to_owned() };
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
    /// Those of Traefik's Services that are at the nodes' ports 80 or 443.
    fn balancers(&self) -> impl Iterator<Item = &Arc<Service>> {
        self.services.iter().filter(|service| {
            self.has_balancer_on_nodes
                && &*service.spec.type_ == "LoadBalancer"
                && service.spec.load_balancer_class.is_none()
                && service.spec.ports.iter().any(|port| is_http(port.port))
        })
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
            None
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
        let left = self.ingresses.iter().map(Arc::as_ref);
        let left =
            left.filter(|one| is_of_traefik(one, &self.classes) && !ingresses.contains(&key(one)));
        let mut of_traefik: BTreeSet<String> = left.flat_map(hosts).map(str::to_owned).collect();
        for route in
            self.routes.iter().filter_map(|one| one.data["spec"]["routes"].as_array()).flatten()
        {
            of_traefik.extend(hosts_of_rule(route["match"].as_str().unwrap_or_default()));
        }
        let is_in_front = self.balancers().next().is_some();
        let contested = ours.iter().flat_map(|one| hosts(one));
        let contested = contested.filter(|host| is_in_front && of_traefik.contains(*host));
        let contested = contested.map(str::to_owned).collect();
        let defaults = self.tls.iter().filter(|(_, object)| name(&**object) == "default");
        let defaults =
            defaults.map(|(kind, object)| format!("{kind} {}", ObjectKey::of(&**object))).collect();
        Sharing {
            is_in_front,
            ingresses,
            hosts: of_traefik,
            contested,
            defaults,
            ..Sharing::default()
        }
    }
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

/// The names in the matchers `Host` and `HostSNI` of a rule of Traefik.
fn hosts_of_rule(rule: &str) -> Vec<String> {
    let arguments = ["Host(", "HostSNI("].into_iter().flat_map(|start| rule.split(start).skip(1));
    let names = arguments.flat_map(|rest| rest.split(')').next().unwrap_or_default().split(','));
    let names = names.map(|name| name.trim().trim_matches(['`', '"']).to_ascii_lowercase());
    names.filter(|name| !name.is_empty() && name != "*").collect()
}
