//! Conversion of a request body from JSON to gRPC frames.

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt, stream};
use http_body_util::LengthLimitError;
use store_proto::reflect::Message;
use tonic::Status;

use super::parse::parse;
use super::scan::{Scan, UNFINISHED, scan};
use crate::server::calls::frames;

/// Bound on the JSON size of a message as a multiple of its protobuf size: base64 adds a third,
/// names and escapes the rest.
const JSON_PER_PROTOBUF: usize = 2;

/// A gRPC frame: header (uncompressed, length) and message.
fn frame(wire: &[u8]) -> Bytes {
    // Bodies are bounded far below 4 GiB.
    let head = frames::head(u32::try_from(wire.len()).unwrap_or(u32::MAX));
    [&head, wire].concat().into()
}

/// grpc-go's error for a message over the size limit.
pub(in crate::server) fn too_large(bytes: usize, limit: usize) -> Status {
    let message = format!("grpc: received message larger than max ({bytes} vs. {limit})");
    Status::resource_exhausted(message)
}

fn parsed(message: &'static Message, json: &[u8]) -> Result<Bytes, Status> {
    Ok(frame(&parse(message, json).map_err(Status::invalid_argument)?))
}

/// Reads the single message of a unary call: the first JSON value. An empty body is an empty
/// message; anything after the first value is ignored.
pub(super) async fn only(
    message: &'static Message,
    body: Body,
    limit: usize,
) -> Result<Bytes, Status> {
    let json = match axum::body::to_bytes(body, limit.saturating_mul(JSON_PER_PROTOBUF)).await {
        Ok(json) => json,
        Err(error) if is_length_limit(&error) => return Err(too_large(limit + 1, limit)),
        Err(error) => return Err(Status::invalid_argument(error.to_string())),
    };
    match scan(&json) {
        Scan::Value(range) => parsed(message, &json[range]),
        Scan::Nothing => Ok(frame(&[])),
        Scan::Unfinished => Err(Status::invalid_argument(UNFINISHED)),
        Scan::Syntax(words) => Err(Status::invalid_argument(words)),
    }
}

fn is_length_limit(error: &axum::Error) -> bool {
    std::error::Error::source(error).is_some_and(|source| source.is::<LengthLimitError>())
}

/// The messages of a streaming request, parsed while the body arrives.
pub(super) struct Requests {
    message: &'static Message,
    body: axum::body::BodyDataStream,
    buffer: BytesMut,
    limit: usize,
}

impl Requests {
    pub(super) fn new(message: &'static Message, body: Body, limit: usize) -> Self {
        let limit = limit.saturating_mul(JSON_PER_PROTOBUF);
        Self { message, body: body.into_data_stream(), buffer: BytesMut::new(), limit }
    }

    /// The next message, `None` at the end of the body.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            match scan(&self.buffer) {
                Scan::Value(range) => {
                    let json = self.buffer.split_to(range.end);
                    return parsed(self.message, &json[range]).map(Some);
                }
                Scan::Syntax(words) => return Err(Status::invalid_argument(words)),
                Scan::Nothing | Scan::Unfinished if self.buffer.len() > self.limit => {
                    return Err(too_large(self.buffer.len(), self.limit));
                }
                Scan::Nothing | Scan::Unfinished => {}
            }
            match self.body.next().await {
                Some(Ok(bytes)) => self.buffer.extend_from_slice(&bytes),
                Some(Err(error)) => return Err(Status::cancelled(error.to_string())),
                None if scan(&self.buffer) == Scan::Nothing => return Ok(None),
                None => return Err(Status::invalid_argument(UNFINISHED)),
            }
        }
    }

    /// `first`, then the others. As in grpc-gateway, invalid JSON ends the requests but not the
    /// responses.
    pub(super) fn frames(
        self,
        first: Option<Bytes>,
    ) -> impl Stream<Item = Result<Bytes, std::convert::Infallible>> {
        let rest = stream::unfold(self, |mut requests| async move {
            match requests.next().await {
                Ok(Some(frame)) => Some((frame, requests)),
                Ok(None) => None,
                Err(refusal) => {
                    tracing::debug!(%refusal, "requests of the gateway end");
                    None
                }
            }
        });
        stream::iter(first).chain(rest).map(Ok)
    }
}
