//! The filter CORS: the origins whose pages may read a response.

use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
    ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method};

use super::filters::value;
use super::hosts::{self, covers};
use super::views::{self, List, Text};

pub struct Cors {
    origins: List<Text>,
    methods: Option<HeaderValue>,
    headers: Option<HeaderValue>,
    exposed: Option<HeaderValue>,
    allows_credentials: bool,
    max_age: HeaderValue,
}

/// The scheme, host and port.
fn parts(origin: &str) -> Option<(&str, &str, &str)> {
    let (scheme, authority) = origin.split_once("://")?;
    let usual = if scheme == "https" { "443" } else { "80" };
    let (host, port) = authority
        .rsplit_once(':')
        .filter(|_| !authority.ends_with(']'))
        .unwrap_or((authority, usual));
    Some((scheme, host, port))
}

fn allows(pattern: &str, origin: &str) -> bool {
    let both = parts(pattern).zip(parts(origin));
    pattern == "*"
        || both.is_some_and(|(own, it)| {
            (own.0, own.2) == (it.0, it.2) && covers(hosts::key(own.1), it.1)
        })
}

pub fn is_preflight(head: &Parts) -> bool {
    head.method == Method::OPTIONS
        && [ORIGIN, ACCESS_CONTROL_REQUEST_METHOD]
            .iter()
            .all(|name| head.headers.contains_key(name))
}

impl Cors {
    pub fn read(view: &views::Cors) -> Result<Self, String> {
        let list = |all: &[Text]| (!all.is_empty()).then(|| value(&all.join(", "))).transpose();
        Ok(Self {
            origins: view.allow_origins.iter().map(|it| it.to_ascii_lowercase().into()).collect(),
            methods: list(&view.allow_methods)?,
            headers: list(&view.allow_headers)?,
            exposed: list(&view.expose_headers)?,
            allows_credentials: view.allow_credentials,
            max_age: view.max_age.unwrap_or(5).into(),
        })
    }

    /// Replaces the backend's own verdict. True if the origin is allowed.
    pub fn mark(&self, origin: Option<&HeaderValue>, answer: &mut HeaderMap) -> bool {
        answer.remove(ACCESS_CONTROL_ALLOW_ORIGIN);
        answer.remove(ACCESS_CONTROL_ALLOW_CREDENTIALS);
        answer.append(VARY, HeaderValue::from_static("Origin"));
        let is_allowed = |origin: &&HeaderValue| {
            origin.to_str().is_ok_and(|origin| self.origins.iter().any(|it| allows(it, origin)))
        };
        let Some(origin) = origin.filter(is_allowed) else { return false };
        answer.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        if self.allows_credentials {
            answer.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
        }
        // With credentials, browsers take the star for the name of a header.
        if let Some(all) = self.exposed.clone().filter(|all| all != "*" || !self.allows_credentials)
        {
            answer.insert(ACCESS_CONTROL_EXPOSE_HEADERS, all);
        }
        true
    }

    /// The headers of the answer to a preflight. A star stands for what the client asks.
    pub fn preflight(&self, request: &HeaderMap) -> HeaderMap {
        let mut answer = HeaderMap::new();
        if !self.mark(request.get(ORIGIN), &mut answer) {
            return answer;
        }
        for (name, allowed, asked) in [
            (ACCESS_CONTROL_ALLOW_METHODS, &self.methods, ACCESS_CONTROL_REQUEST_METHOD),
            (ACCESS_CONTROL_ALLOW_HEADERS, &self.headers, ACCESS_CONTROL_REQUEST_HEADERS),
        ] {
            let list = allowed
                .as_ref()
                .and_then(|all| if all == "*" { request.get(asked) } else { Some(all) });
            answer.extend(list.map(|list| (name, list.clone())));
        }
        answer.insert(ACCESS_CONTROL_MAX_AGE, self.max_age.clone());
        answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_needs_the_same_scheme_and_port() {
        for (pattern, origin, expected) in [
            ("https://a.test", "https://a.test:443", true),
            ("https://a.test", "http://a.test", false),
            ("https://a.test", "https://a.test:8443", false),
            ("https://*.a.test", "https://x.y.a.test", true),
            ("https://*.a.test", "https://xa.test", false),
            ("https://*", "https://b.test", true),
            ("https://a.test", "null", false),
            ("*", "null", true),
        ] {
            assert_eq!(allows(pattern, origin), expected, "{pattern} {origin}");
        }
    }
}
