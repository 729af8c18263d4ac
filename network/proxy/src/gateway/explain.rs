//! The way of a request through Gateways, and the faults along it, in words.

use std::sync::Arc;

use client::ObjectKey;
use proxy_http::asked::Asked;
use proxy_http::host::wildcard;

use super::GROUP;
use super::caches::{Kind, Objects};
use super::conditions::Condition;
use super::filters::Filter;
use super::front::{Front, own_door};
use super::hosts::{self, covers};
use super::ports::{Hit, Listener, Mode};
use super::rules::Rule;
use super::serve::{client_ports, location};
use super::views::{self, Gateway, Ref, Route};
use crate::edge::explain::{Inquiry, Way};
use crate::edge::visit::Door;
use crate::edge::{Config, inputs, keys};
use crate::load_balancer::SUBSTITUTE_OFFSETS;
use crate::objects::{addresses, namespace};

/// The port that a listener would name for the request.
fn listed_port(inquiry: &Inquiry<'_>, door: Option<&Door>) -> u16 {
    match door {
        Some(Door::Node(port) | Door::Own(.., port)) => *port,
        None => inquiry.port,
    }
}

/// If the URL has the address of a Gateway's Service.
pub fn door_at_address(
    Inquiry { address, port, built, objects, .. }: &Inquiry<'_>,
) -> Option<Door> {
    let is_at_address = |front: &&Front| {
        objects.sources.services.get(&front.service_key()).is_some_and(|service| {
            let mut all =
                addresses(&service.spec.cluster_ips).into_iter().chain(service.status.published());
            all.any(|own| Some(own) == *address)
        })
    };
    let gateway = &built.report.fronts.iter().find(is_at_address)?.gateway;
    let mut ports = vec![*port];
    // Without root, the machine reaches a load balancer at substitutes of its ports.
    if address.is_some_and(|it| it.is_loopback()) {
        ports.extend(SUBSTITUTE_OFFSETS.iter().filter_map(|offset| port.checked_sub(*offset)));
    }
    let served =
        ports.into_iter().find(|it| built.table.ports.contains_key(&own_door(gateway, *it)));
    Some(own_door(gateway, served.unwrap_or(*port)))
}

/// A name that leads to no port of the node may lead to a load balancer.
pub fn door_behind_name(
    Inquiry { asked, address, port, built, objects, .. }: &Inquiry<'_>,
) -> Option<Door> {
    let is_balanced = |front: &&Front| {
        objects
            .sources
            .services
            .get(&front.service_key())
            .is_some_and(|it| !it.status.published().is_empty())
    };
    let mut doors =
        built.report.fronts.iter().filter(is_balanced).map(|front| own_door(&front.gateway, *port));
    let has_host = |door: &Door| {
        built.table.ports.get(door).is_some_and(|it| it.listener(&asked.host.name).is_some())
    };
    doors.find(has_host).filter(|_| address.is_none())
}

/// The ways that work at the Gateways' own addresses, but for that of the Gateway behind `taken`.
pub fn other_ways(inquiry: &Inquiry<'_>, taken: Option<&Door>) -> Vec<Way> {
    let (built, port) = (inquiry.built, listed_port(inquiry, taken));
    let listener_at = |door: &Door| built.table.ports.get(door)?.listener(&inquiry.asked.host.name);
    let holder = taken.and_then(listener_at).map(|listener| &listener.gateway);
    let way_through = |front: &Front| {
        let door = own_door(&front.gateway, port);
        Some(way(inquiry, &door, listener_at(&door).filter(|it| Some(&it.gateway) != holder)?))
    };
    built.report.fronts.iter().filter_map(way_through).filter(|way| way.works).collect()
}

