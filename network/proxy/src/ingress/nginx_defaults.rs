//! The defaults of ingress-nginx, for the Ingresses that name its class.
//!
//! Its guards apply, such as HSTS. Its limits do not, because installations raise them in the
//! controller's ConfigMap, which no Ingress shows. An event names each default that stays different.

use std::collections::HashSet;
use std::sync::Arc;

use http::header::STRICT_TRANSPORT_SECURITY;
use http::{HeaderMap, HeaderValue};
use proxy_http::asked::Asked;
use proxy_http::heads::MAX_HEAD_BYTES;
use proxy_http::host::wildcard;
use proxy_http::transport::Timeouts;

use super::access::Access;
use super::annotations::{Annotations, NGINX};
use super::canary::is_canary;
use super::classes::class;
use super::pattern::has_operators;
use super::routes::{ACME_CHALLENGES, Rule, Warning};
use super::settings::{Settings, is_regex, size};
use super::snippet::SNIPPETS;
use super::views::{Ingress, Path};
use crate::https::local::is_local;
use crate::notices::DIFFERENT_DEFAULTS;

const HSTS: &str = "max-age=31536000; includeSubDomains";
/// The directives of snippets whose last argument is the size of a head.
const HEAD_BUFFERS: [&str; 3] =
    ["proxy_buffer_size", "client_header_buffer_size", "large_client_header_buffers"];

/// True for the class `nginx`, and for those of further installations, such as `nginx-internal`.
pub fn apply_to(ingress: &Ingress) -> bool {
    class(ingress).is_some_and(|name| name.contains("nginx"))
}

/// The settings that ingress-nginx takes from one Ingress for all others of its host.
#[derive(Default)]
pub struct Hosts {
    with_tls: HashSet<String>,
    with_regex: HashSet<String>,
}

impl Hosts {
    pub fn new(ingresses: &[Arc<Ingress>]) -> Self {
        let mut hosts = Self::default();
        for ingress in ingresses.iter().filter(|one| apply_to(one) && !is_canary(Annotations(one)))
        {
            let names = ingress.spec.rules.iter().map(|rule| rule.host.clone());
            if !ingress.spec.tls.is_empty() {
                hosts.with_tls.extend(names.clone().filter(|name| !name.is_empty()));
            }
            if is_regex(Annotations(ingress)) {
                hosts.with_regex.extend(names);
            }
        }
        hosts
    }

    /// True if ingress-nginx would have a certificate for this rule. There, any entry of `spec.tls` is enough.
    pub fn has_tls(&self, ingress: &Ingress, host: &str) -> bool {
        apply_to(ingress)
            && (!ingress.spec.tls.is_empty()
                || self.with_tls.contains(host)
                || wildcard(host).is_some_and(|name| self.with_tls.contains(&name)))
    }

    /// The events about what a client of this Ingress would get otherwise from ingress-nginx.
    pub fn differences(&self, ingress: &Ingress, settings: &Settings) -> Vec<Warning> {
        let all = [
            self.foreign_regex(ingress, settings),
            large_heads(Annotations(ingress)),
            other_defaults(ingress, settings),
        ];
        all.into_iter().flatten().collect()
    }

    fn foreign_regex(&self, ingress: &Ingress, settings: &Settings) -> Option<Warning> {
        if settings.is_regex || !apply_to(ingress) {
            return None;
        }
        let is_restricted = settings.access.as_ref().is_some_and(Access::is_restricted);
        let differs =
            |path: &&Path| has_operators(&path.path) || is_restricted && path.path_type == "Exact";
        let rules = ingress.spec.rules.iter().filter(|rule| self.with_regex.contains(&rule.host));
        let path = rules.flat_map(|rule| &rule.http.paths).find(differs)?;
        let message = format!(
            "the path {} is no regular expression: unlike in ingress-nginx, use-regex or \
             rewrite-target of another Ingress of the host does not apply; add {NGINX}use-regex=true",
            path.path
        );
        Some(("IgnoredAnnotation", message))
    }
}

