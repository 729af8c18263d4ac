//! The class, Secrets, annotations and paths of Ingresses.

use std::collections::HashMap;

use base::order::Order;
use http_ports::{AWAITS, Owner, REPLACES};
use serde_json::Value;

use crate::fields::{elements, full_name, name, namespace, text, uid};
use crate::finding::Finding;
use crate::rules::{Context, STUCK_AFTER};
use crate::spec::{has_address, pairs};
use crate::{Kind, Rank, Reference};

/// Begins the name of the Secret in kube-system in which the proxy keeps a host's certificate from ACME.
const ACME_RECORD: &str = "coracle-acme.";

pub fn check(context: &Context, findings: &mut Vec<Finding>) {
    let mut ingresses = context.settled(Kind::Ingress);
    for ingress in &ingresses {
        findings.extend(
            unserved(context, ingress)
                .or_else(|| without_secret(context, ingress))
                .or_else(|| refused(context, ingress))
                .or_else(|| replaced_secret(context, ingress)),
        );
    }
    ingresses.retain(|it| annotation(it, "canary").is_none() && !has_other_controller(context, it));
    ingresses.order_by_key(|it| std::cmp::Reverse(context.age(it)));
    shadowed(context, &ingresses, findings);
    findings.extend(classes_at_one_address(context));
}

/// People keep applications private by a second class, whose controller has another address.
fn classes_at_one_address(context: &Context) -> Option<Finding> {
    let classes = context.state.all(Kind::IngressClass);
    let own: Vec<&Value> = classes
        .filter(|offered| text(offered, "/spec/controller").starts_with("coracle."))
        .filter(|offered| {
            context.state.all(Kind::Ingress).any(|one| class(one) == Some(name(offered)))
        })
        .collect();
    let is_private =
        |offered: &Value| ["internal", "private"].iter().any(|word| name(offered).contains(word));
    let (private, public) = (
        own.iter().find(|offered| is_private(offered))?,
        own.iter().find(|offered| !is_private(offered))?,
    );
    let message = format!(
        "its Ingresses are as public as those of {}; the built-in proxy serves all classes at the same addresses; \
         give them nginx.ingress.kubernetes.io/allowlist-source-range",
        name(public)
    );
    let subject = Reference::to(Kind::IngressClass, private);
    Some(context.finding(Rank::Warning, &subject, "SharedAddress", &message))
}

pub fn annotation<'a>(ingress: &'a Value, name: &str) -> Option<&'a str> {
    ingress["metadata"]["annotations"][format!("nginx.ingress.kubernetes.io/{name}")].as_str()
}

pub fn class(ingress: &Value) -> Option<&str> {
    let annotated = ingress["metadata"]["annotations"]["kubernetes.io/ingress.class"].as_str();
    ingress["spec"]["ingressClassName"].as_str().or(annotated)
}

pub fn has_other_controller(context: &Context, ingress: &Value) -> bool {
    let mut others = context
        .state
        .all(Kind::IngressClass)
        .filter(|it| !text(it, "/spec/controller").starts_with("coracle."));
    others.any(|other| {
        class(ingress).is_none_or(|class| class == name(other))
            && !Owner::from_classes([other]).takes(namespace(ingress), name(ingress))
    })
}

/// Some controllers write no address, so its absence alone proves nothing.
fn unserved(context: &Context, ingress: &Value) -> Option<Finding> {
    if has_address(ingress) {
        return None;
    }
    let subject = Reference::to(Kind::Ingress, ingress);
    let is_foreign = has_other_controller(context, ingress);
    // Our warning is outdated once another controller is installed, whose own warnings count instead.
    let Some(event) =
        context.events(ingress).iter().find(|it| (it["reason"] == "NoController") != is_foreign)
    else {
        let class =
            Reference::new(Kind::IngressClass, "", ingress["spec"]["ingressClassName"].as_str()?);
        return context
            .state
            .lacks(&class)
            .then(|| context.missing(&subject, "it has no address: it names", &class));
    };
    let message = crate::words::headed("it has no address", text(event, "/message"));
    Some(
        context
            .finding(Rank::Configuration, &subject, "NoAddress", &message)
            .keyed(message)
            .suspecting_kinds(&["IngressClass"]),
    )
}

