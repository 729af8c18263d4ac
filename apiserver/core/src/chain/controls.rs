//! The guard of a cluster's controls.
//!
//! They write past admission and can break every client, so no role grants them: only `system:masters` does.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use base::task::BoxFuture;
use http::{Request, Response};
use resources::Status;
use tower::ServiceExt;
use tracing::Span;

use super::gate::Passage;
use crate::permission::MASTERS;
use crate::request::{Head, Path, verb};
use crate::response::status_response;
use crate::state::State;

/// Hands the request of an administrator to `controls`, without a time limit.
pub fn for_administrators(
    state: Arc<State>,
    controls: Router,
    request: Request<Body>,
) -> BoxFuture<'static, Response<Body>> {
    Box::pin(async move {
        let (parts, body) = request.into_parts();
        let mut passage = Passage::new(None, Span::none());
        let head = Head {
            verb: verb(&parts.method, &Path::Other, false),
            path: &Path::Other,
            uri: &parts.uri,
            headers: &parts.headers,
            extensions: &parts.extensions,
            is_long_running: true,
        };
        let refusal = match passage.enter(&state, &head).await {
            Ok(identity) if identity.is_in(MASTERS) => None,
            Ok(identity) => Some(Status::forbidden_path(&format!(
                "User {:?} cannot use the cluster's controls: they are for the group {MASTERS}",
                identity.user
            ))),
            Err(status) => Some(status),
        };
        if let Some(status) = refusal {
            return passage.leave(status_response(&status));
        }
        let Ok(response) = controls.oneshot(Request::from_parts(parts, body)).await;
        passage.leave(response)
    })
}
