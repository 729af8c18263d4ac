//! Further names of a host: `server-alias` and `from-to-www-redirect`.
//!
//! They are added after all rules, so neither takes a host that an Ingress names.

use std::sync::Arc;

use proxy_http::host::for_named_host;

use super::annotations::{Annotations, NGINX, words};
use super::certificates::Certificates;
use super::links::Links;
use super::routes::{Routes, Warning};
use super::settings::{Reader, boolean};
use super::views::{Http, Ingress, Path, Rule, Spec, Target};
use crate::edge::backend::Backend;
use crate::edge::budget::Expressions;
use crate::edge::named::is_plain;

/// Names in one `server-alias`. More cause the event `InvalidAnnotation`.
const MAX_ALIASES: usize = 256;

pub fn insert(
    routes: &mut Routes<Arc<Backend>>,
    certificates: &mut Certificates,
    ingress: &Ingress,
) -> Vec<Warning> {
    let mut reader = Reader { annotations: Annotations(ingress), warnings: vec![] };
    let hosts =
        || ingress.spec.rules.iter().map(|rule| rule.host.as_str()).filter(|it| !it.is_empty());
    for alias in reader.get("server-alias", host_names).unwrap_or_default() {
        // A rule without a host takes the alias anyway.
        let Some(host) = hosts().next() else { break };
        if !routes.has_host(&alias) {
            routes.add_alias(&alias, host);
            share_certificate(certificates, &alias, host);
        } else if !routes.is_same_site(&alias, host) && !hosts().any(|own| own == alias) {
            reader.warn(
                "server-alias",
                &format!("has no effect for {alias}, which another Ingress has"),
            );
        }
    }
    if reader.get("from-to-www-redirect", boolean) == Some(true) {
        for host in hosts().filter(|host| !host.starts_with('*')) {
            let other = www_twin(host);
            if !routes.has_host(&other) {
                let redirect = redirect(ingress, &other, host);
                let none = Expressions::default();
                reader.warnings.extend(routes.insert(
                    &redirect,
                    &none,
                    Links::default(),
                    |_| None,
                    |_| Arc::default(),
                ));
                share_certificate(certificates, &other, host);
            }
        }
    }
    reader.warnings
}

/// The further names that an Ingress asks for.
pub fn names(ingress: &Ingress) -> Vec<String> {
    let annotations = Annotations(ingress);
    let mut all = server_aliases(ingress);
    if annotations.get("from-to-www-redirect").map(boolean) == Some(Ok(true)) {
        let hosts = ingress.spec.rules.iter().map(|rule| rule.host.as_str());
        all.extend(hosts.filter(|host| is_plain(host)).map(www_twin));
    }
    all
}

/// The further names for the first host of an Ingress.
pub fn server_aliases(ingress: &Ingress) -> Vec<String> {
    Annotations(ingress).get("server-alias").and_then(|it| host_names(it).ok()).unwrap_or_default()
}

fn www_twin(host: &str) -> String {
    host.strip_prefix("www.").map_or_else(|| format!("www.{host}"), str::to_owned)
}

/// An Ingress of the same name that sends all requests for one host to another.
fn redirect(ingress: &Ingress, from: &str, to: &str) -> Ingress {
    let url = format!("$scheme://{to}$is_request_port$request_port$request_uri");
    let annotations = [("permanent-redirect", url), ("permanent-redirect-code", "308".to_owned())];
    let metadata = kube::core::ObjectMeta {
        namespace: ingress.metadata.namespace.clone(),
        name: ingress.metadata.name.clone(),
        annotations: Some(
            annotations.map(|(name, value)| (format!("{NGINX}{name}"), value)).into(),
        ),
        ..Default::default()
    };
    let path =
        Path { path: "/".to_owned(), path_type: "Prefix".to_owned(), backend: Target::default() };
    let rules = vec![Rule { host: from.to_owned(), http: Http { paths: vec![path] } }];
    Ingress { metadata, spec: Spec { rules, ..Spec::default() }, status: ingress.status.clone() }
}

fn share_certificate(certificates: &mut Certificates, alias: &str, host: &str) {
    let find = |name: &str| for_named_host(certificates, name).next().cloned();
    if let (None, Some(key)) = (find(alias), find(host)) {
        certificates.insert(alias.to_owned(), key);
    }
}

fn host_names(text: &str) -> Result<Vec<String>, &'static str> {
    let all: Vec<_> = words(text).map(str::to_ascii_lowercase).collect();
    let is_valid = all.len() <= MAX_ALIASES
        && all.iter().all(|it| is_plain(it.strip_prefix("*.").unwrap_or(it)));
    is_valid.then_some(all).ok_or("at most 256 hosts such as a.example.com or *.example.com")
}
