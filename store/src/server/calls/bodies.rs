//! Request and response bodies of a call, counted and limited as they pass.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Instant;

use axum::body::Body;
use bytes::Bytes;
use http::HeaderMap;
use http_body::{Frame, SizeHint};
use store_proto::reflect::METHODS;
use tonic::{Code, Status};

use super::counts::CallCounts;
use super::ending::Ending;
use super::frames::{Frames, second_message};
use crate::Error;
use crate::server::gateway::too_large;

/// A call in progress. Its end is counted once.
pub(in crate::server) struct Call {
    method: usize,
    counts: Arc<CallCounts>,
    ended: bool,
    began: Instant,
}

impl Call {
    pub(in crate::server) fn start(method: usize, counts: Arc<CallCounts>) -> Self {
        counts.of(method).started.fetch_add(1, Ordering::Relaxed);
        Self { method, counts, ended: false, began: Instant::now() }
    }

    pub(super) fn record_end(&mut self, headers: &HeaderMap) {
        if let Some(code) = headers.get("grpc-status") {
            self.end(Code::from_bytes(code.as_bytes()));
        }
    }

    pub(in crate::server) fn received_bytes(&self, bytes: usize) {
        self.counts.received_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(in crate::server) fn received_message(&self) {
        self.counts.of(self.method).received.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a sent message of so many bytes, frame header included.
    pub(in crate::server) fn sent(&self, bytes: usize) {
        self.counts.sent_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.counts.of(self.method).sent.fetch_add(1, Ordering::Relaxed);
    }

    pub(in crate::server) fn end(&mut self, code: Code) {
        if std::mem::replace(&mut self.ended, true) {
            return;
        }
        let (counts, method) = (self.counts.of(self.method), &METHODS[self.method]);
        counts.ended(code);
        // Streams last as long as their clients like.
        if method.client_streams || method.server_streams {
            return;
        }
        let (took, expected) = (self.began.elapsed(), self.counts.slow_after);
        counts.seconds.record(took);
        if took > expected {
            tracing::warn!(method = method.path, ?took, ?expected, "request took too long");
        }
    }
}

impl Drop for Call {
    /// A call that is dropped before its end was cancelled by the client, or by a server that
    /// stops.
    fn drop(&mut self) {
        self.end(Code::Cancelled);
    }
}

/// A request body. A message over the limit, or one more than the method takes, ends it with
/// gRPC's error.
pub(super) struct RequestBody {
    pub inner: Body,
    pub method: usize,
    pub counts: Arc<CallCounts>,
    pub frames: Frames,
    pub limit: usize,
    /// Number of messages that have begun.
    pub messages: u64,
}

impl http_body::Body for RequestBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.inner).poll_frame(context);
        if let Poll::Ready(Some(Ok(frame))) = &polled
            && let Some(data) = frame.data_ref()
        {
            let (begun, largest) = self.frames.pass(data);
            self.counts.received_bytes.fetch_add(data.len() as u64, Ordering::Relaxed);
            self.counts.of(self.method).received.fetch_add(begun, Ordering::Relaxed);
            if largest > self.limit {
                let refusal = too_large(largest, self.limit);
                return Poll::Ready(Some(Err(axum::Error::new(refusal))));
            }
            self.messages += begun;
            if self.messages > 1 && !METHODS[self.method].client_streams {
                return Poll::Ready(Some(Err(axum::Error::new(second_message()))));
            }
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

/// A response body.
pub(super) struct ResponseBody {
    pub inner: Body,
    pub call: Call,
    pub frames: Frames,
    /// `None` for a call that the server never ends early.
    pub ending: Option<Ending>,
}

impl ResponseBody {
    /// Ends the response with an error.
    fn cut(&mut self, error: Error) -> Frame<Bytes> {
        self.inner = Body::empty();
        self.ending = None;
        let trailers = trailers(&error.into());
        self.call.record_end(&trailers);
        Frame::trailers(trailers)
    }
}

/// A status as HTTP/2 trailers.
pub(in crate::server) fn trailers(status: &Status) -> HeaderMap {
    let mut trailers = HeaderMap::new();
    // The text is ASCII, which a header takes.
    let _ = status.add_header(&mut trailers);
    trailers
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if let Some(ending) = &mut self.ending
            && let Poll::Ready(error) = ending.as_mut().poll(context)
        {
            return Poll::Ready(Some(Ok(self.cut(error))));
        }
        let polled = Pin::new(&mut self.inner).poll_frame(context);
        if let Poll::Ready(Some(Ok(frame))) = &polled {
            if let Some(data) = frame.data_ref() {
                let (begun, _) = self.frames.pass(data);
                let call = &self.call;
                call.counts.sent_bytes.fetch_add(data.len() as u64, Ordering::Relaxed);
                call.counts.of(call.method).sent.fetch_add(begun, Ordering::Relaxed);
            } else if let Some(trailers) = frame.trailers_ref() {
                self.call.record_end(trailers);
                self.ending = None;
            }
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream() && self.ending.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use store_proto::reflect;
    use tokio::sync::oneshot;

    use super::*;

    fn put() -> usize {
        reflect::index("/etcdserverpb.KV/Put").expect("it is there")
    }

    fn handled(counts: &CallCounts) -> Vec<(&'static str, u64)> {
        counts.of(put()).handled().collect()
    }

    #[test]
    fn a_call_ends_once() {
        let counts = Arc::new(CallCounts::default());
        let mut call = Call::start(put(), counts.clone());
        let headers = |code: &'static str| {
            HeaderMap::from_iter([(
                http::HeaderName::from_static("grpc-status"),
                http::HeaderValue::from_static(code),
            )])
        };
        call.record_end(&HeaderMap::new());
        call.record_end(&headers("0"));
        call.record_end(&headers("5"));
        drop(call);
        drop(Call::start(put(), counts.clone()));
        assert_eq!(handled(&counts), [("OK", 1), ("Canceled", 1)]);
    }

    async fn frame<B: http_body::Body + Unpin>(
        body: &mut B,
    ) -> Option<Result<Frame<B::Data>, B::Error>> {
        std::future::poll_fn(|context| Pin::new(&mut *body).poll_frame(context)).await
    }

    #[tokio::test]
    async fn a_message_over_the_limit_ends_the_request() {
        let counts = Arc::new(CallCounts::default());
        let body = |length: u8| RequestBody {
            inner: Body::from(vec![0, 0, 0, 0, length, 1, 2, 3]),
            method: put(),
            counts: counts.clone(),
            frames: Frames::default(),
            limit: 3,
            messages: 0,
        };
        assert!(frame(&mut body(3)).await.is_some_and(|frame| frame.is_ok()));
        let refused = frame(&mut body(4)).await.expect("it ends with an error");
        let error = refused.expect_err("it is too large");
        let status = Status::from_error(Box::new(error));
        let actual = (status.code(), status.message());
        let expected = "grpc: received message larger than max (4 vs. 3)";
        assert_eq!(actual, (Code::ResourceExhausted, expected));
        assert_eq!(counts.of(put()).received.load(Ordering::Relaxed), 2);
    }

    #[tokio::test]
    async fn a_stream_that_the_server_ends_has_the_error_in_its_trailers() {
        let counts = Arc::new(CallCounts::default());
        let (end, ending) = oneshot::channel();
        let endless = futures::stream::pending::<Result<Bytes, std::convert::Infallible>>();
        let mut body = ResponseBody {
            inner: Body::from_stream(endless),
            call: Call::start(put(), counts.clone()),
            frames: Frames::default(),
            ending: Some(Box::pin(async move { ending.await.expect("the test sends it") })),
        };
        assert!(futures::FutureExt::now_or_never(frame(&mut body)).is_none());
        end.send(Error::NoLeader).expect("the body waits for it");
        let last = frame(&mut body).await.expect("it ends").expect("it ends in order");
        let trailers = last.into_trailers().expect("it ends with trailers");
        let status = Status::from_header_map(&trailers).expect("it is a refusal");
        let actual = (status.code(), status.message());
        assert_eq!(actual, (Code::Unavailable, "etcdserver: no leader"));
        assert!(frame(&mut body).await.is_none());
        drop(body);
        assert_eq!(handled(&counts), [("Unavailable", 1)]);
    }
}
