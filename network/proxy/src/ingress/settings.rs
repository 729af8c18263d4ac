//! The annotations of ingress-nginx that the proxy honours, parsed.
//!
//! A restriction with a bad value closes the Ingress. Any other annotation with one is left out. Both get an event.

use std::sync::Arc;
use std::time::Duration;

use http::uri::Authority;
use http::{HeaderName, StatusCode};
use proxy_http::transport::{Scheme, Timeouts, Way};

use super::access::Access;
use super::affinity::Affinity;
use super::annotations::{Annotations, NGINX, is_off};
use super::backend_tls::TlsOptions;
use super::canary::Split;
use super::cors::Cors;
use super::edits::{Action, Edit};
use super::error_pages::ErrorPages;
use super::https_only::Https;
use super::links::Links;
use super::nginx_defaults;
use super::passthrough::Passthrough;
use super::passwords::UserSecret;
use super::relocation::Relocation;
use super::rewrite::Template;
use super::routes::Warning;
use super::snippet::{SNIPPETS, Snippet};
use super::throttle::Throttle;
use super::variables::Text;
use super::views::Ingress;
use crate::edge::backend::Backend;
use crate::edge::budget::Expressions;

/// Beginnings of names, each with the annotation without which it does nothing.
const OPTIONS: [(&str, &str); 7] = [
    ("affinity-mode", "affinity"),
    ("auth-always-set-cookie", "auth-url"),
    ("auth-request-redirect", "auth-url"),
    ("auth-signin-redirect-param", "auth-signin"),
    ("auth-tls-", "auth-tls-secret"),
    ("permanent-redirect-code", "permanent-redirect"),
    ("temporal-redirect-code", "temporal-redirect"),
];

pub struct Settings {
    /// `None` if the Ingress is not served.
    pub access: Option<Access>,
    /// `None` if the Ingress is no canary.
    pub canary: Option<Arc<Split>>,
    pub has_nginx_defaults: bool,
    pub https: Https,
    pub passthrough: Passthrough,
    pub has_access_log: bool,
    pub is_regex: bool,
    pub rewrite: Option<Template>,
    pub redirect: Option<(StatusCode, Template)>,
    pub app_root: Option<Template>,
    pub scheme: Scheme,
    pub max_body: Option<u64>,
    /// True if uploads are received in full first. `None` leaves that to the node's setting.
    pub buffers: Option<bool>,
    pub timeouts: Timeouts,
    pub headers: Snippet,
    pub relocation: Relocation,
    pub cors: Option<Box<Cors>>,
    pub affinity: Option<Box<Affinity>>,
    pub hash_by: Option<Text>,
    pub throttle: Option<Throttle>,
    pub error_pages: Option<ErrorPages>,
    backend_tls: Option<TlsOptions>,
}

/// Parses a value, or tells what is expected.
pub type Parse<T> = fn(&str) -> Result<T, &'static str>;

pub struct Reader<'a> {
    pub annotations: Annotations<'a>,
    pub warnings: Vec<Warning>,
}

