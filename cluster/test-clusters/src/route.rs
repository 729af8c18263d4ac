//! The routes of the controls, and the form of their refusals.
//!
//! A control offers an [`axum::Router`] with paths such as `/rules`. The API server has authenticated an
//! administrator before a handler runs, and sets no time limit.

use axum::extract::DefaultBodyLimit;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use http::{StatusCode, Uri};
use resources::Status;
use resources::status::Reason;
use serde_json::json;

/// Answers a GET itself, by which a client tells a test cluster from another server.
pub const PREFIX: &str = "/coracle/v1";
/// The largest body is a saved state.
const MAX_BODY_BYTES: usize = 1 << 30;

/// A refusal of a control. It is sent as a Kubernetes `Status`.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.message)]
pub struct Refusal(pub Status);

impl Refusal {
    /// 400: the request is wrong in itself.
    pub fn bad_request(message: impl ToString) -> Self {
        Self(Status::bad_request(message.to_string()))
    }

    /// 404: the request names something that the cluster does not have.
    pub fn not_found(message: impl ToString) -> Self {
        Self(Status::new(404, Reason::NotFound, message.to_string()))
    }

    /// 409: the request does not fit the cluster's state or level.
    pub fn conflict(message: impl ToString) -> Self {
        Self(Status::new(409, Reason::Conflict, message.to_string()))
    }

    /// 504: what the request waited for did not happen in time.
    pub fn timeout(message: impl ToString) -> Self {
        Self(Status::new(504, Reason::Timeout, message.to_string()))
    }
}

/// 500, with the causes.
impl From<anyhow::Error> for Refusal {
    fn from(error: anyhow::Error) -> Self {
        Self(Status::new(500, Reason::InternalError, format!("{error:#}")))
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let code = StatusCode::from_u16(self.0.code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        (code, Json(self.0.to_json())).into_response()
    }
}

/// Puts the routes of all controls below [`PREFIX`].
pub fn mount(controls: impl IntoIterator<Item = Router>) -> Router {
    let index = Router::new().route("/", get(|| async { Json(json!({"kind": "TestCluster"})) }));
    let unknown = |uri: Uri| async move {
        let path = uri.path();
        Refusal::not_found(format!("this test cluster has no control {path} at its level"))
    };
    Router::new()
        .nest(PREFIX, controls.into_iter().fold(index, |all, one| all.merge(one)))
        .fallback(unknown)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
}
