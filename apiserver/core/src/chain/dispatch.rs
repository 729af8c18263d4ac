//! The end of the chain, where an authorized request goes to its route or to an aggregated API.

use std::borrow::Cow;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::FromRequest;
use axum::response::Response;
use axum::routing::Route;
use bytes::Bytes;
use http::header::CONTENT_LENGTH;
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{Method, Request};
use objects::Identity;
use resources::Status;
use tower::{Service, ServiceExt};

use super::body;
use super::stages::{Authenticated, Authorized, Received, RequestInfo};
use super::step::{Next, into_response};
use crate::auxiliary;
use crate::metrics::{End, note_end};
use crate::request::{Path, Query};
use crate::response::{Reply, page_not_found, status_response};
use crate::state::State;

/// The extension in which the chain hands a request to its route. Nothing else can make one.
#[derive(Clone)]
pub(super) struct Grant {
    pub info: Arc<RequestInfo>,
    pub query: Query,
    pub user: Identity,
    pub impersonator: Option<Identity>,
    /// Empty for a connect, whose body stays in the request.
    pub body: Bytes,
}

impl Grant {
    pub fn take(request: &mut Request<Body>) -> Result<Self, Status> {
        let grant = request.extensions_mut().remove();
        grant.ok_or_else(|| Status::internal("the request has not passed the handler chain"))
    }
}

/// The argument of a route's handler.
///
/// The router has no state, so this extractor is a handler's only way to the server. It answers 500 unless the chain has
/// authorized the request: a route that is mounted outside the chain serves nothing.
pub struct ApiRequest {
    pub state: Arc<State>,
    pub query: Query,
    pub parts: Parts,
}

impl FromRequest<()> for ApiRequest {
    type Rejection = Response;

    async fn from_request(mut request: Request<Body>, (): &()) -> Result<Self, Response> {
        let grant = Grant::take(&mut request).map_err(|status| status_response(&status))?;
        let (parts, _) = request.into_parts();
        Ok(Self { state: grant.info.state.clone(), query: grant.query, parts })
    }
}

/// The answer for a path without a resource, if no route has it with this method.
pub fn no_route(method: &Method) -> Response {
    match *method {
        Method::GET | Method::HEAD => page_not_found(),
        _ => status_response(&Status::method_not_allowed()),
    }
}

/// Takes the requests for aggregated APIs and `metrics.k8s.io`. They are no routes, because APIServices come and go.
pub async fn delegate(request: Authorized, next: Next<Authorized>) -> Reply {
    let state = &request.0.received.info.state;
    let path = request.0.received.http.uri().path();
    let remote = auxiliary::aggregated_api(&state.registry, path);
    if remote.is_none() && !auxiliary::is_resource_metrics(state, path) {
        return Ok(next.run(request).await);
    }
    let Authenticated { received, user, .. } = *request.0;
    let Received { info, http, .. } = *received;
    let state = &info.state;
    if let Some(remote) = remote {
        note_end(End::Relayed);
        return state.auxiliary.aggregated(state, &remote, &user, http).await;
    }
    let (parts, _) = http.into_parts();
    state.auxiliary.resource_metrics(state, parts.method, parts.uri).await
}

/// Reads the body, and calls the route that axum has `matched`. `all` are the routes without the chain.
pub fn to_routes(matched: Route, all: Router) -> Next<Authorized> {
    Next::new(move |request| {
        let matched = matched.clone();
        let all = all.clone();
        Box::pin(async move { into_response(call_route(request, matched, all).await) })
    })
}

async fn call_route(request: Authorized, mut matched: Route, all: Router) -> Reply {
    let Authenticated { received, user, impersonator, audit, .. } = *request.0;
    let Received { info, query, mut http, .. } = *received;
    let mut body = Bytes::new();
    if !matches!(*http.method(), Method::GET | Method::HEAD) && !info.is_connect() {
        let unread = std::mem::take(http.body_mut());
        if auxiliary::is_restore(&info.path) {
            // A restore's body has Secrets. Each of its writes is audited by itself.
            let limit = info.state.journal.settings.plan_memory.max_body_bytes();
            body = body::read_up_to(unread, limit.min(auxiliary::MAX_RESTORE_BYTES)).await?;
        } else {
            body = body::read(unread).await?;
            audit.note(|record| record.received(http.headers(), &body));
        }
    }
    let respelled = match info.path {
        Path::Resource(_) => None,
        Path::Other => respell(http.uri().path()),
    };
    http.extensions_mut().insert(Grant { info, query, user, impersonator, body });
    if let Some(path) = respelled {
        return Ok(Box::pin(reroute(all, http, path)).await);
    }
    // A route is always ready.
    let Ok(response) = matched.call(http).await;
    Ok(response)
}

/// The path as the routes spell it, if that differs: without trailing slashes, and for a health check with one leading
/// slash. The gate has decided on the client's spelling.
fn respell(path: &str) -> Option<PathAndQuery> {
    let bare = path.trim_matches('/');
    let is_health = matches!(bare.split('/').next(), Some("healthz" | "livez" | "readyz"));
    let spelling = if is_health || bare.is_empty() {
        Cow::Owned(format!("/{bare}"))
    } else {
        Cow::Borrowed(path.trim_end_matches('/'))
    };
    if spelling == path { None } else { PathAndQuery::try_from(&*spelling).ok() }
}

/// Routes a request again. A router sets `Content-Length` and empties the answer to a HEAD, which is too early here:
/// the steps of the chain may still change the body.
async fn reroute(all: Router, mut request: Request<Body>, path: PathAndQuery) -> Response {
    *request.uri_mut() = path.into();
    if request.method() == Method::HEAD {
        *request.method_mut() = Method::GET;
    }
    let Ok(mut response) = all.oneshot(request).await;
    response.headers_mut().remove(CONTENT_LENGTH);
    response
}

pub fn to_controls(controls: Router) -> Next<Authorized> {
    Next::new(move |request: Authorized| {
        let answer = controls.clone().oneshot(request.0.received.http);
        Box::pin(async {
            let Ok(response) = answer.await;
            response
        })
    })
}