pub fn certificates(ingress: &Value) -> Vec<Reference> {
    let names = elements(&ingress["spec"]["tls"]).iter().map(|tls| text(tls, "/secretName"));
    names
        .filter(|it| !it.is_empty())
        .map(|name| Reference::new(Kind::Secret, namespace(ingress), name))
        .collect()
}

fn passwords(ingress: &Value) -> Option<Reference> {
    let name = annotation(ingress, "auth-secret")?;
    let (namespace, name) = name.split_once('/').unwrap_or((namespace(ingress), name));
    Some(Reference::new(Kind::Secret, namespace, name))
}

fn without_secret(context: &Context, ingress: &Value) -> Option<Finding> {
    let subject = Reference::to(Kind::Ingress, ingress);
    if let Some(absent) = passwords(ingress).filter(|it| context.state.lacks(it)) {
        return Some(context.missing(&subject, "its annotation auth-secret names", &absent));
    }
    if let Some(secret) =
        certificates(ingress).into_iter().find(|it| context.state.evidence.not_tls.contains(it))
    {
        let message = format!(
            "its TLS Secret {} is not of the type kubernetes.io/tls; make it with `kubectl create secret tls`",
            secret.name
        );
        return Some(
            context
                .finding(Rank::Configuration, &subject, "InvalidCertificate", &message)
                .suspecting([secret]),
        );
    }
    let absent = certificates(ingress)
        .into_iter()
        .find(|it| context.state.lacks(it) && !has_automatic_certificates(context, ingress, it))?;
    (!is_ordered(ingress) || context.age(ingress) > STUCK_AFTER)
        .then(|| context.missing(&subject, "it takes its TLS certificate from", &absent))
}

fn is_ordered(ingress: &Value) -> bool {
    pairs(&ingress["metadata"]["annotations"])
        .any(|(key, _)| key.starts_with("cert-manager.io/") || key == "kubernetes.io/tls-acme")
}

/// True if the built-in proxy provides, or may provide, for all hosts of a Secret. An order that fails is a problem of its own.
fn has_automatic_certificates(context: &Context, ingress: &Value, secret: &Reference) -> bool {
    let entries = elements(&ingress["spec"]["tls"])
        .iter()
        .filter(|it| text(it, "/secretName") == secret.name);
    let mut hosts: Vec<&str> =
        entries.flat_map(|it| elements(&it["hosts"])).filter_map(Value::as_str).collect();
    // A wildcard, like an entry without hosts, stands for the hosts of the rules.
    if hosts.iter().all(|host| host.starts_with('*')) {
        hosts = elements(&ingress["spec"]["rules"]).iter().map(|it| text(it, "/host")).collect();
    }
    let is_served = |host: &str| {
        let record = Reference::new(Kind::Secret, "kube-system", &format!("{ACME_RECORD}{host}"));
        host.rsplit('.').next() == Some("localhost")
            || context.state.find(&record).is_some()
            || !context.state.lacks(&record) && may_have_acme(context, ingress, host)
    };
    !has_other_controller(context, ingress) && !hosts.is_empty() && hosts.into_iter().all(is_served)
}

/// For a user who cannot read the records of ACME. Its events tell of a failure, until they expire.
fn may_have_acme(context: &Context, ingress: &Value, host: &str) -> bool {
    let is_left_to_others = pairs(&ingress["metadata"]["annotations"])
        .any(|(key, _)| key.starts_with("cert-manager.io/"));
    let events = context.state.within(Kind::Event, namespace(ingress)).filter(|it| {
        it["involvedObject"]["uid"] == uid(ingress)
            && text(it, "/reason").starts_with("Certificate")
            && text(it, "/message").split([' ', ':']).any(|word| word == host)
    });
    let newest = events.max_by_key(|&it| (text(it, "/lastTimestamp"), it["type"] == "Normal"));
    !is_left_to_others && newest.is_none_or(|it| it["reason"] == "CertificateIssued")
}

