//! The way of a request through Gateways, and the faults along it, in words.

use std::sync::Arc;

use client::ObjectKey;

use super::GROUP;
use super::caches::Kind;
use super::conditions::Condition;
use super::filters::Filter;
use super::front::Front;
use super::hosts::{self, covers};
use super::ports::{Family, Hit, Listener, Mode};
use super::rules::Rule;
use super::serve::location;
use super::views::{Gateway, Ref, Route};
use crate::edge::explain::{Inquiry, Way};
use crate::edge::visit::Door;
use crate::objects::namespace;

/// The Gateway that has the request's host on the node's port.
fn holder<'a>(Inquiry { asked, port, built, .. }: &Inquiry<'a>) -> Option<&'a ObjectKey> {
    Some(&built.table.ports.get(&Door::Node(*port))?.listener(&asked.host.name)?.gateway)
}

/// One for each Gateway that has a rule for the request. That with the node's port comes first.
pub fn ways(inquiry: &Inquiry<'_>) -> Vec<Way> {
    let (Inquiry { asked, port, built, .. }, holder) = (inquiry, holder(inquiry));
    let family = if asked.scheme == "https" { Family::Tls } else { Family::Http };
    let way_through = |front: &Front| {
        let door = Door::Own(front.gateway.metadata.uid.as_deref()?.into(), *port);
        let own =
            built.table.ports.get(&door).filter(|it| [family, Family::Tcp].contains(&it.family))?;
        let listener = own.listener(&asked.host.name)?;
        let mut way = way(inquiry, &front.gateway, listener)?;
        let rival = holder.filter(|holder| **holder != listener.gateway);
        if let Some(rival) = rival {
            way.steps.insert(
                1,
                format!(
                    "only at that address: on the nodes, Gateway {rival} has this host and port"
                ),
            );
        }
        Some((rival.is_some(), way))
    };
    let mut all = Vec::from_iter(built.report.fronts.iter().filter_map(way_through));
    all.sort_by_key(|(has_rival, _)| *has_rival);
    all.into_iter().map(|(_, way)| way).collect()
}

fn way(
    Inquiry { asked, head, .. }: &Inquiry<'_>,
    gateway: &Gateway,
    listener: &Arc<Listener>,
) -> Option<Way> {
    let addresses = Vec::from_iter(gateway.status.addresses.iter().map(|it| &*it.value));
    let place = if addresses.is_empty() { "no address".to_owned() } else { addresses.join(", ") };
    let (Listener { name, port, .. }, programmed) = (&**listener, programmed(gateway));
    let mut steps =
        vec![format!("Gateway {} at {place}, listener {name} on port {port}", listener.gateway)];
    steps.extend(programmed.map(|it| it.message.to_string()).filter(|message| !message.is_empty()));
    let mut way = match &listener.mode {
        Mode::Broken => {
            steps.push(
                "the listener has no usable certificate, and closes the connection".to_owned(),
            );
            Way { steps, works: false }
        }
        Mode::Terminate(_) | Mode::Passthrough => {
            through(listener.stream(&asked.host.name)?, steps, |_| None)
        }
        Mode::Http | Mode::Https(..) => {
            if matches!(&listener.mode, Mode::Https(_, Some(clients)) if clients.is_required) {
                steps.push("only for clients with a certificate of its authorities".to_owned());
            }
            match listener.find(asked, head).transpose()? {
                Err(refusal) => Way::refused(steps, refusal),
                Ok(matched) => {
                    let hit = Hit {
                        listener: listener.clone(),
                        matched: matched.clone(),
                        client_certificate: None,
                    };
                    through(&matched.rule, steps, |filter| match filter {
                        Filter::Redirect(to) => Some(format!(
                            "{} to {}",
                            to.code.as_u16(),
                            location(to, &hit, asked, |it| it)
                        )),
                        Filter::Rewrite { path: Some(new), .. } => Some(format!(
                            "rewritten to {}",
                            new.apply(&asked.path.normal, matched.prefix_segments())
                        )),
                        Filter::Mirror(to, _) => {
                            Some(format!("a copy goes to {}", to.backend.name))
                        }
                        _ => None,
                    })
                }
            }
        }
    };
    way.works &= programmed.is_some_and(Condition::is_true);
    Some(way)
}

fn programmed(gateway: &Gateway) -> Option<&Condition> {
    gateway.status.conditions.iter().find(|it| &*it.type_ == "Programmed")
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

pub fn faults(Inquiry { asked, built, objects, port, .. }: &Inquiry<'_>) -> Vec<String> {
    let Some(objects) = &objects.gateways else {
        return vec!["the objects of Gateway API cannot be listed".to_owned()];
    };
    let has_host = |name: &str| covers(hosts::key(name), &asked.host.name);
    let is_for_host = |it: &Route| {
        it.spec.hostnames.is_empty() || it.spec.hostnames.iter().any(|name| has_host(name))
    };
    let mut faults = Vec::new();
    for gateway in objects
        .gateways
        .iter()
        .filter(|it| it.spec.listeners.iter().any(|one| has_host(&one.hostname)))
    {
        let mut tell =
            |fault: String| faults.push(format!("Gateway {}: {fault}", ObjectKey::of(&**gateway)));
        let class = &gateway.spec.gateway_class_name;
        let Some(front) = built.report.fronts.iter().find(|it| Arc::ptr_eq(&it.gateway, gateway))
        else {
            tell(match objects.class_of(gateway) {
                Some(_) => format!("its class {class} is another controller's"),
                None => format!(
                    "there is no GatewayClass {class}; start the cluster with --gateway, and use the class coracle"
                ),
            });
            continue;
        };
        if programmed(gateway)
            .is_none_or(|it| it.observed_generation != gateway.metadata.generation)
        {
            tell("no controller has seen it as it is; start the cluster with --gateway".to_owned());
        }
        front.obstacle.iter().for_each(|flaw| tell(flaw.message.clone()));
        if front.obstacle.is_none() && !front.placement.ports.contains(port) {
            tell(format!("it has no listener on port {port}"));
        }
        for (spec, status) in gateway
            .spec
            .listeners
            .iter()
            .zip(&front.listeners)
            .filter(|(it, _)| has_host(&it.hostname))
        {
            let failed =
                status.conditions.iter().find(|it| !it.is_true() && !it.message.is_empty());
            failed
                .into_iter()
                .for_each(|it| tell(format!("listener {}: {}", spec.name, it.message)));
        }
    }
    for set in
        objects.sets.iter().filter(|it| it.spec.listeners.iter().any(|one| has_host(&one.hostname)))
    {
        let all =
            set.status.listeners.iter().flat_map(|it| &it.conditions).chain(&set.status.conditions);
        let failed = all.into_iter().find(|it| !it.is_true() && !it.message.is_empty());
        faults.extend(
            failed.map(|it| format!("ListenerSet {}: {}", ObjectKey::of(&**set), it.message)),
        );
    }
    let named = |kind: &Kind, route: &Route| format!("{} {}", kind.name(), ObjectKey::of(route));
    for (kind, route, parents) in
        built.report.flawed.iter().filter(|(_, route, _)| is_for_host(route))
    {
        for parent in parents {
            let failed = parent
                .conditions
                .iter()
                .filter(|it| it.is_true() == (&*it.type_ == "PartiallyInvalid"));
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
