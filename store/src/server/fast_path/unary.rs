//! A unary gRPC call without tonic: decodes the message, calls the service, encodes the response.

use std::convert::Infallible;
use std::future::Future;
use std::iter::once;

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::pieces::{Divisible, Pieces, WHOLE_BYTES};
use crate::server::calls::Requests;
use crate::server::calls::frames::{self, HEAD_BYTES, MAX_RESPONSE_BYTES};
use crate::server::unsent::{LongRange, Unsent};

/// Serves `request` with `run`.
pub(super) async fn answer<Q, A, R>(
    request: Request<Requests>,
    run: impl FnOnce(tonic::Request<Q>) -> R,
) -> Result<Response<Body>, Status>
where
    Q: prost::Message + Default,
    A: Divisible,
    R: Future<Output = Result<tonic::Response<A>, Status>>,
{
    let (parts, requests) = request.into_parts();
    let unsent = parts.extensions.get::<Unsent>().cloned();
    let message = requests.only().await?.split_off(HEAD_BYTES);
    let message = Q::decode(message).map_err(|error| Status::internal(error.to_string()))?;
    let metadata = MetadataMap::from_headers(parts.headers);
    let answer = run(tonic::Request::from_parts(metadata, parts.extensions, message)).await?;
    let (metadata, mut answer, mut extensions) = answer.into_parts();
    let length = answer.encoded_len();
    if length > MAX_RESPONSE_BYTES {
        return Err(Status::resource_exhausted(format!(
            "grpc: trying to send message larger than max ({length} vs. {MAX_RESPONSE_BYTES}); \
             read the range in pages, with a limit"
        )));
    }
    let rest = if length > WHOLE_BYTES { answer.take_rest() } else { None };
    let now = if rest.is_some() { answer.encoded_len() } else { length };
    let write = || frame(&answer, now, length);
    let first = match unsent {
        Some(unsent) => unsent.write(length, extensions.remove::<LongRange>(), write).await,
        None => write(),
    };
    let mut response = Response::new(match rest {
        Some(rest) => success(once(first.clone()).chain(Pieces::after(first, rest))),
        None => success(once(first)),
    });
    *response.headers_mut() = metadata.into_headers();
    Ok(response)
}

/// A body of `chunks` and the trailers of a success.
fn success(chunks: impl Iterator<Item = Bytes> + Send + 'static) -> Body {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    let frames = chunks.map(Frame::data).chain(once(Frame::trailers(trailers)));
    Body::new(StreamBody::new(futures::stream::iter(frames.map(Ok::<_, Infallible>))))
}

/// The header of a frame of `length` bytes, and `message`, which makes the first `now` of them.
fn frame(message: &impl Divisible, now: usize, length: usize) -> Bytes {
    let mut frame = Vec::with_capacity(HEAD_BYTES + now);
    frame.extend(frames::head(length as u32));
    message.write(&mut frame);
    frame.into()
}
