//! Response body of the fast path.

use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue};
use http_body::{Frame, SizeHint};
use tonic::Code;

use super::pieces::Pieces;
use crate::server::calls::Call;

/// One message with the trailers of a success, or any other body.
pub enum FrontBody {
    Message(Message),
    Any(Body),
}

/// A framed message, then trailers. The call counts as ended once the trailers are sent.
pub struct Message {
    /// The message, or its first piece.
    pub(super) frame: Option<Bytes>,
    pub(super) rest: Option<Box<Pieces>>,
    /// Bytes of the whole message with its frame header.
    pub(super) length: usize,
    pub(super) call: Option<Call>,
}

impl Message {
    fn next(&mut self) -> Option<Frame<Bytes>> {
        if let Some(frame) = self.frame.take() {
            if let Some(call) = &self.call {
                call.sent(self.length);
            }
            return Some(Frame::data(frame));
        }
        if let Some(piece) = self.rest.as_mut().and_then(|rest| rest.next()) {
            return Some(Frame::data(piece));
        }
        self.call.take()?.end(Code::Ok);
        let status = (http::HeaderName::from_static("grpc-status"), HeaderValue::from_static("0"));
        Some(Frame::trailers(HeaderMap::from_iter([status])))
    }
}

impl http_body::Body for FrontBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        match self.get_mut() {
            Self::Message(message) => Poll::Ready(message.next().map(Ok)),
            Self::Any(body) => Pin::new(body).poll_frame(context),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Message(message) => message.call.is_none(),
            Self::Any(body) => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            // Trailers follow, so a content length is not useful.
            Self::Message(_) => SizeHint::default(),
            Self::Any(body) => body.size_hint(),
        }
    }
}
