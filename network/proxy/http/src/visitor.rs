//! The client of a request, after the proxies in front that are trusted.
//!
//! Allow lists, rate limits, redirects, logs and the backend's headers all read this one value. Only network
//! policies judge the connection's peer, as they do for any other packet.

use std::net::IpAddr;
use std::sync::OnceLock;

use http::{HeaderMap, HeaderName, HeaderValue};

use crate::asked::Asked;
use crate::front::Trust;
use crate::headers::{FORWARDED_HOST, FORWARDED_PORT, FORWARDED_PROTO, REQUEST_ID, begins_like};
use crate::host::Host;

/// A longer `X-Request-ID` is replaced.
const MAX_REQUEST_ID_BYTES: usize = 200;

#[derive(Clone)]
pub struct Visitor {
    pub address: IpAddr,
    pub scheme: &'static str,
    /// The port in the URL that the client has used.
    pub port: u16,
    pub request_id: HeaderValue,
    /// True if a trusted proxy has passed the request on. The node's own ports then mean nothing to the client.
    pub is_proxied: bool,
    /// Headers of a trusted proxy that the backend gets too.
    pub(crate) vouched: Vec<(HeaderName, HeaderValue)>,
    texts: Option<Texts>,
}

/// An address and a port with their header values.
#[derive(Clone)]
pub struct Texts {
    address: (IpAddr, HeaderValue),
    port: (u16, HeaderValue),
}

/// The sender of a request's headers.
#[derive(Clone, Copy)]
pub enum Sender {
    /// The peer of the connection.
    Peer(IpAddr),
    /// The address that the peer has named by the PROXY protocol.
    Announced(IpAddr),
}

impl Visitor {
    /// Finds the client, and gives `asked` the scheme that the client has used. The header of
    /// [`Trust::client_header`] is removed, so that no backend believes a forged one.
    pub fn identify(
        trust: &Trust,
        sender: Sender,
        asked: &mut Asked,
        headers: &mut HeaderMap,
    ) -> Self {
        let (Sender::Peer(address) | Sender::Announced(address)) = sender;
        let mut visitor = Self {
            address: address.to_canonical(),
            scheme: asked.scheme,
            port: asked.host.port(asked.scheme),
            request_id: request_id(headers),
            is_proxied: matches!(sender, Sender::Announced(_)),
            vouched: Vec::new(),
            texts: None,
        };
        if trust.believes_headers_of(address) {
            visitor.believe(trust, &asked.host, headers);
            asked.scheme = visitor.scheme;
        }
        if let Some(name) = &trust.client_header {
            let is_alike =
                |own: &&HeaderName| own.as_str().len() == name.len() && begins_like(own, name);
            let claims: Vec<HeaderName> = headers.keys().filter(is_alike).cloned().collect();
            for claim in claims {
                headers.remove(claim);
            }
        }
        visitor
    }

    /// The port at which this client reaches HTTPS, which the node serves at `bound`.
    pub fn https_port(&self, bound: u16) -> u16 {
        if self.is_proxied { 443 } else { bound }
    }

    /// Takes the header values of the connection's `first` request. Only behind a proxy do later ones differ.
    pub fn reuse(&mut self, first: &OnceLock<Texts>) {
        let first = first.get_or_init(|| Texts {
            address: (self.address, self.address_header()),
            port: (self.port, self.port_header()),
        });
        self.texts = Some(first.clone());
    }

    pub(crate) fn address_header(&self) -> HeaderValue {
        match &self.texts {
            Some(Texts { address: (address, text), .. }) if *address == self.address => {
                text.clone()
            }
            _ => {
                HeaderValue::try_from(self.address.to_string()).expect("an address is plain ASCII")
            }
        }
    }

    pub(crate) fn port_header(&self) -> HeaderValue {
        match &self.texts {
            Some(Texts { port: (port, text), .. }) if *port == self.port => text.clone(),
            _ => self.port.into(),
        }
    }

    fn believe(&mut self, trust: &Trust, host: &Host, headers: &HeaderMap) {
        if let Some(client) = trust.named_client(headers) {
            self.address = client;
            self.is_proxied = true;
            if let Some(Ok(name)) = trust.client_header.as_deref().map(str::parse::<HeaderName>) {
                self.vouched.push((name, self.address_header()));
            }
        }
        if let Some(scheme) = last_item(headers, FORWARDED_PROTO) {
            let is_secure = ["https", "wss"].iter().any(|name| scheme.eq_ignore_ascii_case(name));
            self.scheme = if is_secure { "https" } else { "http" };
            self.is_proxied = true;
        }
        let outer_host = last_item(headers, FORWARDED_HOST).and_then(Host::parse);
        let port = last_item(headers, FORWARDED_PORT).and_then(|port| port.parse().ok());
        self.port = port.unwrap_or_else(|| outer_host.as_ref().unwrap_or(host).port(self.scheme));
        self.vouched.extend(outer_host.map(|host| (FORWARDED_HOST, host.header())));
        for (name, value) in headers {
            let name = match name.as_str().strip_prefix("x-forwarded-") {
                None | Some("host" | "port" | "proto" | "scheme") => continue,
                Some("for") => HeaderName::from_static("x-original-forwarded-for"),
                Some(_) => name.clone(),
            };
            self.vouched.push((name, value.clone()));
        }
    }
}

/// The item that the nearest proxy has written.
fn last_item(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    let line = headers.get_all(name).iter().next_back()?;
    line.to_str().unwrap_or_default().rsplit(',').next().map(str::trim)
}