impl Settings {
    /// `secret` finds a Secret in the namespace of the Ingress.
    pub fn read(
        ingress: &Ingress,
        expressions: &Expressions,
        links: Links,
        secret: impl Fn(&str) -> Option<Arc<UserSecret>>,
    ) -> (Self, Vec<Warning>) {
        let annotations = Annotations(ingress);
        let mut reader = Reader { annotations, warnings: links.warnings };
        let scheme = reader.get("backend-protocol", Scheme::parse).unwrap_or_default();
        let mut unenforced = annotations.unenforced();
        unenforced.extend(links.unenforced);
        let passthrough = Passthrough::read(annotations, &mut unenforced);
        let access = Access::read(annotations, secret).map(|mut access| {
            access.auth_service = links.auth_service;
            access.client_check = links.client_check;
            access
        });
        let access = access.map_err(|why| unenforced.push(format!("not served: {why}"))).ok();
        let rewrite = reader.get("rewrite-target", Template::parse);
        let settings = Self {
            access: access.filter(|_| unenforced.is_empty()),
            canary: Split::read(&mut reader, expressions).map(Arc::new),
            has_nginx_defaults: nginx_defaults::apply_to(ingress),
            https: reader.https(),
            passthrough,
            has_access_log: reader.get("enable-access-log", boolean) != Some(false),
            is_regex: reader.get("use-regex", boolean) == Some(true) || rewrite.is_some(),
            rewrite,
            redirect: reader.redirect(),
            app_root: reader.get("app-root", app_root),
            scheme,
            max_body: reader.get("proxy-body-size", size).filter(|bytes| *bytes > 0),
            buffers: reader.get("proxy-request-buffering", on_or_off),
            timeouts: Timeouts {
                connect: reader
                    .get("proxy-connect-timeout", seconds)
                    .unwrap_or(Timeouts::USUAL.connect),
                send: reader.get("proxy-send-timeout", seconds).unwrap_or(Timeouts::USUAL.send),
                read: reader.get("proxy-read-timeout", seconds).unwrap_or(Timeouts::USUAL.read),
            },
            headers: reader.headers(links.response_headers),
            relocation: Relocation::read(&mut reader),
            cors: Cors::read(&mut reader).map(Box::new),
            affinity: Affinity::read(&mut reader).map(Box::new),
            hash_by: reader.get("upstream-hash-by", Text::parse),
            throttle: Throttle::read(&mut reader),
            error_pages: links.error_pages,
            backend_tls: links.backend_tls,
        };
        if let Some(access) = &settings.access {
            reader.report_idle_options(access, scheme);
        }
        let mut warnings = reader.warnings;
        warnings.extend(unenforced.into_iter().map(|why| ("UnenforcedRestriction", why)));
        warnings.extend(annotations.ignored().map(|why| ("IgnoredAnnotation", why)));
        (settings, warnings)
    }

    /// True if every request is sent to another URL, and no password is asked for first.
    pub fn only_redirects(&self) -> bool {
        self.redirect.is_some() && !self.access.as_ref().is_some_and(Access::has_login)
    }

    /// True if the backend gets a client certificate, or a header from a snippet, which may be a token.
    pub fn may_send_credentials(&self) -> bool {
        let is_address = |edit: &Edit| matches!(edit.name.as_str(), "host" | "x-forwarded-prefix");
        self.backend_tls.as_ref().is_some_and(|tls| tls.has_client_certificate)
            || !self.headers.request.iter().all(is_address)
    }

    /// The properties of connections to a backend of the Ingress.
    pub fn way(&self, backend: &Backend) -> Way {
        let mut way = backend.way(self.scheme);
        if let Some(options) = &self.backend_tls {
            options.apply(&mut way);
        }
        way
    }
}

