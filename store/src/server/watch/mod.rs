//! The `etcdserverpb.Watch` service, whose response body owns all watches of its stream.
//!
//! The body does its work when the connection asks for more. So a client that does not read stops its
//! stream, the store's channels fill, and the store feeds it from history later: no write waits for it.
//! tonic only decodes the requests, because its messages would be copies of the events for each watch.

mod answers;
mod items;
mod open;
mod stream;
#[cfg(test)]
mod stream_test;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use http_body::Frame;
use http_body_util::StreamBody;
use store_proto::etcdserverpb as pb;
use tonic::codec::Codec;
use tonic::metadata::MetadataMap;
use tonic::{Status, Streaming};

use self::stream::WatchStream;
use super::access::{Access, Caller};
use super::calls::trailers;
use crate::Embedded;

pub(super) fn router(access: Access) -> Router {
    Router::new().route("/etcdserverpb.Watch/Watch", axum::routing::any(watch)).with_state(access)
}

async fn watch(State(access): State<Access>, request: Request) -> Response {
    if let Err(error) = access.store.check_running() {
        return Status::from(error).into_http();
    }
    let (parts, body) = request.into_parts();
    let metadata = MetadataMap::from_headers(parts.headers);
    let caller = Caller { metadata, extensions: parts.extensions };
    let decoder = store_proto::Codec::<pb::WatchResponse, pb::WatchRequest>::default().decoder();
    // The layer of all calls limits their size.
    let requests = Streaming::new_request(decoder, body, None, Some(usize::MAX));
    let open = OpenStream::of(Arc::clone(&access.store));
    let stream = Box::new(WatchStream::new(access, caller, requests));
    let frames = futures::stream::unfold(Some((stream, open)), |running| async {
        let (mut stream, open) = running?;
        Some(match stream.next().await {
            Ok(responses) => (Frame::data(responses), Some((stream, open))),
            Err(status) => (Frame::trailers(trailers(&status)), None),
        })
    });
    let body = Body::new(StreamBody::new(frames.fuse().map(Ok::<_, Infallible>)));
    ([(http::header::CONTENT_TYPE, "application/grpc")], body).into_response()
}

/// Counts an open stream for the metrics.
struct OpenStream(Arc<Embedded>);

impl OpenStream {
    fn of(store: Arc<Embedded>) -> Self {
        store.published.meters.watch_streams.fetch_add(1, Ordering::Relaxed);
        Self(store)
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.published.meters.watch_streams.fetch_sub(1, Ordering::Relaxed);
    }
}
