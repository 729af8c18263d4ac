//! The annotations of an Ingress: those that the proxy honours, restrictions that it does not enforce, and
//! those that it ignores.
//!
//! Other controllers have hundreds and gain more, so restrictions are recognized by the words of their
//! names. [`HONOURED`] and [`KNOWN`] come first.

use super::https_only::Https;
use super::settings::Parse;
use super::snippet::{SNIPPETS, Snippet};
use super::views::Ingress;

pub const NGINX: &str = "nginx.ingress.kubernetes.io/";
/// The names that `settings` and `links` read. Only under [`NGINX`]: elsewhere they mean
/// other things.
const HONOURED: &str = "\
    affinity affinity-canary-behavior affinity-mode allowlist-source-range app-root \
    auth-always-set-cookie auth-method auth-proxy-set-headers auth-realm auth-request-redirect \
    auth-response-headers auth-secret auth-secret-type auth-signin auth-signin-redirect-param \
    auth-snippet auth-tls-error-page auth-tls-match-cn auth-tls-pass-certificate-to-upstream \
    auth-tls-secret auth-tls-verify-client auth-tls-verify-depth auth-type auth-url \
    backend-protocol canary canary-by-cookie canary-by-header canary-by-header-pattern \
    canary-by-header-value canary-weight canary-weight-total cors-allow-credentials \
    cors-allow-headers cors-allow-methods cors-allow-origin cors-expose-headers cors-max-age \
    custom-headers custom-http-errors default-backend denylist-source-range enable-access-log \
    enable-cors force-ssl-redirect from-to-www-redirect limit-allowlist limit-burst-multiplier \
    limit-connections limit-rate limit-rate-after \
    limit-rpm limit-rps limit-whitelist permanent-redirect \
    permanent-redirect-code proxy-body-size proxy-connect-timeout proxy-cookie-domain \
    proxy-cookie-path proxy-read-timeout proxy-redirect-from proxy-redirect-to \
    proxy-request-buffering proxy-send-timeout proxy-ssl-name proxy-ssl-secret \
    proxy-ssl-server-name proxy-ssl-verify rewrite-target satisfy \
    server-alias session-cookie-change-on-failure session-cookie-conditional-samesite-none \
    session-cookie-domain session-cookie-expires session-cookie-max-age session-cookie-name \
    session-cookie-path session-cookie-samesite session-cookie-secure ssl-passthrough ssl-redirect \
    temporal-redirect temporal-redirect-code upstream-hash-by upstream-vhost use-regex \
    whitelist-source-range x-forwarded-prefix";
/// Beginnings of names that only spare the service of `auth-url` work. It is asked about every request, over
/// connections that stay open.
const AUTH_TUNING: [&str; 2] = ["auth-cache-", "auth-keepalive"];
/// The beginning of names that many files have under [`NGINX`] although ingress-nginx never had them. Such files are
/// served there without a limit.
const MISTAKEN_LIMIT: &str = "rate-limit";
/// Annotations that ask for what the proxy does anyway.
const USUAL: [(&str, &str); 4] = [
    ("service-upstream", "true"),
    ("load-balance", "round_robin"),
    ("preserve-trailing-slash", "true"),
    ("proxy-http-version", "1.1"),
];
/// Beginnings of names that size nginx's buffers. The proxy sizes its own, and `nginx_defaults` tells of heads
/// that are too large for it.
const BUFFERS: &str = "proxy-buffer-size proxy-buffers- proxy-busy-buffers- proxy-max-temp-file- \
    client-body-buffer-";

/// True if the proxy admits no request that an annotation with this value would refuse.
type IsMet = fn(&str) -> bool;

/// Restrictions that some values meet without being enforced. By the name after the slash,
/// because controllers copy each other's names.
const KNOWN: &[(&str, IsMet)] = &[
    ("allowlist-source-range", is_everybody),
    ("whitelist-source-range", is_everybody),
    ("configuration-snippet", is_tuning),
    ("server-snippet", is_tuning),
    ("router.entrypoints", is_public),
    ("scheme", |value| value != "internal"),
];