/// As in ingress-nginx, any client may choose the ID.
fn request_id(headers: &HeaderMap) -> HeaderValue {
    match headers.get(REQUEST_ID) {
        Some(id) if (1..=MAX_REQUEST_ID_BYTES).contains(&id.len()) => id.clone(),
        _ => {
            let bits = rand::random::<u128>();
            let digits: [u8; 32] = std::array::from_fn(|place| {
                b"0123456789abcdef"[(bits >> (4 * place)) as usize % 16]
            });
            HeaderValue::from_bytes(&digits).expect("digits are plain ASCII")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::front::parse_range;
    use crate::headers::{FORWARDED_FOR, rewrite};

    /// The headers that the backend gets if 10.0.0.0/8 is trusted.
    fn forwarded(client_header: Option<&str>, peer: &str, lines: &str) -> HeaderMap {
        let trust = Trust {
            by_headers: vec![parse_range("10.0.0.0/8").unwrap()],
            client_header: client_header.map(str::to_owned),
            by_protocol: Vec::new(),
        };
        let mut request = http::Request::get("/").header("host", "h");
        for (name, value) in lines.split('|').filter_map(|line| line.split_once('=')) {
            request = request.header(name.replace('*', "x-forwarded-"), value.as_bytes());
        }
        let mut request = request.body(()).unwrap();
        let mut asked = Asked::of(&request, "http").unwrap();
        let sender = Sender::Peer(peer.parse().unwrap());
        let visitor = Visitor::identify(&trust, sender, &mut asked, request.headers_mut());
        assert_eq!(asked.scheme, visitor.scheme);
        rewrite(request.headers_mut(), &asked.host, &visitor);
        request.headers().clone()
    }

    #[test]
    fn only_a_trusted_proxy_names_the_client() {
        for (peer, lines, expected) in [
            ("192.0.2.1", "*for=10.1.1.1|*proto=https|*host=o|*port=1", "192.0.2.1 http h 80"),
            ("10.0.0.1", "", "10.0.0.1 http h 80"),
            ("::ffff:10.0.0.1", "*for=192.0.2.7|*proto=HTTPS", "192.0.2.7 https h 443"),
            ("10.0.0.1", "*for=10.9.9.9, 192.0.2.7, 10.0.0.2", "192.0.2.7 http h 80"),
            ("10.0.0.1", "*for=192.0.2.9|*for=192.0.2.7:55", "192.0.2.7 http h 80"),
            ("10.0.0.1", "*for=é, [2001:db8::1]:5", "2001:db8::1 http h 80"),
            ("10.0.0.1", "*for=10.0.0.3, 10.0.0.2", "10.0.0.3 http h 80"),
            ("10.0.0.1", "*for=10.0.0.3, unknown", "192.0.0.8 http h 80"),
            ("10.0.0.1", "x-real-ip=192.0.2.7", "192.0.0.8 http h 80"),
            ("10.0.0.1", "*proto=https, http|*host=o:81", "10.0.0.1 http o:81 81"),
            ("10.0.0.1", "*host=a/b|*port=8443", "10.0.0.1 http h 8443"),
        ] {
            let headers = forwarded(None, peer, lines);
            let names = [FORWARDED_FOR, FORWARDED_PROTO, FORWARDED_HOST, FORWARDED_PORT];
            let found = names.map(|name| headers[name].to_str().unwrap());
            assert_eq!(found.join(" "), expected, "{peer} {lines}");
        }
    }

    #[test]
    fn the_clients_of_one_connection_have_their_own_address_and_port() {
        let first = OnceLock::new();
        for (address, port) in [("192.0.2.1", "81"), ("192.0.2.2", "81"), ("192.0.2.1", "82")] {
            let request = http::Request::get("/").header("host", format!("h:{port}"));
            let mut request = request.body(()).unwrap();
            let mut asked = Asked::of(&request, "http").unwrap();
            let sender = Sender::Peer(address.parse().unwrap());
            let mut visitor =
                Visitor::identify(&Trust::default(), sender, &mut asked, request.headers_mut());
            visitor.reuse(&first);
            assert_eq!(visitor.address_header(), address);
            assert_eq!(visitor.port_header(), port);
        }
    }

    #[test]
    fn a_named_header_replaces_the_list_and_cannot_be_forged() {
        for (peer, lines, client, is_passed) in [
            ("10.0.0.1", "cf-ip=192.0.2.7|*for=192.0.2.9", "192.0.2.7", true),
            ("10.0.0.1", "*for=192.0.2.9", "192.0.0.8", true),
            ("192.0.2.1", "cf-ip=10.1.1.1|cf_ip=10.1.1.1", "192.0.2.1", false),
        ] {
            let headers = forwarded(Some("cf-ip"), peer, lines);
            assert_eq!(headers["x-real-ip"], client);
            assert_eq!(headers.get("cf-ip"), headers.get("x-real-ip").filter(|_| is_passed));
            assert!(!headers.contains_key("cf_ip"));
        }
    }

    #[test]
    fn further_forwarded_headers_pass_only_from_a_trusted_proxy() {
        assert_eq!(forwarded(None, "10.0.0.1", "*prefix=/a")["x-forwarded-prefix"], "/a");
        assert!(!forwarded(None, "192.0.2.1", "*prefix=/a").contains_key("x-forwarded-prefix"));
    }

    #[test]
    fn a_request_keeps_its_id_or_gets_a_new_one() {
        let id = |lines: &str| forwarded(None, "192.0.2.1", lines)[REQUEST_ID].clone();
        assert_eq!(id("x-request-id=own"), "own");
        assert_eq!(id(&format!("x-request-id={}", "x".repeat(201))).len(), 32);
        assert_ne!(id(""), id(""));
    }
}
