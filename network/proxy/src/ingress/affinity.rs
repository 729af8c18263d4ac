//! `affinity: cookie`, which keeps a browser with one endpoint.
//!
//! The cookie has a [`HashKey`] and names its backend, so the proxy stores nothing. A forged one can only choose among
//! the endpoints of the rule and its canary.

use std::net::SocketAddr;

use http::header::USER_AGENT;
use http::{HeaderMap, HeaderName, HeaderValue};
use jiff::{SignedDuration, Timestamp};

use super::annotations::is_off;
use super::settings::{Reader, boolean, whole_number};
use super::variables::{Scope, cookie};
use crate::edge::backend::Backend;
use crate::edge::hashing::HashKey;

/// Parts of the `User-Agent` of browsers that reject or misread `SameSite=None`.
const OLD_BROWSERS: [&str; 5] =
    ["Chrome/4", "Chrome/5", "Chrome/6", "CPU iPhone OS 12", "iPad; CPU OS 12"];

pub struct Affinity {
    name: String,
    path: Option<String>,
    domain: Option<String>,
    same_site: Option<&'static str>,
    spares_old_browsers: bool,
    is_secure: bool,
    max_age: Option<u32>,
    expires: Option<u32>,
    /// New endpoints take no sessions from the others.
    is_persistent: bool,
    changes_on_failure: bool,
}

/// The content of a cookie.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Session {
    pub key: HashKey,
    backend: HashKey,
}

impl Session {
    pub fn new(key: HashKey, backend: &Backend) -> Self {
        Self { key, backend: HashKey::from_text(&backend.name) }
    }

    pub fn is_with(self, backend: &Backend) -> bool {
        self == Self::new(self.key, backend)
    }
}

impl Affinity {
    pub fn read(reader: &mut Reader<'_>) -> Option<Self> {
        if reader.get("affinity", is_by_cookie) != Some(true) {
            reader.report_unused("session-cookie-", "affinity");
            return None;
        }
        Some(Self {
            name: reader
                .get("session-cookie-name", name)
                .unwrap_or_else(|| "INGRESSCOOKIE".to_owned()),
            path: reader.get("session-cookie-path", attribute),
            domain: reader.get("session-cookie-domain", attribute),
            same_site: reader.get("session-cookie-samesite", same_site),
            spares_old_browsers: reader.get("session-cookie-conditional-samesite-none", boolean)
                == Some(true),
            is_secure: reader.get("session-cookie-secure", boolean) == Some(true),
            max_age: reader.get("session-cookie-max-age", whole_number),
            expires: reader.get("session-cookie-expires", whole_number),
            is_persistent: reader.get("affinity-mode", is_persistent) == Some(true),
            changes_on_failure: reader.get("session-cookie-change-on-failure", boolean)
                == Some(true),
        })
    }

    pub fn session(&self, headers: &HeaderMap) -> Option<Session> {
        let (key, backend) = str::from_utf8(cookie(headers, &self.name)?).ok()?.split_once('.')?;
        let parse = |text: &str| u64::from_str_radix(text, 16).ok().map(HashKey);
        Some(Session { key: parse(key)?, backend: parse(backend)? })
    }

    /// The session after `endpoint` has answered a request of it.
    pub fn settle(&self, session: Session, backend: &Backend, endpoint: SocketAddr) -> Session {
        let all = backend.endpoints();
        let has_failed = session.key.choose(&all).is_some_and(|at| all[at] != endpoint);
        let is_pinned = if has_failed { self.changes_on_failure } else { self.is_persistent };
        // Rules with other backends may share the cookie, and must not move each other's sessions.
        if is_pinned && session.is_with(backend) {
            Session { key: HashKey::pinned_to(endpoint), ..session }
        } else {
            session
        }
    }

    /// The value of `Set-Cookie`.
    pub fn cookie(
        &self,
        session: Session,
        scope: Scope<'_>,
        now: Timestamp,
    ) -> Option<HeaderValue> {
        let Scope { call, rule } = scope;
        let path = self.path.as_deref().unwrap_or_else(|| usual_path(&rule.written.path));
        let end =
            self.expires.and_then(|it| now.checked_add(SignedDuration::from_secs(it.into())).ok());
        let agent = call.head.headers.get(USER_AGENT).and_then(|it| it.to_str().ok());
        let is_spared = self.spares_old_browsers && agent.is_some_and(is_old_browser);
        let parts = [
            Some(format!("{}={:016x}.{:016x}", self.name, session.key.0, session.backend.0)),
            end.map(|end| format!("Expires={}", end.strftime("%a, %d %b %Y %H:%M:%S GMT"))),
            self.max_age.map(|seconds| format!("Max-Age={seconds}")),
            self.domain.as_ref().map(|domain| format!("Domain={domain}")),
            Some(format!("Path={path}")),
            (self.is_secure || call.asked.scheme == "https").then(|| "Secure".to_owned()),
            Some("HttpOnly".to_owned()),
            self.same_site
                .filter(|it| *it != "None" || !is_spared)
                .map(|it| format!("SameSite={it}")),
        ];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        HeaderValue::from_bytes(parts.join("; ").as_bytes()).ok()
    }
}

/// The path of the rule, or `/` if a browser would not match that, as with an expression.
fn usual_path(written: &str) -> &str {
    let path = written.trim_end_matches('/');
    let is_plain = path.chars().all(|one| one.is_ascii_alphanumeric() || "/-_.~".contains(one));
    if is_plain && !path.is_empty() { path } else { "/" }
}

fn is_old_browser(agent: &str) -> bool {
    OLD_BROWSERS.iter().any(|part| agent.contains(part))
        || agent.contains("Mac OS X 10_14") && agent.contains("Safari") && !agent.contains("Chrome")
}

fn is_by_cookie(text: &str) -> Result<bool, &'static str> {
    let is_on = text.eq_ignore_ascii_case("cookie");
    (is_on || is_off(text)).then_some(is_on).ok_or("cookie")
}

fn is_persistent(text: &str) -> Result<bool, &'static str> {
    match text.to_ascii_lowercase().as_str() {
        "persistent" => Ok(true),
        "balanced" => Ok(false),
        _ => Err("balanced or persistent"),
    }
}

fn same_site(text: &str) -> Result<&'static str, &'static str> {
    let found = ["None", "Lax", "Strict"].into_iter().find(|it| it.eq_ignore_ascii_case(text));
    found.ok_or("None, Lax or Strict")
}

fn name(text: &str) -> Result<String, &'static str> {
    text.parse::<HeaderName>().map(|_| text.to_owned()).map_err(|_| "letters, digits, - and _")
}

fn attribute(text: &str) -> Result<String, &'static str> {
    let is_valid = text.chars().all(|one| one.is_ascii_graphic() && one != ';');
    is_valid.then(|| text.to_owned()).ok_or("ASCII without spaces and semicolons")
}