impl Reader<'_> {
    pub fn get<T>(&mut self, name: &str, parse: Parse<T>) -> Option<T> {
        let parsed = parse(self.annotations.get(name)?);
        if let Err(expected) = &parsed {
            self.warn(name, &format!("has no effect: use {expected}"));
        }
        parsed.ok()
    }

    /// `fault` continues a sentence about the annotation.
    pub fn warn(&mut self, name: &str, fault: &str) {
        self.warnings.push(("InvalidAnnotation", format!("the annotation {NGINX}{name} {fault}")));
    }

    /// Warns if an annotation whose name has this beginning is set, and `needed` is not.
    pub fn report_unused(&mut self, start: &str, needed: &str) {
        let annotations = self.annotations;
        let all = annotations.0.metadata.annotations.iter().flatten();
        let mut names = all
            .filter(|(_, value)| !is_off(value.trim()))
            .filter_map(|(key, _)| key.strip_prefix(NGINX));
        if let Some(name) = names.find(|name| name.starts_with(start))
            && annotations.get(needed).is_none()
        {
            self.warn(name, &format!("has no effect without {needed}"));
        }
    }

    fn report_idle_options(&mut self, access: &Access, scheme: Scheme) {
        for (start, needed) in OPTIONS {
            self.report_unused(start, needed);
        }
        let no_limit = access.limits.is_none().then_some("without limit-rps or limit-rpm");
        let no_tls = (!scheme.has_tls()).then_some("unless backend-protocol is HTTPS or GRPCS");
        for (name, why) in [
            ("auth-cache-key", Some("here, where every request is checked")),
            ("limit-allowlist", no_limit),
            ("limit-burst-multiplier", no_limit),
            ("limit-whitelist", no_limit),
            ("proxy-ssl-name", no_tls),
            ("proxy-ssl-secret", no_tls),
            ("proxy-ssl-verify", no_tls),
        ] {
            if let Some(why) = why
                && self.annotations.get(name).is_some_and(|value| !is_off(value))
            {
                self.warn(name, &format!("has no effect {why}"));
            }
        }
    }

    fn https(&mut self) -> Https {
        let own = match ["force-ssl-redirect", "ssl-redirect"].map(|name| self.get(name, boolean)) {
            [Some(true), _] => Https::AllHosts,
            [_, Some(true)] => Https::HostsWithTls,
            [_, Some(false)] => Https::Optional,
            [_, None] => Https::Usual,
        };
        let all = self.annotations.0.metadata.annotations.iter().flatten();
        all.filter_map(|(key, value)| Https::from_annotation(key, value)).fold(own, Https::max)
    }

    fn redirect(&mut self) -> Option<(StatusCode, Template)> {
        let mut read = |name: &str, usual: StatusCode| {
            let target = self.get(name, url)?;
            Some((self.get(&format!("{name}-code"), redirection).unwrap_or(usual), target))
        };
        read("temporal-redirect", StatusCode::FOUND)
            .or_else(|| read("permanent-redirect", StatusCode::MOVED_PERMANENTLY))
    }

    /// A snippet that is not understood is left to [`Annotations::unenforced`] and [`Annotations::ignored`].
    fn headers(&mut self, custom: Vec<Edit>) -> Snippet {
        let mut all = Snippet::default();
        for (name, value) in [
            ("host", self.get("upstream-vhost", authority)),
            ("x-forwarded-prefix", self.get("x-forwarded-prefix", Text::parse)),
        ] {
            let name = HeaderName::from_static(name);
            all.request.extend(value.map(|value| Edit { name, value, action: Action::Replace }));
        }
        for snippet in
            SNIPPETS.iter().filter_map(|name| Snippet::parse(self.annotations.get(name)?))
        {
            all.request.extend(snippet.request);
            all.response.extend(snippet.response);
        }
        all.response.extend(custom);
        all
    }
}

/// True if the paths of the Ingress may be regular expressions.
pub fn is_regex(annotations: Annotations<'_>) -> bool {
    annotations.get("use-regex").map(boolean) == Some(Ok(true))
        || annotations.get("rewrite-target").is_some()
}

pub fn whole_number(text: &str) -> Result<u32, &'static str> {
    text.parse().map_err(|_| "a whole number from 0 on")
}

/// The spellings of Go's `ParseBool`.
pub fn boolean(text: &str) -> Result<bool, &'static str> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" => Ok(true),
        "false" | "f" | "0" => Ok(false),
        _ => Err("true or false"),
    }
}

pub fn on_or_off(text: &str) -> Result<bool, &'static str> {
    match text.to_ascii_lowercase().as_str() {
        "on" => Ok(true),
        "off" => Ok(false),
        other => boolean(other).map_err(|_| "on or off"),
    }
}

pub fn size(text: &str) -> Result<u64, &'static str> {
    let text = text.to_ascii_lowercase();
    let units = [('k', 1 << 10), ('m', 1 << 20), ('g', 1 << 30)];
    let scaled = units.into_iter().find_map(|(unit, by)| Some((text.strip_suffix(unit)?, by)));
    let (digits, factor) = scaled.unwrap_or((text.as_str(), 1));
    let bytes = digits.parse::<u64>().ok().and_then(|number| number.checked_mul(factor));
    bytes.ok_or("a number of bytes, alone or with k, m or g; 0 sets no limit")
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let number = text.strip_suffix('s').unwrap_or(text).parse::<u32>().ok().filter(|it| *it > 0);
    number.map(|number| Duration::from_secs(number.into())).ok_or("a positive number of seconds")
}

fn redirection(text: &str) -> Result<StatusCode, &'static str> {
    let code = text.parse::<StatusCode>().ok();
    code.filter(|code| (300..=308).contains(&code.as_u16())).ok_or("a code from 300 to 308")
}

fn url(text: &str) -> Result<Template, &'static str> {
    let template = Template::parse(text)?;
    template.is_url().then_some(template).ok_or("a URL that begins with http:// or https://")
}

fn app_root(text: &str) -> Result<Template, &'static str> {
    match text.starts_with('/') && text != "/" {
        true => Template::parse(text),
        false => Err("a path below /"),
    }
}

