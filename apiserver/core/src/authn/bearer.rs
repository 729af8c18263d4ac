//! Bearer tokens: in the `Authorization` header, or among the sub-protocols of a WebSocket, as browsers
//! cannot set that header.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::HeaderMap;
use http::header::AUTHORIZATION;

use crate::websocket;

/// The token of a request; empty, and so invalid, if it is malformed.
pub fn token(headers: &HeaderMap) -> Option<Cow<'_, str>> {
    if let Some(token) = authorization(headers) {
        return Some(token.into());
    }
    let encoded = websocket::bearer_protocol(headers).filter(|_| websocket::is_asked(headers))?;
    let decoded = URL_SAFE_NO_PAD.decode(encoded).unwrap_or_default();
    Some(String::from_utf8(decoded).unwrap_or_default().into())
}

/// `None` without the header or with another scheme. The scheme is case-insensitive.
fn authorization(headers: &HeaderMap) -> Option<&str> {
    let value = headers.get(AUTHORIZATION)?.to_str().ok()?;
    let (scheme, token) = value.trim().split_once(' ')?;
    let token = token.trim();
    (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bearers_count() {
        for (value, wanted) in [
            ("Bearer abc", Some("abc")),
            ("bearer  abc ", Some("abc")),
            ("Bearer ", None),
            ("Bearer", None),
            ("Basic abc", None),
            ("", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(AUTHORIZATION, value.parse().unwrap());
            assert_eq!(token(&headers).as_deref(), wanted, "{value:?}");
        }
        assert_eq!(token(&HeaderMap::new()), None);
    }

    #[test]
    fn a_websocket_has_its_token_in_a_sub_protocol() {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("connection", "Upgrade"),
            ("upgrade", "websocket"),
            ("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.YWJj, x"),
        ] {
            headers.insert(name, value.parse().unwrap());
        }
        assert_eq!(token(&headers).as_deref(), Some("abc"));
        let malformed = "base64url.bearer.authorization.k8s.io.%%";
        headers.insert("sec-websocket-protocol", malformed.parse().unwrap());
        assert_eq!(token(&headers).as_deref(), Some(""));
        headers.remove("upgrade");
        assert_eq!(token(&headers), None);
    }
}
