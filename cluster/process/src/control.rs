//! The routes below `/coracle/v1`, by which commands reach a process, and the form of their refusals.
//!
//! | paths | role | served |
//! |---|---|---|
//! | `/process…` | `up`, server, agent | on `status.sock`, and behind the API for administrators |
//! | `/servers`, `/keys` and others | server | in front of the API |
//! | `/`, `/rules`, `/state`, `/nodes` and others | test cluster | behind the API for administrators |
//!
//! No path has two meanings: a call that is meant for a test cluster has to find nothing in a real one.

use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use base::task::BoxFuture;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use serde_json::json;
use tokio::net::UnixStream;

pub const PREFIX: &str = "/coracle/v1";

/// An answer that is sent as a Kubernetes `Status`.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    pub code: u16,
    reason: &'static str,
    message: String,
}

impl Refusal {
    pub fn new(code: u16, reason: &'static str, message: impl ToString) -> Self {
        Self { code, reason, message: message.to_string() }
    }

    /// 400: the request is wrong in itself.
    pub fn bad_request(message: impl ToString) -> Self {
        Self::new(400, "BadRequest", message)
    }

    /// 404: the request names something that the cluster does not have.
    pub fn not_found(message: impl ToString) -> Self {
        Self::new(404, "NotFound", message)
    }

    /// 409: the request does not fit the cluster's state or level.
    pub fn conflict(message: impl ToString) -> Self {
        Self::new(409, "Conflict", message)
    }

    /// 504: what the request waited for did not happen in time.
    pub fn timeout(message: impl ToString) -> Self {
        Self::new(504, "Timeout", message)
    }
}

/// 500, with the causes.
impl From<anyhow::Error> for Refusal {
    fn from(error: anyhow::Error) -> Self {
        Self::new(500, "InternalError", format!("{error:#}"))
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let status = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "code": self.code, "reason": self.reason, "message": self.message,
        });
        let code = StatusCode::from_u16(self.code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        (code, Json(status)).into_response()
    }
}

/// Serves one connection of a socket in the data directory. This bypasses `http_server`, whose budget of connections
/// other clients can use up.
pub fn serve_connection(stream: UnixStream, routes: Router) -> BoxFuture<'static, ()> {
    let service = TowerToHyperService::new(routes);
    Box::pin(async move {
        // A failed connection concerns its client alone.
        let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
    })
}

/// Puts routes below [`PREFIX`]. The caller guards them.
pub fn mount(controls: impl IntoIterator<Item = Router>) -> Router {
    let unknown = |uri: Uri| async move {
        Refusal::not_found(format!(
            "this cluster has no control {} in its role or at its level",
            uri.path()
        ))
    };
    let all = controls.into_iter().fold(Router::new(), Router::merge);
    Router::new().nest(PREFIX, all).fallback(unknown)
}
