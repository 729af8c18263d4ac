//! Audit of the requests on the API's port that the chain does not answer.
//!
//! Their answers may be keys, so no body is recorded at any level, and no query.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use base::task::BoxFuture;
use http::{HeaderValue, Request, Response, Uri};
use objects::Identity;
use tower::ServiceExt;

use super::reception::AUDIT_ID;
use crate::audit::Record;
use crate::request::{Head, Path, Query, target, verb};
use crate::state::State;

/// The part of a request's path that may be recorded; `None` for a request that goes on to the chain.
pub type RecordedPath = fn(&str) -> Option<&str>;

pub fn audited(
    state: Arc<State>,
    router: Router,
    recorded: RecordedPath,
    request: Request<Body>,
) -> BoxFuture<'static, Response<Body>> {
    Box::pin(async move {
        let begun = begin(&state, recorded, &request);
        let Ok(mut response) = router.oneshot(request).await;
        let Some((record, id)) = begun else { return response };
        if let Ok(id) = HeaderValue::try_from(id) {
            response.headers_mut().insert(AUDIT_ID, id);
        }
        record.responds(response)
    })
}

/// The record and its id, if the policy asks for the request.
fn begin(
    state: &State,
    recorded: RecordedPath,
    request: &Request<Body>,
) -> Option<(Box<Record>, String)> {
    let audit = state.gate.audit.as_ref()?;
    let uri: Uri = recorded(request.uri().path())?.parse().unwrap_or_default();
    let (path, query) = (Path::parse(uri.path()), Query::parse(request.uri().query()));
    let watches = matches!(&path, Path::Resource(path) if path.is_watched(&query));
    let verb = verb(request.method(), &path, watches);
    let path = target(&path, verb, &query);
    let head = Head {
        verb,
        path: &path,
        uri: &uri,
        headers: request.headers(),
        extensions: request.extensions(),
        is_long_running: false,
    };
    let (sources, user) = (&state.registry.sources, request.extensions().get::<Identity>());
    let id = sources.uid();
    let mut record = Record::begin(audit, sources, &id, &head, user)?;
    record.omit_bodies();
    Some((record, id))
}