impl<B> Rule<B> {
    /// Adds HSTS, unless the backend or the Ingress decides about that header.
    ///
    /// A browser would apply it for a year to all ports and to all names below, so a developer's addresses get none.
    pub fn add_hsts(&self, asked: &Asked, answer: &mut HeaderMap) {
        let edits = &self.settings.headers.response;
        if self.has_hsts
            && asked.scheme == "https"
            && asked.host.authority == asked.host.name
            && !is_local(&asked.host.name)
            && edits.iter().all(|edit| edit.name != STRICT_TRANSPORT_SECURITY)
        {
            answer.entry(STRICT_TRANSPORT_SECURITY).or_insert(HeaderValue::from_static(HSTS));
        }
    }

    /// True for the path that cert-manager adds to an Ingress to get its certificate. No authority can log in.
    pub fn waives_login(&self, asked: &Asked) -> bool {
        self.settings.has_nginx_defaults
            && !self.is_rewritten
            && self.written.path.starts_with(ACME_CHALLENGES)
            && asked.path.readings.iter().all(|path| path.starts_with(ACME_CHALLENGES))
    }
}

fn large_heads(annotations: Annotations<'_>) -> Option<Warning> {
    let is_large = |text: &str| size(text).is_ok_and(|bytes| bytes > u64::from(MAX_HEAD_BYTES));
    let asks_for_large = |directive: &str| {
        let mut words = directive.split_whitespace();
        words.next().is_some_and(|name| HEAD_BUFFERS.contains(&name))
            && words.next_back().is_some_and(is_large)
    };
    let has_large = |name: &&str| {
        let value = annotations.get(name).unwrap_or_default();
        is_large(value) || value.split(';').any(asks_for_large)
    };
    let name = ["proxy-buffer-size"].into_iter().chain(SNIPPETS).find(has_large)?;
    let limit = MAX_HEAD_BYTES >> 10;
    let message = format!(
        "the annotation {NGINX}{name} does not raise the limit of {limit} KiB for the headers of a \
         message: a response with more gets 502, and a request 431; ask for at most {limit}k"
    );
    Some(("IgnoredAnnotation", message))
}

