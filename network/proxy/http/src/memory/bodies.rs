//! The admission of a request, and the bodies that report to its holder.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{Response, StatusCode, Version};
use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use tower::BoxError;

use super::holder::Holder;
use super::ledger::STREAM_WINDOW;
use crate::heads::head_bytes;
use crate::refusal::{NO_MEMORY, Refusal};

/// Wait for memory. Others give way within it. After it the request gets 503.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(10);
/// A response is not read further while the HTTP server has this much of it unwritten.
const MAX_UNSENT_BYTES: usize = 12 << 10;
/// The size of a response that is not worth an allocation to track it.
const UNTRACKED_BYTES: u64 = 4 << 10;
/// The bookkeeping for one piece of a response, however small.
const PIECE_OVERHEAD: usize = 256;
/// A head is kept for another attempt, and written to the endpoint's buffer.
const HEAD_COPIES: usize = 2;

/// Waits until there is memory for a request. Returns its body, if it has one.
pub async fn admit_request(
    head: &Parts,
    body: Incoming,
) -> Result<Option<axum::body::Body>, Refusal> {
    let body = (!body.is_end_stream()).then_some(body);
    let Some(holder) = Holder::current() else { return Ok(body.map(axum::body::Body::new)) };
    holder.state().head_bytes = HEAD_COPIES * head_bytes(head);
    let body = body.map(|body| axum::body::Body::new(Received::new(head, body, holder.clone())));
    if !holder.try_admit() {
        let admitted = Box::pin(tokio::time::timeout(ADMISSION_TIMEOUT, holder.admit()));
        admitted.await.map_err(|_| NO_MEMORY)?;
    }
    Ok(body)
}

/// Counts a request as running until the end of its response, which is read only as fast as the client takes it.
///
/// It takes a function, because a future as an argument would take its room twice.
pub async fn paced<B, F>(answer: impl FnOnce() -> F) -> Response<Paced<B>>
where
    F: Future<Output = Response<B>>,
{
    let running = Holder::current().map(Running::begin);
    let response = answer().await;
    if let Some(Running(holder)) = &running {
        let mut state = holder.state();
        state.is_duplex = true;
        state.is_restarted = true;
        state.is_tunnel = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    }
    response.map(|body| Paced { body, running })
}

/// A running request, until it is dropped.
struct Running(Arc<Holder>);

impl Running {
    fn begin(holder: Arc<Holder>) -> Self {
        let running = Self(holder);
        running.count(1);
        running
    }

    fn count(&self, change: isize) {
        for holder in std::iter::once(&self.0).chain(&self.0.parent) {
            let mut state = holder.state();
            state.requests = state.requests.saturating_add_signed(change);
            // A response whose end is still on its way keeps its credit.
            state.is_restarted |= state.unsent == 0;
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.count(-1);
    }
}

/// The body of a request.
struct Received {
    body: Incoming,
    holder: Arc<Holder>,
    is_http2: bool,
}

impl Received {
    fn new(head: &Parts, body: Incoming, holder: Arc<Holder>) -> Self {
        let kind = head.headers.get(CONTENT_TYPE);
        let mut state = holder.state();
        state.is_duplex = false;
        let is_http2 = head.version == Version::HTTP_2;
        if is_http2 {
            state.is_duplex =
                kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
            let length = body.size_hint().upper().unwrap_or(u64::MAX);
            state.upload_window = length.min(STREAM_WINDOW.into()) as usize;
        }
        drop(state);
        Self { body, holder, is_http2 }
    }
}

impl Body for Received {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if self.holder.is_ended() {
            return Poll::Ready(Some(
                Err(io::Error::from(io::ErrorKind::ConnectionAborted).into()),
            ));
        }
        let polled = Pin::new(&mut self.body).poll_frame(context);
        let is_complete = self.body.is_end_stream();
        // hyper reports a reset with NO_ERROR as the end, and the endpoint would take a part for the whole.
        if self.is_http2 && !is_complete && matches!(polled, Poll::Ready(None)) {
            return Poll::Ready(Some(Err(io::Error::from(io::ErrorKind::UnexpectedEof).into())));
        }
        let mut state = self.holder.state();
        state.awaits_upload = polled.is_pending();
        if let Poll::Ready(Some(Ok(frame))) = &polled {
            state.moved.from_client += frame.data_ref().map_or(0, Bytes::len) as u64;
        }
        if is_complete {
            state.upload_window = 0;
        }
        polled.map_err(BoxError::from)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for Received {
    fn drop(&mut self) {
        let mut state = self.holder.state();
        state.awaits_upload = false;
        state.upload_window = 0;
    }
}

/// The body of a response.
pub struct Paced<B> {
    body: B,
    running: Option<Running>,
}

impl<B: Body<Data = Bytes> + Unpin> Body for Paced<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let Self { body, running } = self.get_mut();
        let Some(Running(holder)) = &*running else { return Pin::new(body).poll_frame(context) };
        ready!(poll_sent(holder, context));
        // HTTP/1 has one response at a time, so a short rest is within its socket's estimate.
        let is_short = body.size_hint().upper().is_some_and(|rest| rest <= UNTRACKED_BYTES);
        if is_short && holder.parent.is_none() {
            return Pin::new(body).poll_frame(context);
        }
        Pin::new(body)
            .poll_frame(context)
            .map_ok(|frame| frame.map_data(|data| Piece::track(data, holder)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

fn poll_sent(holder: &Holder, context: &Context<'_>) -> Poll<()> {
    let mut state = holder.state();
    if state.unsent < MAX_UNSENT_BYTES {
        return Poll::Ready(());
    }
    state.sender = Some(context.waker().clone());
    Poll::Pending
}

/// A piece of a response, which the HTTP server drops once it is written.
struct Piece {
    data: Bytes,
    holder: Arc<Holder>,
}

impl Piece {
    fn track(data: Bytes, holder: &Arc<Holder>) -> Bytes {
        holder.state().unsent += data.len() + PIECE_OVERHEAD;
        Bytes::from_owner(Self { data, holder: holder.clone() })
    }
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        let mut state = self.holder.state();
        state.unsent -= self.data.len() + PIECE_OVERHEAD;
        state.moved.to_client += self.data.len() as u64;
        let sender = state.sender.take();
        drop(state);
        if let Some(sender) = sender {
            sender.wake();
        }
    }
}
