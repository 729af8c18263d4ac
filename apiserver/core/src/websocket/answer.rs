//! Answers with code 101, and the task that then sends.

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use http::header::SEC_WEBSOCKET_PROTOCOL;
use http::{Response, StatusCode};
use resources::Status;
use websocket_server::Kind;

use super::connection::run;
use super::handshake::{Encoding, Handshake};
use crate::call::Call;
use crate::response::Reply;

/// Bytes of a stream in one message. Clients take messages of up to 64 KiB, base64 included.
const CHUNK_BYTES: usize = 32 << 10;

/// Sends each event as a message: as text, or binary if it is protobuf.
pub fn answer_events(
    call: &Call,
    is_protobuf: bool,
    events: impl Stream<Item = Bytes> + Send + 'static,
) -> Reply {
    let encoding = if is_protobuf { Encoding::Binary } else { Encoding::Text };
    answer(call, &Handshake::for_events(&call.headers, encoding)?, events)
}

/// Sends a stream of bytes in the client's sub-protocol. As upstream, an empty message comes first.
pub fn answer_bytes(call: &Call, parts: impl Stream<Item = Bytes> + Send + 'static) -> Reply {
    let handshake = Handshake::for_bytes(&call.headers)?;
    let encode: fn(Bytes) -> Bytes = match handshake.encoding {
        Encoding::Base64 => |part| STANDARD.encode(part).into(),
        Encoding::Text | Encoding::Binary => |part| part,
    };
    let parts = parts.flat_map(|part| stream::iter(chunks(&part)));
    answer(call, &handshake, stream::iter([Bytes::new()]).chain(parts).map(encode))
}

fn chunks(part: &Bytes) -> Vec<Bytes> {
    part.chunks(CHUNK_BYTES).map(|chunk| part.slice_ref(chunk)).collect()
}

fn answer(
    call: &Call,
    handshake: &Handshake,
    messages: impl Stream<Item = Bytes> + Send + 'static,
) -> Reply {
    let mut upgrade = call.upgrade.clone().ok_or_else(|| {
        Status::bad_request("a WebSocket needs HTTP/1.1 and a connection of its own")
    })?;
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    *response.headers_mut() = handshake.accept.clone();
    if let Some(protocol) = &handshake.protocol {
        let invalid = |_| Status::bad_request("the sub-protocol is no valid header");
        response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, protocol.parse().map_err(invalid)?);
    }
    let kind = match handshake.encoding {
        Encoding::Text | Encoding::Base64 => Kind::Text,
        Encoding::Binary => Kind::Binary,
    };
    base::task::spawn(call.state.tasks.track_future(async move {
        match upgrade.stream().await {
            Ok(socket) => run(socket, kind, messages, upgrade.ended()).await,
            Err(error) => tracing::debug!(%error, "a client left before its WebSocket began"),
        }
    }));
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_a_log_fit_in_64_kib() {
        let part: Bytes = (0..=255_u8).cycle().take(200_000).collect();
        let chunks = chunks(&part);
        assert!(chunks.iter().all(|chunk| STANDARD.encode(chunk).len() <= 64 << 10));
        assert_eq!(part, chunks.concat());
    }
}