/// Beginnings of names that sound like restrictions but keep no client out. Without CORS headers, browsers
/// allow the least.
const HARMLESS: &str = "cors- session-cookie- limit-rate satisfy server-tokens ssl-policy \
    content-security-policy referrer-policy frame-deny browser-xss-filter";
/// Beginnings of nginx directives that keep no client out. Other request headers may carry an identity.
const TUNING: &str = "add_header,more_set_headers,client_max_body_size,gzip,proxy_buffer,\
    proxy_http_version,proxy_read_timeout,proxy_send_timeout,proxy_set_header connection ,\
    proxy_set_header host ,proxy_set_header upgrade ,proxy_set_header x-forwarded-proto ";

/// Parts of names that mean a restriction under any prefix. Separators do not count.
const STEMS: &str = "auth allowlist whitelist denylist blocklist blacklist sourcerange ratelimit \
    snippet middleware modsec owasp coraza firewall appprotect clientcert verifyclient openid \
    jwt htpasswd apikey accesscontrol ipfilter iprestrict allowedip";
/// Like [`STEMS`], but so short that they count only at the start of a word.
const WORDS: &str = "waf acl sso ldap saml mtls oidc";
/// Parts of names that mean a restriction under the prefix of a controller.
const CONTROLLER_STEMS: &str = "allow deny block limit restrict require security protect shield cidr \
    plugin polic filter passthrough tlsoption clientca clientcrl internal private csrf \
    password token login methods override throttl maxconn concurrent configbackend configfrontend \
    configserver configproxy condition predicate skipperroutes";
/// Parts of the prefixes of controllers.
const CONTROLLERS: &str = "ingress nginx traefik haproxy konghq apisix contour ambassador cilium \
    istio higress envoy pomerium citrix netscaler f5.com skipper zalando.org caddy ngrok bunkerweb \
    appscode";
/// Ends of the prefixes of tools that only describe an Ingress.
const BYSTANDERS: [&str; 4] =
    ["checksum", "cert-manager.io", "gethomepage.dev", "external-dns.alpha.kubernetes.io"];

#[derive(Clone, Copy)]
pub struct Annotations<'a>(pub &'a Ingress);

impl<'a> Annotations<'a> {
    /// The value of an annotation of ingress-nginx, unless it is empty.
    pub fn get(self, name: &str) -> Option<&'a str> {
        let value = self.0.metadata.annotations.as_ref()?.get(&format!("{NGINX}{name}"))?.trim();
        (!value.is_empty()).then_some(value)
    }

    /// Parses an annotation whose bad value must not be passed over.
    pub fn require<T>(self, name: &str, parse: Parse<T>) -> Result<Option<T>, String> {
        let parsed = self.get(name).map(parse).transpose();
        parsed.map_err(|expected| format!("set the annotation {NGINX}{name} to {expected}"))
    }

    /// One message for each restriction that the Ingress asks for and the proxy does not enforce. Values are
    /// not quoted, because snippets hold credentials.
    pub fn unenforced(self) -> Vec<String> {
        let message = |key: &str| {
            format!(
                "not served: the annotation {key} asks for a restriction that the built-in Ingress \
                 does not enforce; restrict access in the application and remove the annotation, or \
                 set spec.ingressClassName to a controller that enforces it"
            )
        };
        self.others(is_unenforced).into_iter().map(message).collect()
    }

    /// One message for all others that would make a difference with their own controller.
    pub fn ignored(self) -> Option<String> {
        let keys = self.others(is_ignored).join(", ");
        (!keys.is_empty()).then(|| {
            format!(
                "the built-in Ingress ignores {keys}; remove what is not needed, or set \
                 spec.ingressClassName to a controller that honours it"
            )
        })
    }

    /// The keys that are not honoured and pass a test. Charts repeat an annotation under several prefixes.
    fn others(self, test: fn(&str, &str) -> bool) -> Vec<&'a str> {
        let is_honoured = |key: &str, value: &str| {
            let name = key.split_once('/').map_or(key, |(_, name)| name);
            let is_known = HONOURED.split(' ').any(|one| one == name)
                || SNIPPETS.contains(&name) && Snippet::parse(value).is_some()
                || AUTH_TUNING.iter().any(|start| name.starts_with(start))
                    && self.get("auth-url").is_some();
            is_known && self.get(name) == Some(value.trim())
                || Https::from_annotation(key, value).is_some()
        };
        let all = self.0.metadata.annotations.iter().flatten();
        let found = all.filter(|(key, value)| !is_honoured(key, value) && test(key, value));
        found.map(|(key, _)| key.as_str()).collect()
    }
}

