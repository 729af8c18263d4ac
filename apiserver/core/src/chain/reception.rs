//! The steps of the chain before the gate. They see every request and every response, refusals included.

use std::borrow::Cow;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use axum::body::Body;
use futures::FutureExt;
use http::header::{ACCEPT, CACHE_CONTROL};
use http::{HeaderName, HeaderValue, Request};
use resources::Status;
use tokio::time::Instant;
use tracing::field::Empty;
use tracing::{Instrument, Span};

use super::intercepted;
use super::stages::{Received, RequestInfo};
use super::step::Next;
use crate::listener::ClientCertificateExpiry;
use crate::metrics::{Labels, with_notes};
use crate::negotiation::{
    Accept, GzipClient, compress, compress_watch, encode_as, indent, wants_pretty,
};
use crate::request::{Path, Query, target, verb};
use crate::response::Reply;
use crate::state::State;
use crate::{intercept, rest};

pub(super) const AUDIT_ID: HeaderName = HeaderName::from_static("audit-id");

/// Parses the request's head, and runs the rest in the request's span. In a test cluster, the observer sees it.
pub async fn describe(state: Arc<State>, http: Request<Body>, next: Next<Box<Received>>) -> Reply {
    let request = parse(state, http);
    let span = request.span.clone();
    let info = &request.info;
    let Some(interception) = info.state.interception.get().cloned() else {
        return Ok(next.run(request).instrument(span).await);
    };
    let described =
        intercepted::describe(info.verb, request.http.uri().path(), &info.path, &request.query);
    let chain = next.run(request).instrument(span);
    Ok(Box::pin(intercept::observe(interception, described, chain)).await)
}

fn parse(state: Arc<State>, http: Request<Body>) -> Box<Received> {
    let path = Path::parse(http.uri().path());
    let query = Query::parse(http.uri().query());
    let path = rest::redirect(path, http.method(), &query, http.headers());
    let watches = matches!(&path, Path::Resource(path) if path.is_watched(&query));
    let verb = verb(http.method(), &path, watches);
    // Of level `info`, because a warning shows only enabled spans. The fields are borrowed; the query is left
    // out, since it may hold secrets. `--log-level info,apiserver::request=off` saves the work of this span.
    let span = tracing::info_span!(
        target: "apiserver::request",
        "request", verb, path = http.uri().path(), user = Empty
    );
    let audit_id = http
        .headers()
        .get(&AUDIT_ID)
        .cloned()
        .or_else(|| HeaderValue::from_str(&state.registry.sources.uid()).ok());
    let target = match target(&path, verb, &query) {
        Cow::Owned(target) => Some(target),
        Cow::Borrowed(_) => None,
    };
    let info = request_info(state, path, verb, audit_id);
    let is_long_running = info.is_stream() || info.is_connect();
    Box::new(Received { info, target, query, is_long_running, span, http })
}

/// As [`describe`], for a cluster's controls. They count as long-running, so they take no seat.
pub async fn describe_control(
    state: Arc<State>,
    http: Request<Body>,
    next: Next<Box<Received>>,
) -> Reply {
    let request = Box::new(Received {
        info: request_info(state, Path::Other, verb(http.method(), &Path::Other, false), None),
        target: None,
        query: Query::default(),
        is_long_running: true,
        span: Span::none(),
        http,
    });
    Ok(next.run(request).await)
}

fn request_info(
    state: Arc<State>,
    path: Path,
    verb: &'static str,
    audit_id: Option<HeaderValue>,
) -> Arc<RequestInfo> {
    Arc::new(RequestInfo {
        state,
        path,
        verb,
        audit_id,
        pod_node: OnceLock::new(),
        warnings: OnceLock::new(),
    })
}

/// Counts the request in the metrics.
pub async fn measure(request: Box<Received>, next: Next<Box<Received>>) -> Reply {
    let begun = Instant::now();
    let info = request.info.clone();
    let state = &info.state;
    if let Some(end) = request.http.extensions().get::<ClientCertificateExpiry>() {
        state.metrics.observe_client_certificate(end.left(SystemTime::now()));
    }
    let labels = Labels::of(&request.http, info.verb, &info.path, &request.query);
    let (response, notes) = with_notes(next.run(request)).await;
    let code = response.status().as_u16();
    state.metrics.requests.observe(&state.registry, labels, code, begun.elapsed(), notes);
    Ok(response)
}

/// Gives the response the form that the client asks for, and the headers of all responses.
pub async fn encode(request: Box<Received>, next: Next<Box<Received>>) -> Reply {
    let info = request.info.clone();
    let accept = request.http.headers().get(ACCEPT).cloned();
    let pretty = wants_pretty(request.query.get("pretty"), request.http.headers());
    let mut gzip = GzipClient::of(&request.http);
    let mut response = next.run(request).await;
    if let (Some(client), Some(node)) = (&mut gzip, info.pod_node.get()) {
        client.set_node(node, &info.state.registry);
    }
    let failed = response.status().is_client_error() || response.status().is_server_error();
    let is_verbatim = info.is_connect();
    if failed && !is_verbatim {
        let accept = accept.as_ref().and_then(|value| value.to_str().ok());
        response = encode_as(Accept::parse(accept).error_type(), response).await;
    }
    if !is_verbatim && (failed || !info.is_stream()) {
        response = if pretty { indent(response) } else { response };
        if let Some(client) = gzip {
            response = compress(response, client).await;
        }
    } else if let Some(client) = gzip {
        response = compress_watch(response, client);
    }
    let headers = response.headers_mut();
    if let Some(audit_id) = &info.audit_id {
        headers.insert(AUDIT_ID, audit_id.clone());
    }
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-cache, private"));
    Ok(response)
}

/// Answers 500 if a later step panics.
pub async fn catch_panic<R>(request: R, next: Next<R>) -> Reply {
    AssertUnwindSafe(next.run(request)).catch_unwind().await.map_err(|_| {
        tracing::error!("a handler panicked");
        Status::internal("this request caused apiserver to panic")
    })
}
