//! The losses between the built-in proxy and another program at the ports 80 and 443.

use http_ports::{AWAITS, Owner, REPLACES, Sharing, is_guard, is_wish};
use serde_json::Value;

use super::ingresses::class;
use crate::fields::{elements, name, namespace, text};
use crate::finding::Finding;
use crate::rules::Context;
use crate::spec::pairs;
use crate::{Kind, Rank, Reference, State};

/// Hosts or Ingresses in one message.
const MAX_NAMES: usize = 3;
const UNENFORCED: &str = "UnenforcedRestriction";

pub fn owner_of_ports(state: &State) -> Owner {
    Owner::from_classes(state.all(Kind::IngressClass))
}

pub fn check(context: &Context, findings: &mut Vec<Finding>) {
    let mut classes = context.state.all(Kind::IngressClass);
    let Some(own) = classes.find(|class| class["metadata"]["labels"][REPLACES].is_string()) else {
        findings.extend(without_class(context));
        return findings.extend(
            context
                .settled(Kind::Pod)
                .into_iter()
                .filter_map(|pod| host_port_conflict(context, pod)),
        );
    };
    let (owner, subject) = (owner_of_ports(context.state), Reference::to(Kind::IngressClass, own));
    if let Some(problem) = owner.problem() {
        findings.push(context.finding(Rank::Configuration, &subject, "PortsInConflict", &problem));
    }
    if let Owner::Shared(sharing) = &owner {
        if let Some(message) = contested(context, sharing) {
            findings.push(context.finding(
                Rank::Configuration,
                &subject,
                "HostInConflict",
                &message,
            ));
        }
        if let Some(message) = unapplied_defaults(sharing) {
            findings.push(context.finding(Rank::Warning, &subject, "DefaultsNotApplied", &message));
        }
    }
    for ingress in context.settled(Kind::Ingress) {
        if class(ingress).is_none_or(|class| class == name(own))
            && let Some((reason, message)) = loss(ingress, &owner)
        {
            let subject = Reference::to(Kind::Ingress, ingress);
            let rank = if reason == UNENFORCED { Rank::Configuration } else { Rank::Warning };
            findings.push(context.finding(rank, &subject, reason, &message));
        }
    }
}

/// Without its class, nothing records that Traefik has the ports.
fn without_class(context: &Context) -> Option<Finding> {
    let mut services = context.state.within(Kind::Service, "kube-system");
    let traefik = services.find(|service| service["metadata"]["labels"][REPLACES].is_string())?;
    let mut classes = context.state.all(Kind::IngressClass);
    let is_awaited = classes.any(|class| class["metadata"]["labels"][AWAITS].is_string());
    let message = "Traefik has no IngressClass, so the built-in proxy cannot serve beside it; \
        set ingressClass.enabled in its values";
    let subject = Reference::to(Kind::Service, traefik);
    (!is_awaited && context.state.is_read(Kind::IngressClass))
        .then(|| context.finding(Rank::Warning, &subject, "PortsInConflict", message))
}

/// The guard, certificate or annotation that an Ingress of Traefik's class goes without.
fn loss(ingress: &Value, owner: &Owner) -> Option<(&'static str, String)> {
    let annotations = || pairs(&ingress["metadata"]["annotations"]);
    let find = |test: fn(&str, &str) -> bool| annotations().find(|(key, value)| test(key, value));
    let is_taken = owner.takes(namespace(ingress), name(ingress));
    let advice = "set spec.ingressClassName to nginx, or remove the annotation";
    if let Some((key, _)) = find(is_guard) {
        // A handshake without a server name reaches Traefik even behind the built-in proxy.
        let place = if is_taken { " to clients that go round the built-in proxy" } else { "" };
        return Some((
            UNENFORCED,
            format!("Traefik serves it without its guard{place}; it ignores {key}; {advice}"),
        ));
    }
    // Otherwise the Ingress publishes Traefik's own addresses.
    if is_taken && !matches!(owner, Owner::Shared(Sharing { is_in_front: false, .. })) {
        return None;
    }
    let has_acme = matches!(owner, Owner::Shared(sharing) if sharing.flags.iter().any(|flag| flag == "--acme"));
    let has_certificate = !super::ingresses::certificates(ingress).is_empty()
        || annotations().any(|(key, _)| key.ends_with("router.tls.certresolver"));
    if has_acme && !has_certificate {
        let message =
            "it has no certificate from --acme, since Traefik serves it; name a Secret in spec.tls";
        return Some(("NoCertificate", message.to_owned()));
    }
    find(is_wish).map(|(key, _)| {
        (
            "IgnoredAnnotation",
            format!("Traefik serves it without an annotation; it ignores {key}; {advice}"),
        )
    })
}