pub fn is_off(value: &str) -> bool {
    ["", "false", "off", "none", "0"].iter().any(|off| value.eq_ignore_ascii_case(off))
}

pub fn is_unenforced(key: &str, value: &str) -> bool {
    let (key, value) = (key.to_ascii_lowercase(), value.trim().to_ascii_lowercase());
    let (prefix, name) = key.split_once('/').unwrap_or(("", key.as_str()));
    if let Some((_, is_met)) = KNOWN.iter().find(|(known, _)| *known == name) {
        return !value.is_empty() && !is_met(&value);
    }
    let is_harmless = is_bystander(prefix)
        || key.starts_with(NGINX) && name.starts_with(MISTAKEN_LIMIT)
        || HARMLESS.split(' ').any(|start| name.starts_with(start));
    !asks_nothing(name, &value) && !is_harmless && looks_restrictive(prefix, name)
}

fn is_ignored(key: &str, value: &str) -> bool {
    let (prefix, name) = key.split_once('/').unwrap_or(("", key));
    let is_of_controller = has_any(prefix, CONTROLLERS) && !is_bystander(prefix)
        || prefix == "kubernetes.io" && name.starts_with("ingress.") && name != "ingress.class";
    let is_met = asks_nothing(name, value.trim())
        || BUFFERS.split(' ').any(|start| name.starts_with(start))
        // WebSockets work for every Service.
        || name == "websocket-services"
        || USUAL.contains(&(name, value.trim()));
    is_of_controller && !is_met && !is_unenforced(key, value)
}

fn is_bystander(prefix: &str) -> bool {
    BYSTANDERS.iter().any(|tool| prefix.ends_with(tool))
}

/// `allow-…: false` and `disable-…: false` turn a restriction on.
fn asks_nothing(name: &str, value: &str) -> bool {
    value.is_empty()
        || is_off(value) && !has_any(name, "allow disable skip bypass public anonymous")
}

fn looks_restrictive(prefix: &str, name: &str) -> bool {
    let words: Vec<_> = (name.split(['-', '_', '.']))
        .filter(|word| !matches!(*word, "author" | "authors" | "authored"))
        .collect();
    let joined = words.concat();
    has_any(&joined, STEMS)
        || WORDS.split(' ').any(|start| words.iter().any(|word| word.starts_with(start)))
        || prefix == "konghq.com" && name.starts_with("headers.")
        || has_any(prefix, CONTROLLERS) && has_any(&joined, CONTROLLER_STEMS)
}

fn has_any(text: &str, parts: &str) -> bool {
    parts.split_whitespace().any(|part| text.contains(part))
}

pub fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim)
}

/// The items of a list that is separated by commas, spaces or line breaks.
pub fn words(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').flat_map(str::split_whitespace)
}

/// Charts set such a list by default, and cert-manager puts one on the Ingresses of its challenges.
fn is_everybody(ranges: &str) -> bool {
    items(ranges).any(|range| range == "0.0.0.0/0")
}

fn is_public(entry_points: &str) -> bool {
    items(entry_points).all(|one| matches!(one, "web" | "websecure" | "http" | "https"))
}

