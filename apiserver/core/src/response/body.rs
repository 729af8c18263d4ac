//! HTTP responses from objects and error Statuses.

use axum::body::Body;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderValue, Response, StatusCode};
use resources::Status;
use serde_json::Value;

pub const PLAIN_TEXT: &str = "text/plain; charset=utf-8";

/// The result of a handler. The chain makes a response of a refusal.
pub type Reply = Result<Response<Body>, Status>;

pub fn typed_response(
    code: u16,
    content_type: &'static str,
    body: impl Into<Body>,
) -> Response<Body> {
    let mut response = Response::new(body.into());
    *response.status_mut() =
        StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// A response with a JSON body.
pub fn json_response(code: u16, body: impl Into<Body>) -> Response<Body> {
    typed_response(code, "application/json", body)
}

pub fn value_response(code: u16, value: &Value) -> Response<Body> {
    json_response(code, Bytes::from(value.to_string()))
}

/// The response of an error, as upstream.
pub fn status_response(status: &Status) -> Response<Body> {
    crate::intercept::note(|exchange| {
        let causes = status.details.iter().flat_map(|details| &details.causes);
        exchange.causes = causes.map(|cause| cause.reason.clone()).collect();
        exchange.message.clone_from(&status.message);
    });
    let mut response = value_response(status.code, &status.to_json());
    let retry = status.details.as_ref().and_then(|details| details.retry_after_seconds);
    if let Some(seconds) = retry {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
    }
    response
}

/// The response of Go's mux to an unknown path.
pub fn page_not_found() -> Response<Body> {
    typed_response(404, PLAIN_TEXT, "404 page not found\n")
}
