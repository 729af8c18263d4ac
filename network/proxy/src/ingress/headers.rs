//! The headers that a backend gets.

use std::net::IpAddr;

use http::header::{CONNECTION, COOKIE, TRAILER};
use http::{HeaderMap, HeaderName, HeaderValue};

use super::host::Host;

const HOP_BY_HOP: [&str; 7] = [
    "connection",
    "keep-alive",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "transfer-encoding",
    "upgrade",
];
/// Beginnings of the headers that backends believe because only a proxy should set them. Some frameworks
/// route by `X-Original-URL` or `X-Rewrite-URL` in place of the path.
const OF_PROXIES: [&str; 12] = [
    "client-ip",
    "forwarded",
    "ssl-client-",
    "true-client-ip",
    "x-client-ip",
    "x-forwarded",
    "x-original-forwarded-",
    "x-original-host",
    "x-original-ur",
    "x-real-ip",
    "x-rewrite-url",
    "x-scheme",
];

/// A client's claims about its own origin are replaced, not extended.
pub fn rewrite(headers: &mut HeaderMap, scheme: &str, host: &Host, client: IpAddr) {
    remove_hop_by_hop(headers);
    // Only announced trailers are sent on, and some backends merge them into the headers.
    headers.remove(TRAILER);
    // CGI turns it into `HTTP_PROXY`, which sends the backend's own requests to the client's server.
    headers.remove("proxy");
    let claims: Vec<_> = headers.keys().filter(|name| is_of_proxies(name)).cloned().collect();
    for name in claims {
        headers.remove(name);
    }
    // HTTP/2 may split the cookies, HTTP/1 may not.
    let cookies: Vec<_> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    let cookies = cookies.join(&b"; "[..]);
    let client = client.to_canonical().to_string();
    for (name, value) in [
        ("cookie", &cookies[..]),
        ("host", host.authority.as_bytes()),
        ("x-forwarded-for", client.as_bytes()),
        ("x-forwarded-host", host.authority.as_bytes()),
        ("x-forwarded-proto", scheme.as_bytes()),
        ("x-real-ip", client.as_bytes()),
    ] {
        match HeaderValue::from_bytes(value) {
            Ok(value) if !value.is_empty() => headers.insert(name, value),
            _ => headers.remove(name),
        };
    }
}

/// CGI and its heirs do not tell `X_Real_IP` from `X-Real-IP`.
fn is_of_proxies(name: &HeaderName) -> bool {
    let name = name.as_str().replace(|one: char| !one.is_ascii_alphanumeric(), "-");
    OF_PROXIES.iter().any(|start| name.starts_with(start))
}

pub fn remove_hop_by_hop(headers: &mut HeaderMap) {
    let lists: Vec<_> = headers.get_all(CONNECTION).iter().cloned().collect();
    let named = lists.iter().flat_map(|list| list.to_str().unwrap_or_default().split(','));
    for name in named.chain(HOP_BY_HOP) {
        headers.remove(name.trim());
    }
}
