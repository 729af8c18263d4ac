//! A unary gRPC call without tonic: decodes the message, calls the store, encodes the response.

use std::convert::Infallible;
use std::future::Future;
use std::iter::{from_fn, once};

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::pieces::{Pieces, WHOLE_BYTES};
use crate::server::access::Caller;
use crate::server::calls::frames::{self, HEAD_BYTES};
use crate::server::calls::{Requests, trailers};
use crate::server::encoding::{Encode, Sink};
use crate::server::unsent::{LongRange, Unsent, in_room_of};
use crate::types::Damaged;

const STATUS: HeaderName = HeaderName::from_static("grpc-status");

/// Serves `request` with `run`. No value is read before the response has passed the limits.
pub(super) async fn answer<Q, A, R>(
    request: Request<Requests>,
    run: impl FnOnce(Caller, Q) -> R,
) -> Result<Response<Body>, Status>
where
    Q: prost::Message + Default,
    A: Encode,
    R: Future<Output = Result<(A, Option<LongRange>), Status>>,
{
    let (parts, requests) = request.into_parts();
    let unsent = parts.extensions.get::<Unsent>().cloned();
    let message = requests.only().await?.split_off(HEAD_BYTES);
    let message = Q::decode(message).map_err(|error| Status::internal(error.to_string()))?;
    let metadata = MetadataMap::from_headers(parts.headers);
    // Boxed, so that a call whose message never comes holds little memory.
    let (answer, long) =
        Box::pin(run(Caller { metadata, extensions: parts.extensions }, message)).await?;
    let length = answer.checked_length()?;
    let mut rest = Pieces::default();
    let write = || begin(answer, length, &mut rest);
    let first = match unsent {
        Some(unsent) => unsent.write(length, long, write).await?,
        None => write()?,
    };
    Ok(Response::new(match rest.is_empty() {
        true => body([Frame::data(first), success()].into_iter()),
        false => body(once(Frame::data(first.clone())).chain(frames_after(first, rest))),
    }))
}

/// Frames a message of `length` bytes. Of a long one, all but the first piece is left in `rest`.
fn begin(message: impl Encode, length: usize, rest: &mut Pieces) -> Result<Bytes, Damaged> {
    let head = frames::head(length as u32);
    if length > WHOLE_BYTES {
        rest.buffer().extend(head);
        message.write(rest)?;
        return Ok(rest.read()?.into());
    }
    let mut frame = Vec::<u8>::with_capacity(HEAD_BYTES + length);
    frame.extend(head);
    message.write(&mut frame)?;
    Ok(frame.into())
}

/// The remaining pieces and the trailers. A failed read leaves the message short of its length: padded,
/// it would pass for whole with a client that acts on a message before it has the status.
fn frames_after(first: Bytes, rest: Pieces) -> impl Iterator<Item = Frame<Bytes>> {
    let mut unsent = Some(rest);
    from_fn(move || {
        let mut rest = unsent.take()?;
        if rest.is_empty() {
            return Some(success());
        }
        Some(match rest.read() {
            Ok(piece) => {
                unsent = Some(rest);
                Frame::data(in_room_of(first.clone(), piece))
            }
            Err(damaged) => Frame::trailers(trailers(&damaged.into())),
        })
    })
}

fn success() -> Frame<Bytes> {
    let mut trailers = HeaderMap::new();
    trailers.insert(STATUS, HeaderValue::from_static("0"));
    Frame::trailers(trailers)
}

fn body(frames: impl Iterator<Item = Frame<Bytes>> + Send + 'static) -> Body {
    Body::new(StreamBody::new(futures::stream::iter(frames.map(Ok::<_, Infallible>))))
}
