//! The hosts whose clients are sent from HTTP to HTTPS: those with `spec.tls`, and those whose Ingress asks for that in
//! the words of any controller.

use std::collections::HashSet;
use std::sync::Arc;

use proxy_http::host::wildcard;

use super::annotations::{Annotations, NGINX, is_off, items};
use super::canary::is_canary;
use super::views::Ingress;

/// The hosts of an Ingress that are redirected. Of two annotations, the later variant wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Https {
    /// No annotation decides.
    Usual,
    Optional,
    HostsWithTls,
    AllHosts,
}

impl Https {
    /// The meaning of an annotation of another controller than ingress-nginx, if it is about plain HTTP. By the name
    /// after the slash, because controllers copy each other's names.
    pub fn from_annotation(key: &str, value: &str) -> Option<Self> {
        let (prefix, name) = key.split_once('/').filter(|_| !key.starts_with(NGINX))?;
        let value = value.trim().to_ascii_lowercase();
        let is_on = !is_off(&value) && value != "disabled";
        let are_all = |secure: &[&str]| items(&value).all(|item| secure.contains(&item));
        let is_https_only = match name {
            "ssl-redirect" if value.is_empty() => false,
            "ssl-redirect" if !is_on => return Some(Self::Optional),
            // These two redirect without `spec.tls` too.
            "ssl-redirect" if matches!(prefix, "haproxy.org" | "alb.ingress.kubernetes.io") => true,
            "ssl-redirect" => return Some(Self::HostsWithTls),
            "force-ssl-redirect" | "force-https" | "http-to-https" | "redirect-to-https"
            | "router.tls" => is_on,
            "ingress.allow-http" => value == "false",
            "router.entrypoints" | "redirect-entry-point" => are_all(&["websecure", "https"]),
            "protocols" => prefix == "konghq.com" && are_all(&["https", "grpcs", "wss"]),
            "insecure-termination" => are_all(&["redirect", "disallow"]),
            "listen-ports" => value.contains(r#""https""#) && !value.contains(r#""http""#),
            _ => false,
        };
        is_https_only.then_some(Self::AllHosts)
    }
}

/// The hosts that have `spec.tls` in any Ingress with a rule for them. Their paths in other Ingresses are redirected too.
pub fn hosts_with_tls(ingresses: &[Arc<Ingress>]) -> HashSet<String> {
    let mut hosts = HashSet::new();
    for ingress in ingresses.iter().filter(|ingress| !is_canary(Annotations(ingress))) {
        let secured = SecuredHosts::from_ingress(ingress);
        let names = ingress.spec.rules.iter().map(|rule| &rule.host);
        hosts.extend(names.filter(|name| !name.is_empty() && secured.has(name)).cloned());
    }
    hosts
}

/// The hosts in `spec.tls`.
pub struct SecuredHosts<'a> {
    named: HashSet<&'a str>,
    has_all: bool,
}

impl<'a> SecuredHosts<'a> {
    pub fn from_ingress(ingress: &'a Ingress) -> Self {
        let entries = &ingress.spec.tls;
        Self {
            named: entries.iter().flat_map(|tls| &tls.hosts).map(String::as_str).collect(),
            has_all: entries.iter().any(|tls| tls.hosts.is_empty()),
        }
    }

    pub fn has(&self, host: &str) -> bool {
        let is_named = |name: &str| self.named.contains(name);
        self.has_all || is_named(host) || wildcard(host).is_some_and(|name| is_named(&name))
    }
}

#[cfg(test)]
mod tests {
    use proxy_http::path::Path;

    use crate::ingress::routes::Routes;
    use crate::ingress::routes_test::{ingress, spec};

    #[test]
    fn each_controllers_form_of_https_only_redirects_a_host_without_tls() {
        for (annotation, is_redirected) in [
            ("traefik.ingress.kubernetes.io/router.entrypoints=websecure", true),
            ("traefik.ingress.kubernetes.io/router.entrypoints=web,websecure", false),
            ("traefik.ingress.kubernetes.io/router.tls=true", true),
            ("traefik.ingress.kubernetes.io/router.tls=true|ssl-redirect=false", true),
            ("traefik.ingress.kubernetes.io/router.tls=false", false),
            ("kubernetes.io/ingress.allow-http=false", true),
            ("kubernetes.io/ingress.allow-http=true", false),
            ("ingress.kubernetes.io/force-ssl-redirect=true", true),
            ("ingress.kubernetes.io/ssl-redirect=true", false),
            ("haproxy.org/ssl-redirect=true", true),
            ("alb.ingress.kubernetes.io/ssl-redirect=443", true),
            (r#"alb.ingress.kubernetes.io/listen-ports=[{"HTTPS": 443}]"#, true),
            (r#"alb.ingress.kubernetes.io/listen-ports=[{"HTTP": 80}, {"HTTPS": 443}]"#, false),
            ("nginx.org/redirect-to-https=True", true),
            ("konghq.com/protocols=https", true),
            ("konghq.com/protocols=http,https", false),
            ("k8s.apisix.apache.org/http-to-https=true", true),
            ("ingress.cilium.io/force-https=enabled", true),
            ("ingress.cilium.io/force-https=disabled", false),
            ("ingress.citrix.com/insecure-termination=redirect", true),
        ] {
            let mut routes = Routes::default();
            let challenge = "/.well-known/acme-challenge/token";
            let warnings = routes.add(&ingress("n", annotation, spec("h/")), |_| ());
            routes.add(&ingress("n", annotation, spec(&format!("h{challenge}"))), |_| ());
            let needs_https =
                |path| routes.find("h", &Path::parse(path).unwrap()).unwrap().needs_https;
            assert_eq!(needs_https("/"), is_redirected, "{annotation}");
            assert!(!needs_https(challenge), "{annotation}");
            assert!(!is_redirected || warnings.is_empty(), "{annotation}: {warnings:?}");
        }
    }
}
