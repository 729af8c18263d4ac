//! In-process gRPC calls of the JSON gateway.

use axum::body::Body;
use bytes::{Buf, Bytes, BytesMut};
use http::{Extensions, HeaderMap, HeaderName, HeaderValue, Request, header};
use http_body::Body as _;
use store_proto::reflect::Method;
use tonic::{Code, Status};
use tower::ServiceExt;

use crate::server::calls::frames::{self, HEAD_BYTES};
use crate::server::unsent::Unsent;
use crate::server::{ConnectionId, Front};

/// HTTP headers with this prefix become metadata of the call.
const METADATA_PREFIX: &str = "grpc-metadata-";

/// Builds the gRPC request from HTTP headers and the connection's id and limits. As in etcd, the
/// connection's certificate is not passed on, so it does not identify a user here.
pub(super) fn request(
    method: &'static Method,
    headers: &HeaderMap,
    extensions: &Extensions,
    body: Body,
) -> Request<Body> {
    let mut request = Request::new(body);
    *request.method_mut() = http::Method::POST;
    *request.version_mut() = http::Version::HTTP_2;
    *request.uri_mut() = http::Uri::from_static(method.path);
    *request.headers_mut() = metadata(headers);
    if let Some(connection) = extensions.get::<ConnectionId>() {
        request.extensions_mut().insert(*connection);
    }
    if let Some(unsent) = extensions.get::<Unsent>() {
        request.extensions_mut().insert(unsent.clone());
    }
    request
}

fn metadata(headers: &HeaderMap) -> HeaderMap {
    let mut metadata = HeaderMap::new();
    for (name, value) in headers {
        if let Some(name) = name.as_str().strip_prefix(METADATA_PREFIX) {
            // Headers reserved for gRPC are not metadata.
            if let Ok(name) = HeaderName::try_from(name)
                && !name.as_str().starts_with("grpc-")
                && ![header::CONTENT_TYPE, header::TE].contains(&name)
            {
                metadata.append(name, value.clone());
            }
        } else if name == header::AUTHORIZATION {
            metadata.append(name, value.clone());
        }
    }
    metadata.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    metadata.insert(header::TE, HeaderValue::from_static("trailers"));
    metadata
}

/// Makes the call. An error without any response message before it is returned here.
pub(super) async fn call(grpc: Front, request: Request<Body>) -> Result<Answers, Status> {
    let response = match grpc.oneshot(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    };
    let (head, body) = response.into_parts();
    refusal(&head.headers)?;
    Ok(Answers { body, buffer: BytesMut::new() })
}

/// The status in headers or trailers, if it is an error.
fn refusal(headers: &HeaderMap) -> Result<(), Status> {
    match Status::from_header_map(headers) {
        Some(status) if status.code() != Code::Ok => Err(status),
        _ => Ok(()),
    }
}

/// The response messages as they arrive.
pub(super) struct Answers {
    body: Body,
    buffer: BytesMut,
}

impl Answers {
    /// The next message, `None` after the last one of a successful call.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            if let Some(message) = self.take() {
                return Ok(Some(message));
            }
            if self.receive().await?.is_none() {
                return Ok(None);
            }
        }
    }

    /// The message of a unary call, and its last chunk, which holds its room in [`Unsent`].
    pub(super) async fn only(mut self) -> Result<(Bytes, Bytes), Status> {
        while let Some(chunk) = self.receive().await? {
            if let Some(message) = self.take() {
                return Ok((message, chunk));
            }
        }
        Err(Status::internal("the call ended without an answer"))
    }

    /// Adds the next chunk to the buffer, and returns it.
    async fn receive(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            let body = &mut self.body;
            let frame =
                std::future::poll_fn(|context| std::pin::Pin::new(&mut *body).poll_frame(context));
            let frame = match frame.await {
                Some(Ok(frame)) => frame,
                Some(Err(error)) => return Err(Status::internal(error.to_string())),
                None => return Ok(None),
            };
            match frame.into_data() {
                Ok(data) => {
                    self.buffer.extend_from_slice(&data);
                    return Ok(Some(data));
                }
                Err(frame) => {
                    if let Some(trailers) = frame.trailers_ref() {
                        refusal(trailers)?;
                    }
                }
            }
        }
    }

    /// Takes a complete message from the buffer.
    fn take(&mut self) -> Option<Bytes> {
        let length = frames::length(&self.buffer)?;
        if self.buffer.len() < HEAD_BYTES + length {
            return None;
        }
        self.buffer.advance(HEAD_BYTES);
        Some(self.buffer.split_to(length).freeze())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_become_metadata() {
        let headers = HeaderMap::from_iter([
            (header::AUTHORIZATION, HeaderValue::from_static("token.1")),
            (HeaderName::from_static("grpc-metadata-hasleader"), HeaderValue::from_static("true")),
            (HeaderName::from_static("grpc-metadata-grpc-timeout"), HeaderValue::from_static("1")),
            (HeaderName::from_static("grpc-metadata-te"), HeaderValue::from_static("x")),
            (header::COOKIE, HeaderValue::from_static("secret")),
        ]);
        let metadata = metadata(&headers);
        let actual: Vec<_> =
            metadata.iter().map(|(name, value)| (name.as_str(), value.as_bytes())).collect();
        let expected: [(&str, &[u8]); 4] = [
            ("authorization", b"token.1"),
            ("hasleader", b"true"),
            ("content-type", b"application/grpc"),
            ("te", b"trailers"),
        ];
        assert_eq!(actual.len(), expected.len(), "{actual:?}");
        assert!(expected.iter().all(|one| actual.contains(one)), "{actual:?}");
    }
}