fn authority(text: &str) -> Result<Text, &'static str> {
    let is_valid =
        text.replace(['$', '{', '}'], "").parse::<Authority>().is_ok() && !text.contains('@');
    if is_valid { Text::parse(text) } else { Err("a host, with or without a port") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingress::routes_test::{ingress, spec};

    #[test]
    fn a_bad_or_foreign_annotation_is_named_and_only_a_restriction_closes() {
        let (invalid, closed) = ("InvalidAnnotation", "UnenforcedRestriction");
        for (annotations, reason, named) in [
            ("proxy-body-size=8M|proxy-read-timeout=600|ssl-redirect=False", "", ""),
            ("proxy-buffering=off|enable-cors=false|auth-realm=x|example.com/a=b", "", ""),
            ("ssl-redirect=true|ingress.kubernetes.io/ssl-redirect=true", "", ""),
            ("proxy-body-size=8Mi", invalid, "proxy-body-size"),
            ("proxy-body-size=99999999999999999g", invalid, "proxy-body-size"),
            ("proxy-read-timeout=0", invalid, "proxy-read-timeout"),
            ("backend-protocol=FCGI", invalid, "GRPCS"),
            ("permanent-redirect=https://a.test/\r\nx: y", invalid, "permanent-redirect"),
            ("temporal-redirect=https://a.test|temporal-redirect-code=200", invalid, "-code"),
            ("rewrite-target=/$http_cookie", invalid, "rewrite-target"),
            ("upstream-vhost=a\nb", invalid, "upstream-vhost"),
            ("canary=true|canary-weight=5|canary-by-header=x|canary-by-cookie=c", "", ""),
            ("canary=yes", invalid, "true or false"),
            ("canary-weight=5", invalid, "without canary:"),
            ("canary=true|canary-weight=5%", invalid, "canary-weight"),
            ("canary=true|canary-weight-total=0", invalid, "canary-weight-total"),
            ("canary=true|canary-by-header-value=v", invalid, "without canary-by-header"),
            ("canary=true|canary-by-header=x|canary-by-header-pattern=(", invalid, "-pattern"),
            ("app-root=/", invalid, "app-root"),
            ("load-balance=ewma", "IgnoredAnnotation", "load-balance"),
            ("enable-cors=true|cors-allow-origin=a.test", invalid, "cors-allow-origin"),
            ("session-cookie-name=a", invalid, "without affinity"),
            ("affinity=cookie|session-cookie-path=/;a", invalid, "session-cookie-path"),
            ("configuration-snippet=more_set_headers 'A: b; c';", "", ""),
            ("configuration-snippet=add_header A b; deny all;", closed, "configuration-snippet"),
            ("server-snippet=gzip on;", "IgnoredAnnotation", "server-snippet"),
            ("haproxy.org/path-rewrite=/", "IgnoredAnnotation", "haproxy.org/path-rewrite"),
            ("whitelist-source-range=10.0.0.0/8,office", closed, "whitelist-source-range"),
            ("denylist-source-range=10.0.0.0/33", closed, "denylist-source-range"),
            ("haproxy.org/whitelist-source-range=10.0.0.0/8", closed, "haproxy.org"),
            ("auth-type=basic|auth-secret=missing", closed, "auth-type"),
            ("auth-type=basic|auth-secret=other/users", closed, "namespace"),
            ("auth-type=digest|auth-secret=users", closed, "auth-type"),
            ("auth-secret=users", closed, "auth-type"),
            ("rate-limit=9|rate-limit-window=1d", "IgnoredAnnotation", "rate-limit-window"),
            ("haproxy.org/rate-limit-requests=9", closed, "haproxy.org"),
            ("auth-tls-verify-depth=2", invalid, "without auth-tls-secret"),
            ("limit-whitelist=192.0.2.1", invalid, "without limit-rps"),
            ("proxy-ssl-verify=on", invalid, "backend-protocol"),
            ("limit-rps=1.5", closed, "limit-rps"),
        ] {
            let (settings, warnings) = Settings::read(
                &ingress("n", annotations, spec("h/")),
                &Expressions::default(),
                Links::default(),
                |_| None,
            );
            let (found, message) = warnings.into_iter().next().unwrap_or_default();
            assert!(found == reason && message.contains(named), "{annotations}: {found} {message}");
            assert_eq!(settings.access.is_none(), reason == closed, "{annotations}");
        }
    }
}
