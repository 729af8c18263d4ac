//! A unary gRPC call without tonic: decodes the message, calls the service, encodes the response.

use std::convert::Infallible;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};

use bytes::{Buf, Bytes, BytesMut};
use http::{HeaderValue, Request, Response};
use http_body::Body;
use tonic::metadata::MetadataMap;
use tonic::{Code, Status};

use super::body::{FrontBody, Message};
use super::pieces::{Divisible, Pieces, WHOLE_BYTES};
use crate::server::calls::frames::{self, HEAD_BYTES};
use crate::server::calls::{Call, CallLayer};
use crate::server::gateway::too_large;
use crate::server::unsent::{LongRange, Unsent};

/// The largest response, as in etcd.
const MAX_RESPONSE_BYTES: usize = i32::MAX as usize;

/// Serves `request` with `run`; `at` is its method's index.
pub(super) async fn answer<Q, A, R, B>(
    layer: CallLayer,
    at: usize,
    request: Request<B>,
    run: impl FnOnce(tonic::Request<Q>) -> R,
) -> Result<Response<FrontBody>, Infallible>
where
    Q: prost::Message + Default,
    A: Divisible,
    R: Future<Output = Result<tonic::Response<A>, Status>>,
    B: Body<Data = Bytes, Error: Into<axum::BoxError>>,
{
    let (parts, body) = request.into_parts();
    let unsent = parts.extensions.get::<Unsent>().cloned();
    let mut call = layer.start(at);
    let outcome = async {
        layer.check_headers(at, &parts.headers)?;
        let message = receive(pin!(body), &call, layer.limit()).await?;
        let message = Q::decode(message).map_err(|error| Status::internal(error.to_string()))?;
        let metadata = MetadataMap::from_headers(parts.headers);
        let answer = run(tonic::Request::from_parts(metadata, parts.extensions, message)).await?;
        let length = answer.get_ref().encoded_len();
        if length > MAX_RESPONSE_BYTES {
            return Err(Status::resource_exhausted(format!(
                "grpc: trying to send message larger than max ({length} vs. {MAX_RESPONSE_BYTES}); \
                 read the range in pages, with a limit"
            )));
        }
        Ok((answer, length))
    };
    Ok(match outcome.await {
        Ok((answer, length)) => {
            let (metadata, mut answer, extensions) = answer.into_parts();
            let rest = if length > WHOLE_BYTES { answer.take_rest() } else { None };
            let now = if rest.is_some() { answer.encoded_len() } else { length };
            let write = || frame(&answer, now, length);
            let frame = match unsent {
                Some(unsent) => {
                    let long = extensions.get::<LongRange>().cloned();
                    unsent.write(length, long, write).await
                }
                None => write(),
            };
            let rest = rest.map(|rest| Box::new(Pieces::after(frame.clone(), rest)));
            let message =
                Message { frame: Some(frame), rest, length: HEAD_BYTES + length, call: Some(call) };
            let mut response = Response::new(FrontBody::Message(message));
            let headers = response.headers_mut();
            headers
                .insert(http::header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
            if !metadata.is_empty() {
                headers.extend(metadata.into_headers());
            }
            response
        }
        Err(status) => {
            call.end(status.code());
            status.into_http::<axum::body::Body>().map(FrontBody::Any)
        }
    })
}

/// Reads the single message of a request. It holds at most `limit` bytes and one chunk.
pub(in crate::server) async fn receive<B>(
    mut body: Pin<&mut B>,
    call: &Call,
    limit: usize,
) -> Result<Bytes, Status>
where
    B: Body<Data = Bytes, Error: Into<axum::BoxError>>,
{
    let mut message = Bytes::new();
    let mut more = BytesMut::new();
    while let Some(frame) = poll_fn(|context| body.as_mut().poll_frame(context)).await {
        let frame = frame.map_err(|error| Status::from_error(error.into()))?;
        let Ok(data) = frame.into_data() else { break };
        call.received_bytes(data.len());
        // Nearly every message arrives in one piece.
        if message.is_empty() {
            message = data;
        } else {
            if more.is_empty() {
                more.extend_from_slice(&message);
            }
            more.extend_from_slice(&data);
        }
        let so_far = if more.is_empty() { &message[..] } else { &more[..] };
        let Some(length) = frames::length(so_far) else { continue };
        if length > limit {
            return Err(too_large(length, limit));
        }
        if so_far.len() - HEAD_BYTES > length {
            return Err(frames::second_message());
        }
    }
    if !more.is_empty() {
        message = more.freeze();
    }
    let Some(length) = frames::length(&message) else {
        return Err(Status::internal("Missing request message."));
    };
    if message[0] != 0 {
        let message = "protocol error: received message with compressed-flag but no grpc-encoding was \
                    specified";
        return Err(Status::internal(message));
    }
    call.received_message();
    message.advance(HEAD_BYTES);
    if message.len() != length {
        return Err(Status::new(Code::Internal, "Unexpected EOF decoding stream."));
    }
    Ok(message)
}

/// The header of a frame of `length` bytes, and `message`, which makes the first `now` of them.
fn frame(message: &impl Divisible, now: usize, length: usize) -> Bytes {
    let mut frame = Vec::with_capacity(HEAD_BYTES + now);
    frame.extend(frames::head(length as u32));
    message.write(&mut frame);
    frame.into()
}
