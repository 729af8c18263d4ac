//! Answers with code 101, and the task that then sends.

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use http::header::{
    CONNECTION, InvalidHeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_PROTOCOL, UPGRADE,
};
use http::{HeaderValue, Response, StatusCode};
use resources::Status;

use super::connection::run;
use super::frame::Opcode;
use super::handshake::{Encoding, Handshake};
use crate::call::Call;

/// Sends each event as a message: as text, or binary if it is protobuf.
pub fn answer_events(
    call: &Call,
    is_protobuf: bool,
    events: impl Stream<Item = Bytes> + Send + 'static,
) -> Result<Response<Body>, Status> {
    let encoding = if is_protobuf { Encoding::Binary } else { Encoding::Text };
    answer(call, &Handshake::for_events(&call.headers, encoding)?, events)
}

/// Sends a stream of bytes in the client's sub-protocol. As upstream, an empty message comes first.
pub fn answer_bytes(
    call: &Call,
    parts: impl Stream<Item = Bytes> + Send + 'static,
) -> Result<Response<Body>, Status> {
    let handshake = Handshake::for_bytes(&call.headers)?;
    let encode: fn(Bytes) -> Bytes = match handshake.encoding {
        Encoding::Base64 => |part| STANDARD.encode(part).into(),
        Encoding::Text | Encoding::Binary => |part| part,
    };
    answer(call, &handshake, stream::iter([Bytes::new()]).chain(parts).map(encode))
}

fn answer(
    call: &Call,
    handshake: &Handshake,
    messages: impl Stream<Item = Bytes> + Send + 'static,
) -> Result<Response<Body>, Status> {
    let mut upgrade = call.upgrade.clone().ok_or_else(|| {
        Status::bad_request("a WebSocket needs HTTP/1.1 and a connection of its own")
    })?;
    let response = switching(handshake)
        .map_err(|_| Status::bad_request("the sub-protocol is no valid header"))?;
    let opcode = match handshake.encoding {
        Encoding::Text | Encoding::Base64 => Opcode::Text,
        Encoding::Binary => Opcode::Binary,
    };
    call.state.tasks.spawn(async move {
        match upgrade.stream().await {
            Ok(socket) => run(socket, opcode, messages, upgrade.ended()).await,
            Err(error) => tracing::debug!(%error, "a client left before its WebSocket began"),
        }
    });
    Ok(response)
}

fn switching(handshake: &Handshake) -> Result<Response<Body>, InvalidHeaderValue> {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(SEC_WEBSOCKET_ACCEPT, handshake.accept.parse()?);
    if let Some(protocol) = &handshake.protocol {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, protocol.parse()?);
    }
    Ok(response)
}
