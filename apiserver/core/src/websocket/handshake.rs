//! The opening handshake of RFC 6455, and Kubernetes' sub-protocols.

use http::header::{CONNECTION, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE};
use http::{HeaderMap, HeaderName};
use resources::Status;
use resources::status::Reason;
use websocket_server::words;

/// Prefix of the sub-protocol that carries a bearer token: browsers cannot set other headers.
const BEARER_PREFIX: &str = "base64url.bearer.authorization.k8s.io.";

const BINARY: &str = "binary.k8s.io";
const BASE64: &str = "base64.binary.k8s.io";

/// True if a request asks for a WebSocket.
pub fn is_asked(headers: &HeaderMap) -> bool {
    let has = |name: HeaderName, wanted: &str| {
        words(headers, name).any(|word| word.eq_ignore_ascii_case(wanted))
    };
    has(UPGRADE, "websocket") && has(CONNECTION, "upgrade")
}

/// The encoded bearer token among the sub-protocols.
pub fn bearer_protocol(headers: &HeaderMap) -> Option<&str> {
    words(headers, SEC_WEBSOCKET_PROTOCOL).find_map(|word| word.strip_prefix(BEARER_PREFIX))
}

/// Keeps the client's token from the server that a request is relayed to.
pub fn remove_bearer_protocol(headers: &mut HeaderMap) {
    let others = offered(headers).collect::<Vec<_>>().join(", ");
    headers.remove(SEC_WEBSOCKET_PROTOCOL);
    if let Some(others) = others.parse().ok().filter(|_| !others.is_empty()) {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, others);
    }
}

/// The sub-protocols that the client offers, without the one that is a credential.
fn offered(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    words(headers, SEC_WEBSOCKET_PROTOCOL).filter(|word| !word.starts_with(BEARER_PREFIX))
}

/// Encoding of the messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Text,
    Binary,
    Base64,
}

/// A valid request, with what was chosen for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handshake {
    /// Headers of the answer, but for the sub-protocol.
    pub accept: HeaderMap,
    /// The sub-protocol of the answer; none if the client offers none.
    pub protocol: Option<String>,
    pub encoding: Encoding,
}

impl Handshake {
    /// For events, whose encoding no sub-protocol changes.
    pub fn for_events(headers: &HeaderMap, encoding: Encoding) -> Result<Self, Status> {
        let protocol = offered(headers).next().map(str::to_owned);
        Ok(Self { accept: accept(headers)?, protocol, encoding })
    }

    /// For a stream of bytes: binary messages, or base64 as text.
    pub fn for_bytes(headers: &HeaderMap) -> Result<Self, Status> {
        let accept = accept(headers)?;
        let mut offers = offered(headers).peekable();
        if offers.peek().is_none() {
            return Ok(Self { accept, protocol: None, encoding: Encoding::Binary });
        }
        let known = offers.find_map(|offer| match offer {
            BINARY => Some((BINARY, Encoding::Binary)),
            BASE64 => Some((BASE64, Encoding::Base64)),
            _ => None,
        });
        let Some((protocol, encoding)) = known else {
            let offers: Vec<&str> = offered(headers).collect();
            let supported = [BINARY, BASE64];
            let message = format!(
                "requested protocol(s) are not supported: {offers:?}; supports {supported:?}"
            );
            return Err(Status::new(403, Reason::Forbidden, message)); // As upstream.
        };
        Ok(Self { accept, protocol: Some(protocol.to_owned()), encoding })
    }
}

/// Checks version and key, and answers the key.
fn accept(headers: &HeaderMap) -> Result<HeaderMap, Status> {
    if words(headers, SEC_WEBSOCKET_VERSION).next() != Some("13") {
        return Err(Status::bad_request("missing or bad WebSocket Version: 13 is supported"));
    }
    websocket_server::accept(headers)
        .ok_or_else(|| Status::bad_request("missing Sec-WebSocket-Key"))
}

#[cfg(test)]
mod tests {
    use http::header::{SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY};

    use super::*;

    fn headers(protocols: &[&str]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(UPGRADE, "WebSocket".parse().unwrap());
        headers.insert(CONNECTION, "keep-alive, Upgrade".parse().unwrap());
        headers.insert(SEC_WEBSOCKET_VERSION, "13".parse().unwrap());
        headers.insert(SEC_WEBSOCKET_KEY, "dGhlIHNhbXBsZSBub25jZQ==".parse().unwrap());
        for protocol in protocols {
            headers.append(SEC_WEBSOCKET_PROTOCOL, protocol.parse().unwrap());
        }
        headers
    }

    #[test]
    fn the_key_is_answered_as_in_the_rfc() {
        let plain = headers(&[]);
        assert!(is_asked(&plain));
        let handshake = Handshake::for_events(&plain, Encoding::Text).unwrap();
        assert_eq!(handshake.accept[SEC_WEBSOCKET_ACCEPT], "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
        assert_eq!((handshake.protocol, handshake.encoding), (None, Encoding::Text));
        for missing in [SEC_WEBSOCKET_VERSION, SEC_WEBSOCKET_KEY] {
            let mut headers = plain.clone();
            headers.remove(missing);
            assert_eq!(Handshake::for_events(&headers, Encoding::Text).unwrap_err().code, 400);
        }
        for missing in [UPGRADE, CONNECTION] {
            let mut headers = plain.clone();
            headers.remove(missing);
            assert!(!is_asked(&headers));
        }
    }

    #[test]
    fn the_sub_protocol_chooses_the_encoding_of_bytes() {
        let rows = [
            (&[][..], Ok((None, Encoding::Binary))),
            (&["binary.k8s.io"], Ok((Some(BINARY), Encoding::Binary))),
            (&["x, base64.binary.k8s.io", "binary.k8s.io"], Ok((Some(BASE64), Encoding::Base64))),
            (&["v4.channel.k8s.io"], Err(403)),
        ];
        for (protocols, expected) in rows {
            let found = Handshake::for_bytes(&headers(protocols));
            let found = found.map(|found| (found.protocol, found.encoding));
            let expected = expected.map(|(name, encoding)| (name.map(str::to_owned), encoding));
            assert_eq!(found.map_err(|status| status.code), expected, "{protocols:?}");
        }
    }

    #[test]
    fn a_token_is_no_sub_protocol() {
        let headers = headers(&["base64url.bearer.authorization.k8s.io.YWJj, binary.k8s.io"]);
        assert_eq!(bearer_protocol(&headers), Some("YWJj"));
        let handshake = Handshake::for_events(&headers, Encoding::Text).unwrap();
        assert_eq!(handshake.protocol.as_deref(), Some(BINARY));
    }
}
