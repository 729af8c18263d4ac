//! The tower layer around all gRPC services.

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use futures::future::Either;
use futures::{FutureExt, TryFutureExt};
use http::{HeaderMap, HeaderValue, StatusCode};
use store_proto::reflect::{self, METHODS, Method};
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tower::{Layer, Service};

use super::counts::CallCounts;
use super::ending::{Ending, ending};
use super::frames::Frames;
use super::leader_monitor::LeaderMonitor;
use super::requests::Requests;
use super::response::{Call, ResponseBody};
use super::terms::{ENCODING, Terms};
use crate::Embedded;
use crate::Error;

/// Metadata by which a client requires a leader and reports its version.
const REQUIRE_LEADER: &str = "hasleader";
const CLIENT_VERSION: &str = "client-api-version";

/// Methods that a learner serves. (The service itself refuses linearizable ranges there.)
const FOR_LEARNERS: [&str; 3] = [
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.Maintenance/Status",
    "/etcdserverpb.Maintenance/Snapshot",
];

pub(in crate::server) type Responding =
    Pin<Box<dyn Future<Output = Result<Response, Infallible>> + Send>>;

/// The layer; clones share its state.
#[derive(Clone)]
pub(in crate::server) struct CallLayer(Arc<Shared>);

struct Shared {
    counts: Arc<CallCounts>,
    leaders: LeaderMonitor,
    /// Largest message, in bytes.
    limit: usize,
    /// Ends long-lived calls when it is cancelled.
    shutdown: CancellationToken,
}

impl CallLayer {
    pub(in crate::server) fn new(
        store: Arc<Embedded>,
        counts: Arc<CallCounts>,
        limit: usize,
        shutdown: CancellationToken,
    ) -> Self {
        Self(Arc::new(Shared { counts, leaders: LeaderMonitor::new(store), limit, shutdown }))
    }

    /// Serves a call of method `at` (its index in [`METHODS`]) with `run`, unless its headers refuse it.
    pub(in crate::server) fn serve<F>(
        &self,
        at: usize,
        request: Request,
        run: impl FnOnce(Request<Requests>) -> F,
    ) -> Responding
    where
        F: Future<Output = Result<Response, Status>> + Send + 'static,
    {
        let (shared, method) = (&self.0, &METHODS[at]);
        let call = Call::start(at, Arc::clone(&shared.counts));
        let (mut parts, body) = request.into_parts();
        let terms = match Terms::of(&parts) {
            Ok(terms) => terms,
            Err((code, status)) => return refuse(code, status, call, Terms::default()),
        };
        let needs_leader = match shared.check_headers(method, &parts.headers) {
            Ok(needs_leader) => needs_leader,
            Err(status) => return refuse(StatusCode::OK, status, call, terms),
        };
        let mut ending =
            ending(method, needs_leader, terms.timeout, &shared.leaders, &shared.shutdown);
        let mut requests = Requests::new(body, at, Arc::clone(&shared.counts), shared.limit);
        requests.gzip = terms.gzip;
        // The messages go on decompressed, and tonic would refuse the encoding.
        parts.headers.remove(ENCODING);
        // Boxed, or the future below would have room for it twice.
        let answer = run(Request::from_parts(parts, requests)).boxed();
        Box::pin(async move {
            let answer = match &mut ending {
                None => answer.await,
                Some(ending) => match futures::future::select(answer, ending).await {
                    Either::Left((answer, _)) => answer,
                    Either::Right((status, _)) => Err(status),
                },
            };
            Ok(respond(answer.unwrap_or_else(Status::into_http), call, terms, ending))
        })
    }
}

fn refuse(code: StatusCode, status: Status, call: Call, terms: Terms) -> Responding {
    let mut response = respond(status.into_http(), call, terms, None);
    *response.status_mut() = code;
    Box::pin(std::future::ready(Ok(response)))
}

fn respond(
    response: Response,
    mut call: Call,
    terms: Terms,
    mut ending: Option<Ending>,
) -> Response {
    let (mut head, mut inner) = response.into_parts();
    if head.headers.contains_key("grpc-status") {
        // "Trailers-Only": clients lose the status unless these headers end the stream.
        call.record_end(&head.headers);
        head.headers.remove(http::header::CONTENT_LENGTH);
        (inner, ending) = (Body::empty(), None);
    } else if terms.gzip {
        head.headers.insert(ENCODING, HeaderValue::from_static("gzip"));
    }
    if let Some(content_type) = terms.content_type {
        head.headers.insert(http::header::CONTENT_TYPE, content_type);
    }
    let body = ResponseBody { inner, call, frames: Frames::default(), gzip: terms.gzip, ending };
    Response::from_parts(head, Body::new(body))
}

impl<S> Layer<S> for CallLayer {
    type Service = Calls<S>;

    fn layer(&self, inner: S) -> Calls<S> {
        Calls { inner, layer: self.clone() }
    }
}

#[derive(Clone)]
pub(in crate::server) struct Calls<S> {
    inner: S,
    layer: CallLayer,
}

impl<S> Service<Request> for Calls<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = Infallible;
    type Future = Responding;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let Some(at) = reflect::index(request.uri().path()) else {
            // tonic's services take every path below their name, and have no error text for an
            // unknown method.
            return Box::pin(async move { Ok(unknown(request).await) });
        };
        self.layer.serve(at, request, |request| {
            self.inner.call(request.map(Requests::into_body)).map_err(|never| match never {})
        })
    }
}

impl Shared {
    /// Runs the checks that depend on headers alone. Returns true for a stream that must end when
    /// the leader is lost.
    fn check_headers(&self, method: &'static Method, headers: &HeaderMap) -> Result<bool, Status> {
        if self.leaders.is_learner() && !FOR_LEARNERS.contains(&method.path) {
            let message = "etcdserver: rpc not supported for learner";
            return Err(Status::failed_precondition(message));
        }
        let stream = method.client_streams || method.server_streams;
        let kind = if stream { "stream" } else { "unary" };
        let version = headers.get(CLIENT_VERSION);
        let version = version.map_or(Ok("unknown"), |version| version.to_str());
        let version = version
            .map_err(|_| Status::invalid_argument("etcdserver: invalid client api version"))?;
        self.counts.version(kind, version);
        if headers.get(REQUIRE_LEADER).is_none_or(|asked| asked != "true") {
            return Ok(false);
        }
        if self.leaders.present() { Ok(stream) } else { Err(Error::NoLeader.into()) }
    }
}

/// Response to an unknown path or method: a gRPC status for gRPC clients, 404 for others.
pub(in crate::server) async fn unknown(request: Request) -> Response {
    let content = request.headers().get(http::header::CONTENT_TYPE);
    let is_grpc =
        content.is_some_and(|content| content.as_bytes().starts_with(b"application/grpc"));
    if !is_grpc {
        return crate::server::http::not_found().into_response();
    }
    let path = request.uri().path();
    let message = match path.strip_prefix('/').and_then(|path| path.rsplit_once('/')) {
        None => format!("malformed method name: {path:?}"),
        Some((service, method)) => match METHODS.iter().any(|known| known.service == service) {
            true => format!("unknown method {method} for service {service}"),
            false => format!("unknown service {service}"),
        },
    };
    Status::unimplemented(message).into_http::<Body>()
}