pub fn way(inquiry: &Inquiry<'_>, door: &Door, listener: &Arc<Listener>) -> Way {
    let (Inquiry { asked, head, config, built, .. }, Listener { gateway, name, port, .. }) =
        (inquiry, &**listener);
    let front = built.report.fronts.iter().find(|it| ObjectKey::of(&*it.gateway) == *gateway);
    let all = Vec::from_iter(
        front.into_iter().flat_map(|it| &it.gateway.status.addresses).map(|it| &*it.value),
    );
    let place = match door {
        Door::Own(..) if !all.is_empty() => format!(" at {}", all.join(", ")),
        Door::Own(..) | Door::Node(_) => String::new(),
    };
    let mut steps = vec![format!("Gateway {gateway}{place}, listener {name} on port {port}")];
    if let Some(class) = front.map(|it| &it.gateway.spec.gateway_class_name)
        && inquiry.objects.gateways.as_ref().is_some_and(|all| all.stands_in_for(class))
    {
        steps.push(format!("its class {class} is served because of --gateway-class"));
    }
    match &listener.mode {
        Mode::Broken => {
            return Way::failed(
                steps,
                "the listener has no usable certificate, and closes the connection",
            );
        }
        Mode::Terminate(_) | Mode::Passthrough => {
            return match listener.stream(&asked.host.name) {
                Some(rule) => through(rule, steps, |_| None),
                None => Way::failed(steps, "no route has this host, so the connection is closed"),
            };
        }
        Mode::Https(_, Some(clients)) if clients.is_required => {
            steps.push("only for clients with a certificate of its authorities".to_owned());
        }
        Mode::Http | Mode::Https(..) => {}
    }
    let matched = match listener.find(asked, head) {
        Ok(Some(matched)) => matched,
        Ok(None) if hosts::entries(&listener.sites, &asked.host.name).next().is_some() => {
            return Way::failed(
                steps,
                "404: its routes for this host do not match the path, method, headers or query",
            );
        }
        Ok(None) => return Way::failed(steps, "404: it has no route for this host"),
        Err(refusal) => return Way::refused(steps, refusal),
    };
    let hit =
        Hit { listener: listener.clone(), matched: matched.clone(), client_certificate: None };
    through(&matched.rule, steps, |filter| match filter {
        Filter::Redirect(to) => Some(format!(
            "{} to {}",
            to.code.as_u16(),
            location(to, &hit, asked, &client_ports(door, &config.ports, Some(inquiry.port)), None)
        )),
        Filter::Rewrite { path: Some(new), .. } => Some(format!(
            "rewritten to {}",
            new.apply(&asked.path.normal, matched.prefix_segments())
        )),
        Filter::Mirror(to, _) => Some(format!("a copy goes to {}", to.backend.name)),
        _ => None,
    })
}

fn through(
    rule: &Rule,
    mut steps: Vec<String>,
    describe: impl Fn(&Filter) -> Option<String>,
) -> Way {
    steps.push(format!("{} {}, rules[{}]", rule.route.0.name(), rule.route.1, rule.index));
    if let Some(cause) = &rule.closure {
        steps.push(format!("500: {cause}"));
        return Way { steps, works: false };
    }
    steps.extend(rule.filters.iter().filter_map(&describe));
    if rule.filters.iter().any(|filter| matches!(filter, Filter::Redirect(_))) {
        return Way { steps, works: true };
    }
    let (total, mut works) =
        (rule.targets.iter().map(|it| f64::from(it.weight)).sum::<f64>(), !rule.targets.is_empty());
    steps.extend((!works).then(|| "500: the rule has no backend with a weight".to_owned()));
    for target in &rule.targets {
        let (line, is_up) = match &target.reach {
            Ok(reach) => reach.backend.describe(),
            Err(cause) => (format!("500: {cause}"), false),
        };
        let share = 100.0 * f64::from(target.weight) / total;
        steps.push(if rule.targets.len() == 1 { line } else { format!("{share:.0}%: {line}") });
        steps.extend(target.filters.iter().filter_map(&describe).map(|line| format!("  {line}")));
        works &= is_up || target.filters.iter().any(|filter| matches!(filter, Filter::Redirect(_)));
    }
    Way { steps, works }
}

fn has_host(name: &str, asked: &Asked) -> bool {
    covers(hosts::key(name), &asked.host.name)
}

/// The reason why no Gateway is served at all, if that may concern the request.
pub fn obstacle(config: &Config, objects: &inputs::Objects, asked: &Asked) -> Option<String> {
    let Some(all) = &objects.gateways else {
        return Some("the objects of Gateway API cannot be listed".to_owned());
    };
    if config.has_gateways {
        let is_defined = all.resources.contains_key(&Kind::Gateway);
        return (!is_defined).then(|| {
            "the definitions of Gateway API are missing; see `coracle status`".to_owned()
        });
    }
    let mut ours =
        all.gateways.iter().filter(|it| all.class_of(it).is_none_or(super::classes::is_ours));
    let gateway =
        ours.find(|it| it.spec.listeners.iter().any(|one| has_host(&one.hostname, asked)))?;
    Some(format!("Gateway {}: the node runs without --gateway", ObjectKey::of(&**gateway)))
}

