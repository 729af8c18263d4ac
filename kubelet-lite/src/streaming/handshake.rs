//! Negotiation of transport and protocol version. Pure.

use http::header::{CONNECTION, SEC_WEBSOCKET_PROTOCOL, UPGRADE};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use websocket_server::words;

use super::websocket::Encoding::{self, Base64, Binary};
use Transport::{Spdy, Tunnel, WebSocket};

const SPDY_PROTOCOL: HeaderName = HeaderName::from_static("x-stream-protocol-version");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    Spdy,
    WebSocket(Encoding),
    /// SPDY inside WebSocket.
    Tunnel,
}

/// Name, transport and version. The empty name is for clients that offer none.
pub type Protocol = (&'static str, Transport, u8);

pub const COMMAND: &[Protocol] = &[
    ("v5.channel.k8s.io", WebSocket(Binary), 5),
    ("v4.channel.k8s.io", WebSocket(Binary), 4),
    ("v4.base64.channel.k8s.io", WebSocket(Base64), 4),
    // Over WebSocket the first version has terminal sizes already.
    ("channel.k8s.io", WebSocket(Binary), 3),
    ("base64.channel.k8s.io", WebSocket(Base64), 3),
    ("", WebSocket(Binary), 3),
    ("v4.channel.k8s.io", Spdy, 4),
    ("v3.channel.k8s.io", Spdy, 3),
    ("v2.channel.k8s.io", Spdy, 2),
    ("channel.k8s.io", Spdy, 1),
];

pub const PORT_FORWARD: &[Protocol] = &[
    ("SPDY/3.1+portforward.k8s.io", Tunnel, 1),
    ("v4.channel.k8s.io", WebSocket(Binary), 4),
    ("v4.base64.channel.k8s.io", WebSocket(Base64), 4),
    ("", WebSocket(Binary), 4),
    ("portforward.k8s.io", Spdy, 1),
];

#[derive(Debug)]
pub struct Agreement {
    pub transport: Transport,
    pub version: u8,
    /// Headers of the response with code 101.
    pub headers: HeaderMap,
}

/// Chooses the first of the client's protocols that is known.
pub fn negotiate(
    request: &HeaderMap,
    known: &[Protocol],
) -> Result<Agreement, (StatusCode, String)> {
    let asks_for = |name| words(request, UPGRADE).any(|word| word.eq_ignore_ascii_case(name));
    let (mut headers, header) = match websocket_server::accept(request) {
        Some(headers) if asks_for("websocket") => (headers, SEC_WEBSOCKET_PROTOCOL),
        _ if asks_for("SPDY/3.1") => {
            let headers = [(CONNECTION, "Upgrade"), (UPGRADE, "SPDY/3.1")];
            let headers = headers.map(|(name, value)| (name, HeaderValue::from_static(value)));
            (HeaderMap::from_iter(headers), SPDY_PROTOCOL)
        }
        _ => return Err((StatusCode::BAD_REQUEST, "Upgrade request required".to_owned())),
    };
    let known: Vec<_> =
        known.iter().filter(|row| (row.1 == Spdy) == (header == SPDY_PROTOCOL)).collect();
    let offers: Vec<_> = words(request, header.clone()).collect();
    let offers = if offers.is_empty() { vec![""] } else { offers };
    let chosen = offers.iter().find_map(|offer| known.iter().find(|row| row.0 == *offer));
    let Some(&&(name, transport, version)) = chosen else {
        let names: Vec<_> = known.iter().map(|row| row.0).collect();
        let message = format!(
            "unable to negotiate protocol: client supports {offers:?}, server accepts {names:?}"
        );
        return Err((StatusCode::FORBIDDEN, message));
    };
    if !name.is_empty() {
        headers.insert(header, HeaderValue::from_static(name));
    }
    Ok(Agreement { transport, version, headers })
}

#[cfg(test)]
mod tests {
    use http::header::SEC_WEBSOCKET_KEY;

    use super::*;

    #[test]
    fn the_first_known_offer_wins() {
        for (upgrade, offers, known, expected) in [
            ("websocket", "v9, v5.channel.k8s.io", COMMAND, Ok((WebSocket(Binary), 5))),
            ("WebSocket", "base64.channel.k8s.io", COMMAND, Ok((WebSocket(Base64), 3))),
            ("websocket", "", COMMAND, Ok((WebSocket(Binary), 3))),
            ("SPDY/3.1", "v5.channel.k8s.io,v4.channel.k8s.io", COMMAND, Ok((Spdy, 4))),
            ("websocket", "SPDY/3.1+portforward.k8s.io", PORT_FORWARD, Ok((Tunnel, 1))),
            ("SPDY/3.1", "portforward.k8s.io", COMMAND, Err(403)),
            ("h2c", "", COMMAND, Err(400)),
        ] {
            let request = [
                (UPGRADE, upgrade),
                (SEC_WEBSOCKET_KEY, "k"),
                (SEC_WEBSOCKET_PROTOCOL, offers),
                (SPDY_PROTOCOL, offers),
            ];
            let request = request.map(|(name, value)| (name, HeaderValue::from_static(value)));
            let found = negotiate(&request.into_iter().collect(), known);
            let found = found.map(|found| (found.transport, found.version));
            assert_eq!(found.map_err(|(code, _)| code.as_u16()), expected, "{offers}");
        }
    }
}
