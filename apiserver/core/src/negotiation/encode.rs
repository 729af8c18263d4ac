//! Conversion of JSON responses to the accepted media type.

use axum::body::Body;
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderValue, Response};
use http_body_util::BodyExt;
use objects::protobuf::{self, EncodeError};
use resources::Status;

use super::{MediaType, yaml};

/// Converts a JSON response to `media_type`. Responses of other types stay as they are.
pub async fn encode_as(media_type: MediaType, response: Response<Body>) -> Response<Body> {
    if media_type == MediaType::Json || !is_json(&response) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let body = match media_type {
        MediaType::Json => body,
        MediaType::Yaml => yaml::body(body),
        MediaType::Protobuf => match to_protobuf(body).await {
            Ok(bytes) => bytes.into(),
            Err(status) => return crate::response::status_response(&status),
        },
    };
    parts.headers.remove(CONTENT_LENGTH);
    parts.headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type.name()));
    Response::from_parts(parts, body)
}

pub fn is_json(response: &Response<Body>) -> bool {
    let content_type = response.headers().get(CONTENT_TYPE);
    content_type.is_some_and(|value| value.as_bytes() == MediaType::Json.name().as_bytes())
}

/// The object of a JSON body. It is there already: long lists do not pass through here.
async fn to_protobuf(body: Body) -> Result<Bytes, Status> {
    let json = body.collect().await.map_err(|error| Status::internal(error.to_string()))?;
    let json = json.to_bytes();
    if json.is_empty() {
        return Ok(json); // The response to a HEAD.
    }
    protobuf::encode(&json).map(Bytes::from).map_err(refused)
}

/// The Status of an object that cannot be encoded.
pub fn refused(error: EncodeError) -> Status {
    match error {
        EncodeError::NoForm { .. } | EncodeError::NoKind => {
            let accepted = [MediaType::Json, MediaType::Yaml].map(MediaType::name);
            let mut status = Status::not_acceptable(&accepted);
            status.message = format!("{error}; {}", status.message);
            status
        }
        EncodeError::Value { .. } => {
            Status::internal(format!("the object cannot be encoded as protobuf: {error}"))
        }
    }
}