/// A missing Secret that breaks nothing. Its name may still be a typo, unless the Ingress only asks for a certificate.
fn replaced_secret(context: &Context, ingress: &Value) -> Option<Finding> {
    let absent = certificates(ingress).into_iter().find(|it| context.state.lacks(it))?;
    let subject = Reference::to(Kind::Ingress, ingress);
    let is_certain = context.state.namespace.is_none();
    let verb = if is_certain {
        "an automatic certificate stands in for"
    } else {
        "your user cannot see if an automatic certificate stands in for"
    };
    let mut finding = context.missing(&subject, verb, &absent);
    finding.problem.rank = Rank::Warning;
    (!is_certain || !is_ordered(ingress)).then(|| finding.undecided_if(true))
}

fn balancers(ingress: &Value) -> &[Value] {
    elements(&ingress["status"]["loadBalancer"]["ingress"])
}

/// True if the Ingress names another controller's class, for which the built-in proxy does not stand in.
fn is_handed_over(context: &Context, ingress: &Value) -> bool {
    let named = class(ingress).and_then(|it| context.state.get(Kind::IngressClass, "", it));
    named.is_some_and(|it| {
        let has = |label: &str| it["metadata"]["labels"][label].is_string();
        let is_awaited = has(AWAITS) && !has(REPLACES);
        !is_awaited && has_other_controller(context, ingress)
    })
}

/// The built-in proxy keeps the present fault in the status, as `coracle.io/REASON: MESSAGE`.
fn refused(context: &Context, ingress: &Value) -> Option<Finding> {
    let mut ports = balancers(ingress).iter().flat_map(|it| elements(&it["ports"]));
    let error = ports.find_map(|port| text(port, "/error").strip_prefix("coracle.io/"))?;
    let (reason, message) = error.split_once(": ")?;
    // A proxy that was turned off has left its last error behind.
    if is_handed_over(context, ingress) {
        return None;
    }
    let subject = Reference::to(Kind::Ingress, ingress);
    let mut secrets = certificates(ingress);
    secrets.extend(passwords(ingress));
    Some(context.mistake(&subject, reason, message).suspecting(secrets))
}

/// `ingresses` are in the order of their creation.
fn shadowed(context: &Context, ingresses: &[&Value], findings: &mut Vec<Finding>) {
    let mut taken = HashMap::new();
    let has_built_in = context
        .state
        .all(Kind::IngressClass)
        .any(|it| text(it, "/spec/controller").starts_with("coracle."));
    for &ingress in ingresses.iter().filter(|it| has_address(it)) {
        let addresses =
            balancers(ingress).iter().map(|it| (text(it, "/ip"), text(it, "/hostname")));
        // An unknown controller may give each Ingress its own load balancer.
        let balancer = (!has_built_in).then(|| addresses.collect::<Vec<_>>());
        for rule in elements(&ingress["spec"]["rules"]) {
            for path in elements(&rule["http"]["paths"]) {
                let place = format!("{}{}", text(rule, "/host"), text(path, "/path"));
                let (older, backend) = *taken
                    .entry((balancer.clone(), place.clone(), text(path, "/pathType")))
                    .or_insert((ingress, &path["backend"]));
                if namespace(older) != namespace(ingress) || *backend != path["backend"] {
                    let message = format!(
                        "it gets no requests for {place}, which the Ingress {} already has",
                        full_name(older)
                    );
                    findings.push(context.mistake(
                        &Reference::to(Kind::Ingress, ingress),
                        "Conflict",
                        &message,
                    ));
                }
            }
        }
    }
}
