//! The headers that a backend gets.

use http::header::{CONNECTION, CONTENT_LENGTH, COOKIE, HOST, TRAILER, TRANSFER_ENCODING, UPGRADE};
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::host::Host;
use crate::visitor::Visitor;

pub(crate) const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
pub(crate) const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
pub(crate) const FORWARDED_PORT: HeaderName = HeaderName::from_static("x-forwarded-port");
pub(crate) const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The headers that every request gets. With room for them, its map grows only once.
const ADDED_HEADERS: usize = 9;

/// `Proxy-Authorization` passes, as in nginx: this proxy does not use it, and a login service behind it may.
const HOP_BY_HOP: [&str; 6] =
    ["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"];
const WITHHELD: [&str; 3] = [
    // The proxy itself tells the client to continue.
    "expect",
    // Only announced trailers are sent on, and some backends merge them into the headers.
    "trailer",
    // CGI turns it into `HTTP_PROXY`, which sends the backend's own requests to the client's server.
    "proxy",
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
pub fn rewrite(headers: &mut HeaderMap, host: &Host, visitor: &Visitor) {
    remove_hop_by_hop(headers);
    let claims: Vec<_> = headers.keys().filter(|name| is_withheld(name)).cloned().collect();
    for name in claims {
        headers.remove(name);
    }
    // HTTP/2 may split the cookies, HTTP/1 may not.
    if headers.get_all(COOKIE).iter().nth(1).is_some() {
        let cookies: Vec<_> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
        let joined = HeaderValue::from_bytes(&cookies.join(&b"; "[..]));
        headers.insert(COOKIE, joined.expect("its parts are values"));
    }
    // Most clients spell the host as it is passed on, and their header needs no copy.
    let sent = headers.get(HOST).filter(|sent| sent.as_bytes() == host.authority.as_bytes());
    let host = sent.cloned().unwrap_or_else(|| host.header());
    let client = visitor.address_header();
    let scheme = HeaderValue::from_static(visitor.scheme);
    headers.reserve(ADDED_HEADERS);
    headers.insert(HOST, host.clone());
    headers.insert(FORWARDED_FOR, client.clone());
    headers.insert(FORWARDED_HOST, host);
    headers.insert(FORWARDED_PORT, visitor.port_header());
    headers.insert(FORWARDED_PROTO, scheme.clone());
    headers.insert(const { HeaderName::from_static("x-forwarded-scheme") }, scheme.clone());
    headers.insert(const { HeaderName::from_static("x-scheme") }, scheme);
    headers.insert(const { HeaderName::from_static("x-real-ip") }, client);
    headers.insert(REQUEST_ID, visitor.request_id.clone());
    for (name, value) in &visitor.vouched {
        headers.insert(name, value.clone());
    }
}

/// The protocols to which a client may upgrade. h2c, HTTP and TLS would carry requests that no rule has seen.
pub fn allowed_upgrade(headers: &HeaderMap) -> Option<HeaderValue> {
    let offer = headers.get(UPGRADE)?;
    let text = offer.to_str().ok()?.to_ascii_lowercase();
    let mut names = text.split([',', '/', ';', ' ', '\t']);
    let carries_http =
        text.contains("h2c") || names.any(|name| matches!(name, "h2" | "http" | "tls"));
    (!text.is_empty() && !carries_http).then(|| offer.clone())
}

fn is_withheld(name: &HeaderName) -> bool {
    WITHHELD.contains(&name.as_str()) || OF_PROXIES.iter().any(|start| begins_like(name, start))
}

/// CGI and its heirs do not tell `X_Real_IP` from `X-Real-IP`.
pub fn begins_like(name: &HeaderName, start: &str) -> bool {
    let name = name.as_str().as_bytes();
    let is_like =
        |(own, other): (u8, &u8)| own == *other || own == b'-' && !other.is_ascii_alphanumeric();
    start.len() <= name.len() && start.bytes().zip(name).all(is_like)
}

/// True for the headers that frame a message or belong to its connection.
pub fn is_of_transport(name: &HeaderName) -> bool {
    name == CONTENT_LENGTH || name == TRAILER || HOP_BY_HOP.contains(&name.as_str())
}

/// False if the body has a transfer coding that the proxy does not decode. The next hop
/// would get other bytes than were meant.
pub fn has_plain_framing(headers: &HeaderMap) -> bool {
    // Some gateways repeat the header, and still chunk only once.
    headers
        .get_all(TRANSFER_ENCODING)
        .iter()
        .all(|coding| coding.as_bytes().eq_ignore_ascii_case(b"chunked"))
}

pub fn remove_hop_by_hop(headers: &mut HeaderMap) {
    // One look at each name costs less than a search for each of the list.
    let is_hop = |name: &&HeaderName| HOP_BY_HOP.contains(&name.as_str());
    while let Some(name) = headers.keys().find(is_hop).cloned() {
        // The usual `keep-alive` names a header that goes anyway.
        let names_others =
            |list: &&HeaderValue| name == CONNECTION && list.as_bytes() != b"keep-alive";
        let lists: Vec<_> = headers.get_all(&name).iter().filter(names_others).cloned().collect();
        if name == TRANSFER_ENCODING {
            // The chunks have framed the body, so a length beside them may be wrong (RFC 9112, 6.3).
            headers.remove(CONTENT_LENGTH);
        }
        headers.remove(name);
        for named in lists.iter().flat_map(|list| list.to_str().unwrap_or_default().split(',')) {
            headers.remove(named.trim());
        }
    }
}
