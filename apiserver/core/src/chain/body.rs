//! Reading a request's body, up to a limit.

use axum::body::Body;
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use resources::Status;

/// Upstream's limit on request bodies.
pub const MAX_BODY_BYTES: usize = 3 << 20;

pub async fn read(body: Body) -> Result<Bytes, Status> {
    read_up_to(body, MAX_BODY_BYTES).await
}

pub async fn read_up_to(body: Body, limit: usize) -> Result<Bytes, Status> {
    match Limited::new(body, limit).collect().await {
        Ok(collected) => Ok(collected.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => Err(Status::entity_too_large(limit)),
        Err(error) => Err(Status::bad_request(format!("cannot read the request body: {error}"))),
    }
}