fn contested(context: &Context, sharing: &Sharing) -> Option<String> {
    let routes = context.state.all(Kind::HttpRoute).filter(|route| {
        let mut parents = elements(&route["status"]["parents"]).iter();
        sharing.is_in_front
            && parents.any(|parent| text(parent, "/controllerName").starts_with("coracle."))
    });
    let of_routes =
        routes.flat_map(|route| elements(&route["spec"]["hostnames"])).filter_map(Value::as_str);
    let of_routes = of_routes.filter(|host| sharing.hosts.contains(*host));
    let hosts: Vec<&str> =
        sharing.contested.iter().map(String::as_str).chain(of_routes).take(MAX_NAMES).collect();
    (!hosts.is_empty()).then(|| {
        format!(
            "some routes and middlewares of Traefik have no effect; the built-in proxy serves {} too, and comes first; use one of the two for a host",
            hosts.join(", ")
        )
    })
}

/// The settings that Traefik has for all its routes, and that its Ingresses lack while the built-in proxy serves them.
fn unapplied_defaults(sharing: &Sharing) -> Option<String> {
    let defaults = Vec::from_iter(sharing.defaults.iter().map(String::as_str).take(MAX_NAMES));
    let default = (!defaults.is_empty()).then(|| defaults.join(" and "))?;
    let ingresses: Vec<&str> =
        sharing.ingresses.iter().map(String::as_str).take(MAX_NAMES).collect();
    (!ingresses.is_empty()).then(|| {
        format!(
            "some Ingresses lack Traefik's defaults; its {default} has no effect on Ingresses such as {}, which the built-in proxy serves for {}",
            ingresses.join(", "),
            sharing.need
        )
    })
}

/// A pod of another controller whose host port takes the requests of the built-in proxy on its node.
fn host_port_conflict(context: &Context, pod: &Value) -> Option<Finding> {
    if pod["status"]["phase"] != "Running" || pod["spec"]["hostNetwork"] == true {
        return None;
    }
    let ports = elements(&pod["spec"]["containers"])
        .iter()
        .flat_map(|container| elements(&container["ports"]));
    let mut ports =
        ports.filter(|port| port["protocol"] == "TCP" && text(port, "/hostIP").is_empty());
    let port = &ports.find(|port| port["hostPort"] == 80 || port["hostPort"] == 443)?["hostPort"];
    let neighbours = context.state.within(Kind::Pod, "kube-system");
    let proxy: Value = neighbours
        .filter(|other| other["spec"]["nodeName"] == pod["spec"]["nodeName"])
        .find_map(|other| {
            serde_json::from_str(other["metadata"]["annotations"]["coracle.io/proxy"].as_str()?)
                .ok()
        })?;
    let is_bound = elements(&proxy["ports"]).iter().any(|own| own["bound"] == *port);
    (is_bound && proxy["is_standby"] != true).then(|| {
        let message = format!(
            "its hostPort {port} takes the requests of the built-in proxy on this node; choose another port, or restart without --ingress and --gateway (in k3s's file, `disable: traefik`)"
        );
        context.finding(Rank::Warning, &Reference::to(Kind::Pod, pod), "PortsInConflict", &message)
    })
}