/// Blocks, comments and quoted semicolons are not understood, so they count as restrictions.
fn is_tuning(snippet: &str) -> bool {
    let mut directives = snippet.split(';').map(str::trim).filter(|one| !one.is_empty());
    directives.all(|directive| TUNING.split(',').any(|start| directive.starts_with(start)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restrictions_are_told_from_other_annotations() {
        let nginx = |name: &str| format!("nginx.ingress.kubernetes.io/{name}");
        let restrictions = "auth-type auth-url auth-tls-secret whitelist-source-range limit-rps \
            denylist-source-range configuration-snippet enable-modsecurity ssl-passthrough \
            enable-owasp-core-rules block-user-agents";
        let of_others = "traefik.ingress.kubernetes.io/router.middlewares konghq.com/plugins \
            traefik.ingress.kubernetes.io/router.tls.options haproxy.org/allow-list \
            traefik.ingress.kubernetes.io/router.entrypoints haproxy.org/client-ca \
            haproxy-ingress.github.io/config-backend haproxy.router.openshift.io/ip_whitelist \
            alb.ingress.kubernetes.io/inbound-cidrs nginx.org/policies ingress.pomerium.io/policy \
            new.example/basicAuth new.example/waf-mode new.example/authorization rate-limit";
        let all = restrictions.split(' ').map(nginx).chain(of_others.split(' ').map(String::from));
        for key in all {
            assert!(is_unenforced(&key, "x") && !is_unenforced(&key, " "), "{key}");
        }
        let harmless = "rewrite-target ssl-redirect proxy-body-size backend-protocol use-regex \
            cors-allow-origin proxy-read-timeout enable-access-log service-upstream limit-rate \
            session-cookie-conditional-samesite-none proxy-ssl-verify upstream-hash-by";
        let of_others = "kubernetes.io/ingress.class helm.sh/resource-policy example.com/author \
            cert-manager.io/private-key-algorithm checksum/auth example.com/processor \
            meta.helm.sh/release-name kubernetes.io/ingress.allow-http kubernetes.io/tls-acme \
            field.cattle.io/publicEndpoints traefik.ingress.kubernetes.io/router.tls \
            traefik.ingress.kubernetes.io/router.tls.certresolver nginx.org/server-tokens \
            alb.ingress.kubernetes.io/ssl-policy ingress.kubernetes.io/referrer-policy";
        for key in harmless.split(' ').map(nginx).chain(of_others.split(' ').map(String::from)) {
            assert!(!is_unenforced(&key, "x"), "{key}");
        }
    }

    #[test]
    fn a_list_of_websocket_services_gets_no_warning() {
        assert!(!is_ignored("nginx.org/websocket-services", "chat"));
        assert!(is_ignored("nginx.org/grpc-services", "chat"));
    }

    #[test]
    fn values_that_restrict_nothing_pass() {
        for (name, open, closed) in [
            ("enable-modsecurity", "False", "true"),
            ("auth-tls-verify-client", "off", "optional"),
            ("whitelist-source-range", "0.0.0.0/0, ::/0", "10.0.0.0/0,::/0"),
            ("denylist-source-range", "", "0.0.0.0/0,::/0"),
            ("allowlist-source-range", "0.0.0.0/0", "10.0.0.0/0"),
            ("limit-rps", "0", "10"),
            ("server-snippet", "gzip on;\nadd_header A b;\n", "gzip on;\ndeny all;"),
            ("server-snippet", "proxy_set_header Upgrade $a;", "proxy_set_header X-User $a;"),
            ("disable-auth", "", "false"),
            ("router.entrypoints", "web,websecure", "web,office"),
            ("scheme", "internet-facing", "internal"),
        ] {
            let key = format!("ingress.kubernetes.io/{name}");
            assert!(!is_unenforced(&key, open) && is_unenforced(&key, closed), "{name}");
        }
    }
}