/// Leaves out what an annotation decides.
fn other_defaults(ingress: &Ingress, settings: &Settings) -> Option<Warning> {
    if !settings.has_nginx_defaults || Annotations(ingress).get("ssl-passthrough").is_some() {
        return None;
    }
    let Timeouts { send, read, .. } = Timeouts::USUAL;
    let by_annotation = [
        ("proxy-body-size", "a body may exceed 1 MiB".to_owned()),
        ("proxy-read-timeout", format!("a response may take {} s instead of 60", read.as_secs())),
        ("proxy-send-timeout", format!("an upload may stall {} s instead of 60", send.as_secs())),
        ("proxy-request-buffering", "uploads are buffered only on request".to_owned()),
    ];
    let mut parts: Vec<String> = by_annotation
        .into_iter()
        .filter(|(name, _)| Annotations(ingress).get(name).is_none())
        .map(|(name, effect)| format!("{effect} ({name})"))
        .collect();
    let is_restricted = settings.access.as_ref().is_none_or(Access::is_restricted);
    let is_narrower = |path: &&Path| {
        (settings.is_regex || path.path_type == "ImplementationSpecific")
            && !is_restricted
            && !path.path.is_empty()
            && !path.path.ends_with('/')
            && !has_operators(&path.path)
    };
    let mut paths = ingress.spec.rules.iter().flat_map(|rule| &rule.http.paths);
    if let Some(Path { path, .. }) = paths.find(is_narrower) {
        parts.push(format!("{path} does not cover {path}x (use-regex with {path}.*)"));
    }
    (!parts.is_empty())
        .then(|| (DIFFERENT_DEFAULTS, format!("unlike in ingress-nginx, {}", parts.join(", "))))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::ingress::https_only::hosts_with_tls;
    use crate::ingress::routes::Routes;
    use crate::ingress::routes_test::{LOGIN, ingress, spec};

    /// `line` is the class, the rule, and `tls` or `-`.
    fn of_class(line: &str, annotations: &str) -> Arc<Ingress> {
        let words: Vec<_> = line.split(' ').collect();
        let mut spec = spec(words[1]);
        spec["ingressClassName"] = json!(Some(words[0]).filter(|class| *class != "-"));
        if words[2] == "tls" {
            spec["tls"] = json!([{"hosts": ["a.test"]}]);
        }
        ingress("n", annotations, spec)
    }

    fn routes(all: &[Arc<Ingress>]) -> Routes<()> {
        let mut routes = Routes::default();
        routes.nginx_hosts = Hosts::new(all);
        routes.hosts_with_tls = hosts_with_tls(all);
        for one in all {
            routes.add(one, |_| ());
        }
        routes
    }

    #[test]
    fn every_class_redirects_a_host_for_which_any_of_its_ingresses_has_tls() {
        let moved = "permanent-redirect=https://b.test";
        for (own, annotations, younger, is_redirected) in [
            ("nginx a.test/ tls", "", "- b.test/ -", true),
            ("nginx-internal a.test/ tls", "", "- b.test/ -", true),
            ("- a.test/ tls", "kubernetes.io/ingress.class=nginx", "- b.test/ -", true),
            ("nginx a.test/ tls", "ssl-redirect=perhaps", "- b.test/ -", true),
            ("nginx a.test/ tls", "force-ssl-redirect=false", "- b.test/ -", true),
            ("nginx a.test/ tls", "ssl-redirect=false", "- b.test/ -", false),
            ("nginx a.test/ tls", moved, "- b.test/ -", false),
            ("nginx a.test/ tls", &format!("{moved}|{LOGIN}"), "- b.test/ -", true),
            ("nginx a.test/ -", "", "nginx a.test/x tls", true),
            ("nginx a.test/ -", "ssl-redirect=true", "nginx a.test/x tls", true),
            ("nginx a.test/ -", "", "nginx *.test/ tls", true),
            ("nginx a.test/ -", "", "nginx b.test/ tls", false),
            ("- a.test/ -", "", "nginx a.test/x tls", true),
            ("- a.test/ -", "", "- a.test/x tls", true),
            ("- a.test/ -", "", "- b.test/ tls", false),
            ("- a.test/ tls", "", "- b.test/ -", true),
            ("coracle a.test/ tls", "", "- b.test/ -", true),
            ("traefik a.test/ tls", "", "- b.test/ -", true),
            ("- a.test/ tls", "ssl-redirect=false", "- b.test/ -", false),
            ("- a.test/ tls", "haproxy.org/ssl-redirect=false", "- b.test/ -", false),
        ] {
            let routes = routes(&[of_class(own, annotations), of_class(younger, "")]);
            let rule = routes.find("a.test", &proxy_http::path::Path::parse("/").unwrap()).unwrap();
            assert_eq!(rule.needs_https, is_redirected, "{own} {annotations} beside {younger}");
        }
    }

    #[test]
    fn each_difference_is_told_until_an_annotation_settles_it() {
        let regex = of_class("nginx a.test/r(.*) -", "use-regex=true");
        let snippet = "server-snippet=add_header A b; large_client_header_buffers 4 1m;";
        for (own, annotations, part, is_told) in [
            ("nginx a.test/ -", "", "may exceed 1 MiB", true),
            ("nginx a.test/ -", "proxy-body-size=0", "may exceed", false),
            ("- a.test/ -", "", "unlike", false),
            ("nginx a.test/api -", "use-regex=true", "does not cover /apix", true),
            ("nginx a.test/api -", "", "does not cover", false),
            ("nginx a.test/a/.* -", "", "no regular expression", true),
            ("nginx =a.test/admin -", LOGIN, "no regular expression", true),
            ("nginx b.test/a/.* -", "", "no regular expression", false),
            ("- a.test/ -", "proxy-buffer-size=128k", "proxy-buffer-size does not raise", true),
            ("- a.test/ -", "proxy-buffer-size=64k", "does not raise", false),
            ("- a.test/ -", snippet, "server-snippet does not raise", true),
        ] {
            let warnings =
                routes(std::slice::from_ref(&regex)).add(&of_class(own, annotations), |_| ());
            let found = warnings.iter().any(|(_, message)| message.contains(part));
            assert_eq!(found, is_told, "{own} {annotations}: {warnings:?}");
        }
    }
}
