//! The request messages of a call: whole, decompressed, counted and within the limit.
//!
//! Errors have etcd's codes and texts, some of which differ between unary calls and streams.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use store_proto::reflect::METHODS;
use tonic::Status;

use super::counts::CallCounts;
use super::frames::{self, HEAD_BYTES};
use super::gzip;
use crate::server::gateway::too_large;

const NO_MESSAGE: &str =
    "cardinality violation: received no request message from non-client-streaming RPC";
const SECOND_MESSAGE: &str =
    "cardinality violation: received multiple request messages for non-client-streaming RPC";

/// Reader of a request body. It holds at most one message and one chunk.
pub(in crate::server) struct Requests {
    body: Body,
    /// The unread part of the last chunk.
    chunk: Bytes,
    method: usize,
    counts: Arc<CallCounts>,
    limit: usize,
    pub(super) gzip: bool,
}

impl Requests {
    pub fn new(body: Body, method: usize, counts: Arc<CallCounts>, limit: usize) -> Self {
        Self { body, chunk: Bytes::new(), method, counts, limit, gzip: false }
    }

    /// The frame of a method's only message.
    pub async fn only(mut self) -> Result<Bytes, Status> {
        let Some(frame) = self.frame().await? else {
            return Err(match METHODS[self.method].server_streams {
                true => Status::internal(NO_MESSAGE),
                false => Status::unknown("EOF"),
            });
        };
        if self.fill().await? {
            return Err(Status::internal(SECOND_MESSAGE));
        }
        // Only now, so that an unfinished request holds no more than its client has sent.
        self.plain(frame).await
    }

    /// The frames as a body for tonic.
    pub fn into_body(self) -> Body {
        if !METHODS[self.method].client_streams {
            return Body::from_stream(futures::stream::once(self.only()));
        }
        Body::from_stream(futures::stream::try_unfold(self, |mut requests| async move {
            let Some(frame) = requests.frame().await? else { return Ok(None) };
            Ok::<_, Status>(Some((requests.plain(frame).await?, requests)))
        }))
    }

    /// Waits for unread bytes; false at the end of the body.
    async fn fill(&mut self) -> Result<bool, Status> {
        while self.chunk.is_empty() {
            // An idle stream must not keep the connection's buffer.
            self.chunk = Bytes::new();
            let Some(frame) = self.body.frame().await else { return Ok(false) };
            let frame = frame.map_err(|error| Status::from_error(error.into_inner()))?;
            self.chunk = frame.into_data().unwrap_or_default();
            self.counts.received_bytes.fetch_add(self.chunk.len() as u64, Ordering::Relaxed);
        }
        Ok(true)
    }

    /// The next frame as it was sent. As in etcd, a body may end within a frame's header.
    async fn frame(&mut self) -> Result<Option<Bytes>, Status> {
        let mut gathered = BytesMut::new();
        while self.fill().await? {
            // Nearly every message arrives in one chunk.
            if gathered.is_empty()
                && let Some(size) = self.size(&self.chunk)?
                && size <= self.chunk.len()
            {
                return Ok(Some(self.chunk.split_to(size)));
            }
            let missing = self.size(&gathered)?.unwrap_or(HEAD_BYTES) - gathered.len();
            gathered.extend_from_slice(&self.chunk.split_to(missing.min(self.chunk.len())));
            if self.size(&gathered)? == Some(gathered.len()) {
                return Ok(Some(gathered.freeze()));
            }
        }
        if gathered.len() < HEAD_BYTES {
            return Ok(None);
        }
        Err(match METHODS[self.method].server_streams {
            true => Status::internal("unexpected EOF"),
            false => Status::unknown("unexpected EOF"),
        })
    }

    /// The size of the frame that begins with `start`, once its header is whole.
    fn size(&self, start: &[u8]) -> Result<Option<usize>, Status> {
        match frames::length(start) {
            Some(length) if length > self.limit => Err(too_large(length, self.limit)),
            length => Ok(length.map(|length| HEAD_BYTES + length)),
        }
    }

    async fn plain(&mut self, frame: Bytes) -> Result<Bytes, Status> {
        self.counts.of(self.method).received.fetch_add(1, Ordering::Relaxed);
        match frame[0] {
            0 => Ok(frame),
            frames::COMPRESSED if self.gzip => {
                // A few bytes can mean much work, and a stream can have many of them ready.
                tokio::task::yield_now().await;
                gzip::decompress(&frame[HEAD_BYTES..], self.limit)
            }
            frames::COMPRESSED => {
                Err(Status::internal("grpc: compressed flag set with identity or empty encoding"))
            }
            flag => {
                Err(Status::internal(format!("grpc: received unexpected payload format {flag}")))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, TryStreamExt, stream};
    use proptest::prelude::*;
    use store_proto::reflect;

    use super::*;

    proptest! {
        #[test]
        fn messages_come_out_whole_however_they_are_cut(
            lengths in proptest::collection::vec(0..=20_u8, 0..8),
            cut in 1..60_usize,
        ) {
            let frame = |length: u8| frames::head(length.into()).into_iter().chain(0..length).collect();
            let sent: Vec<Bytes> = lengths.into_iter().map(frame).collect();
            let chunks: Vec<Result<_, Status>> =
                sent.concat().chunks(cut).map(|chunk| Ok(chunk.to_vec())).collect();
            let watch = reflect::index("/etcdserverpb.Watch/Watch").expect("it is there");
            let body = Body::from_stream(stream::iter(chunks));
            let body = Requests::new(body, watch, Arc::default(), 20).into_body();
            let read = body.into_data_stream().try_collect::<Vec<_>>().now_or_never();
            prop_assert_eq!(read.expect("all is there").expect("all is valid"), sent);
        }
    }
}
