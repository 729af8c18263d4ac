//! The response body of a call: counted, compressed, and cut when the server ends the call.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Instant;

use axum::body::Body;
use bytes::Bytes;
use http::HeaderMap;
use http_body::Frame;
use store_proto::reflect::METHODS;
use tonic::{Code, Status};

use super::counts::CallCounts;
use super::ending::Ending;
use super::frames::Frames;
use super::gzip;

/// A call in progress. Its end is counted once.
pub(super) struct Call {
    method: usize,
    counts: Arc<CallCounts>,
    ended: bool,
    began: Instant,
}

impl Call {
    pub(super) fn start(method: usize, counts: Arc<CallCounts>) -> Self {
        counts.of(method).started.fetch_add(1, Ordering::Relaxed);
        Self { method, counts, ended: false, began: Instant::now() }
    }

    pub(super) fn record_end(&mut self, headers: &HeaderMap) {
        if let Some(code) = headers.get("grpc-status") {
            self.end(Code::from_bytes(code.as_bytes()));
        }
    }

    fn end(&mut self, code: Code) {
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

/// A response body. It tells no size, because gRPC has no content length.
pub(super) struct ResponseBody {
    pub inner: Body,
    pub call: Call,
    pub frames: Frames,
    pub gzip: bool,
    /// `None` for a call that the server never ends early.
    pub ending: Option<Ending>,
}

impl ResponseBody {
    /// Ends the response with an error.
    fn cut(&mut self, error: &Status) -> Frame<Bytes> {
        self.inner = Body::empty();
        self.ending = None;
        let trailers = trailers(error);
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
        // grpc-go ignores a status that comes inside a message, and reports an unexpected EOF.
        if self.frames.at_boundary()
            && let Some(ending) = &mut self.ending
            && let Poll::Ready(error) = ending.as_mut().poll(context)
        {
            return Poll::Ready(Some(Ok(self.cut(&error))));
        }
        let mut polled = Pin::new(&mut self.inner).poll_frame(context);
        if let Poll::Ready(Some(Ok(frame))) = &mut polled {
            if let Some(data) = frame.data_mut() {
                let compress = self.gzip && self.frames.at_boundary();
                let (begun, _) = self.frames.pass(data);
                let call = &self.call;
                call.counts.sent_bytes.fetch_add(data.len() as u64, Ordering::Relaxed);
                call.counts.of(call.method).sent.fetch_add(begun, Ordering::Relaxed);
                if compress {
                    *data = gzip::compress(std::mem::take(data));
                }
            } else if let Some(trailers) = frame.trailers_ref() {
                self.call.record_end(trailers);
                self.ending = None;
            }
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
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
    async fn a_deadline_does_not_cut_a_message() {
        let (end, ending) = oneshot::channel();
        let pieces: [&[u8]; 3] = [&[0, 0, 0, 0, 2, 8], &[1], &[0; 5]];
        let mut body = ResponseBody {
            inner: Body::from_stream(futures::stream::iter(pieces.map(Ok::<_, Status>))),
            call: Call::start(put(), Arc::default()),
            frames: Frames::default(),
            gzip: false,
            ending: Some(Box::pin(async move { ending.await.expect("the test sends it") })),
        };
        let mut next = async || frame(&mut body).await.expect("it goes on").expect("it is a frame");
        assert!(next().await.is_data());
        end.send(Status::deadline_exceeded("late")).expect("the body waits for it");
        assert!(next().await.is_data());
        assert_eq!(next().await.into_trailers().expect("it ends")["grpc-status"], "4");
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
            gzip: false,
            ending: Some(Box::pin(async move { ending.await.expect("the test sends it") })),
        };
        assert!(futures::FutureExt::now_or_never(frame(&mut body)).is_none());
        end.send(Status::from(crate::Error::NoLeader)).expect("the body waits for it");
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