/// Gateways that this controller does not serve are named only if the request fails.
pub fn faults(inquiry: &Inquiry<'_>, door: Option<&Door>, works: bool) -> Vec<String> {
    let Some(objects) = &inquiry.objects.gateways else { return Vec::new() };
    let port = i32::from(listed_port(inquiry, door));
    let is_meant = |it: &views::Listener| it.port == port && has_host(&it.hostname, inquiry.asked);
    let mut faults = Vec::new();
    for gateway in objects.gateways.iter().filter(|it| it.spec.listeners.iter().any(is_meant)) {
        let own =
            match inquiry.built.report.fronts.iter().find(|it| Arc::ptr_eq(&it.gateway, gateway)) {
                Some(front) => faults_of_front(inquiry, front, is_meant),
                None if works => continue,
                None => vec![objects.why_unserved(gateway)],
            };
        faults.extend(
            own.into_iter().map(|fault| format!("Gateway {}: {fault}", ObjectKey::of(&**gateway))),
        );
    }
    for set in objects.sets.iter().filter(|it| it.spec.listeners.iter().any(is_meant)) {
        let failed = first_failure(
            set.status.listeners.iter().flat_map(|it| &it.conditions).chain(&set.status.conditions),
        );
        faults.extend(
            failed.map(|message| format!("ListenerSet {}: {message}", ObjectKey::of(&**set))),
        );
    }
    faults.extend(faults_of_routes(inquiry, objects));
    faults
}

fn first_failure<'a>(all: impl IntoIterator<Item = &'a Condition>) -> Option<&'a str> {
    all.into_iter().find(|it| !it.is_true() && !it.message.is_empty()).map(|it| &*it.message)
}

fn faults_of_front(
    inquiry: &Inquiry<'_>,
    front: &Front,
    is_meant: impl Fn(&views::Listener) -> bool,
) -> Vec<String> {
    let mut faults = Vec::new();
    for (spec, status) in
        front.gateway.spec.listeners.iter().zip(&front.listeners).filter(|(it, _)| is_meant(it))
    {
        let failure = first_failure(&status.conditions);
        let failure = failure.or_else(|| {
            lacks_name(inquiry, &front.gateway, spec).then_some("no certificate has this host")
        });
        faults.extend(failure.map(|message| format!("listener {}: {message}", spec.name)));
    }
    faults
}

/// True if a listener has certificates, and clients would reject all of them for the host.
fn lacks_name(
    Inquiry { asked, objects, .. }: &Inquiry<'_>,
    gateway: &Gateway,
    listener: &views::Listener,
) -> bool {
    let secrets = listener
        .tls
        .certificate_refs
        .iter()
        .map(|it| objects.secrets.get(&it.key(namespace(gateway))));
    let all = Vec::from_iter(secrets.flatten().filter_map(|secret| keys::of_secret(&secret).ok()));
    let (host, wider) = (&asked.host.name, wildcard(&asked.host.name));
    !all.is_empty()
        && !all
            .iter()
            .flat_map(keys::names)
            .any(|name| name == *host || Some(&name) == wider.as_ref())
}

fn faults_of_routes(Inquiry { asked, built, .. }: &Inquiry<'_>, objects: &Objects) -> Vec<String> {
    let is_for_host = |it: &Route| {
        it.spec.hostnames.is_empty() || it.spec.hostnames.iter().any(|name| has_host(name, asked))
    };
    let named = |kind: &Kind, route: &Route| format!("{} {}", kind.name(), ObjectKey::of(route));
    let mut faults = Vec::new();
    for (kind, route, parents) in
        built.report.flawed.iter().filter(|(_, route, _)| is_for_host(route))
    {
        for parent in parents {
            let failed = parent.conditions.iter().filter(|it| it.is_fault_of_route());
            let at = &parent.parent_ref.name;
            faults.extend(failed.map(|it| {
                format!("{} at {at}: {}: {}", named(kind, route), it.reason, it.message)
            }));
        }
    }
    for (kind, route) in objects.routes.iter().filter(|(_, route)| is_for_host(route)) {
        let is_missing = |it: &&Ref| {
            let exists =
                |gateway: &Arc<Gateway>| ObjectKey::of(&**gateway) == it.key(namespace(&**route));
            it.kind_in(GROUP, "Gateway") == Some("Gateway") && !objects.gateways.iter().any(exists)
        };
        let missing =
            route.spec.parent_refs.iter().filter(is_missing).map(|it| it.key(namespace(&**route)));
        faults.extend(
            missing.map(|key| format!("{}: its Gateway {key} does not exist", named(kind, route))),
        );
    }
    faults
}
