//! The Ingresses' part of a pass.

use std::sync::Arc;

use client::ObjectKey;
use serde_json::{Value, json};

use super::aliases;
use super::annotations::Annotations;
use super::canary::{HEADER_PATTERN, is_canary};
use super::certificates::{self, ByName, Certificates};
use super::classes::{CLASS, CONTROLLER};
use super::client_check::MATCH_SUBJECT;
use super::https_only::hosts_with_tls;
use super::links::Linker;
use super::nginx_defaults::Hosts;
use super::passwords::UserSecret;
use super::pattern::source;
use super::routes::{MAX_EVENTS, Routes, Warning};
use super::settings::is_regex;
use super::views::{Ingress, Target, Tls};
use crate::edge::budget::{Expressions, Texts};
use crate::edge::build::Pass;
use crate::edge::table::Ingresses;
use crate::notices::Fault;
use crate::objects::namespace;

pub const CLASSES: &str = "/apis/networking.k8s.io/v1/ingressclasses";
/// It remains a warning, because the name of the Secret may be mistyped.
const REPLACED: &str = "is missing, or not of the type kubernetes.io/tls, so its hosts have automatic \
    certificates; remove secretName from spec.tls if those are enough";

pub fn class() -> Value {
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IngressClass",
        "metadata": {"name": CLASS},
        "spec": {"controller": CONTROLLER},
    })
}

pub fn texts(ingress: &Ingress) -> Texts<'_> {
    let (annotations, namespace) = (Annotations(ingress), namespace(ingress));
    let subject = annotations.get(MATCH_SUBJECT).map(str::to_owned);
    if is_canary(annotations) {
        let all =
            annotations.get(HEADER_PATTERN).map(str::to_owned).into_iter().chain(subject).collect();
        return Texts { namespace, all };
    }
    let is_regex = is_regex(annotations);
    let paths = ingress.spec.rules.iter().filter(|_| is_regex).flat_map(|rule| &rule.http.paths);
    Texts { namespace, all: paths.filter_map(|path| source(&path.path)).chain(subject).collect() }
}

pub fn build(pass: &mut Pass<'_>, expressions: &[Expressions]) -> (Ingresses, Vec<Fault<Ingress>>) {
    let Pass { objects, finder, keys, supply, .. } = pass;
    let (mut routes, mut by_host, mut faults) = (Routes::default(), Certificates::new(), vec![]);
    routes.nginx_hosts = Hosts::new(&objects.ingresses);
    routes.hosts_with_tls = hosts_with_tls(&objects.ingresses);
    let users =
        objects.named_secrets.iter().map(|(key, it)| (key, Arc::new(UserSecret::new(it.clone()))));
    let users = std::collections::HashMap::<_, _>::from_iter(users);
    let automatic = super::automatic::certificates(objects, keys, supply);
    let mut all_warnings = vec![];
    for (ingress, expressions) in objects.ingresses.iter().zip(expressions) {
        let (namespace, mut unresolved) = (namespace(&**ingress), vec![]);
        let links =
            Linker { annotations: Annotations(ingress), expressions, objects, finder, keys }.link();
        let resolve = |target: &Target| {
            let backend = finder.find(namespace, target);
            backend.map_err(|why| unresolved.push(("InvalidBackend", why))).unwrap_or_default()
        };
        let secret = |name: &str| users.get(&ObjectKey::new(namespace, name)).cloned();
        let mut warnings = routes.insert(ingress, expressions, links, secret, resolve);
        let load = |tls: &Tls| {
            let secret = objects.secrets.find(namespace, &tls.secret_name);
            if secret.is_none() && automatic.serves_all(&tls.hosts) {
                return Err(REPLACED);
            }
            keys.read(secret.as_deref())
        };
        warnings.extend(certificates::insert(&mut by_host, ingress, load));
        warnings.extend(unresolved);
        all_warnings.push(first_of(warnings));
    }
    for (ingress, mut warnings) in objects.ingresses.iter().zip(all_warnings) {
        if !is_canary(Annotations(ingress)) {
            warnings.extend(aliases::insert(&mut routes, &mut by_host, ingress));
            warnings.extend(super::login_owner::warning(&routes, ingress));
        }
        let fault = |(reason, message)| Fault { object: ingress.clone(), reason, message };
        faults.extend(first_of(warnings).into_iter().map(fault));
    }
    let certificates =
        Arc::new(ByName { certificates: by_host, automatic, default: keys.default.clone() });
    let tls = Arc::new(keys.server(certificates.clone(), None));
    (Ingresses { routes, certificates, tls }, faults)
}

/// The warnings that become events.
fn first_of(mut warnings: Vec<Warning>) -> Vec<Warning> {
    warnings.dedup();
    if warnings.len() > MAX_EVENTS {
        warnings.truncate(MAX_EVENTS);
        let message = "the Ingress has further faults; mend the others to see them";
        warnings.push(("TooManyFaults", message.to_owned()));
    }
    warnings
}
