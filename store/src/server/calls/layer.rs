//! The tower layer around all gRPC services.

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::HeaderMap;
use store_proto::reflect::{self, METHODS, Method};
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tower::{Layer, Service};

use super::bodies::{Call, RequestBody, ResponseBody};
use super::counts::CallCounts;
use super::ending::ending;
use super::frames::Frames;
use super::leader_monitor::LeaderMonitor;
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

    /// Counts a call of method `at` (its index in [`METHODS`]) as started.
    pub(in crate::server) fn start(&self, at: usize) -> Call {
        Call::start(at, Arc::clone(&self.0.counts))
    }

    /// Runs the checks that depend on headers alone, for a unary call.
    pub(in crate::server) fn check_headers(
        &self,
        at: usize,
        headers: &HeaderMap,
    ) -> Result<(), Status> {
        self.0.check_headers(&METHODS[at], headers).map(|_| ())
    }

    /// Largest message, in bytes.
    pub(in crate::server) fn limit(&self) -> usize {
        self.0.limit
    }
}

impl<S> Layer<S> for CallLayer {
    type Service = Calls<S>;

    fn layer(&self, inner: S) -> Calls<S> {
        Calls { inner, shared: Arc::clone(&self.0) }
    }
}

#[derive(Clone)]
pub(in crate::server) struct Calls<S> {
    inner: S,
    shared: Arc<Shared>,
}

impl<S> Service<Request> for Calls<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Response, Infallible>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let Some(at) = reflect::index(request.uri().path()) else {
            // tonic's services take every path below their name, and have no error text for an
            // unknown method.
            return Box::pin(async move { Ok(unknown(request).await) });
        };
        let shared = &self.shared;
        let mut call = Call::start(at, Arc::clone(&shared.counts));
        let needs_leader = match shared.check_headers(&METHODS[at], request.headers()) {
            Ok(needs_leader) => needs_leader,
            Err(refusal) => {
                let response = refusal.into_http::<Body>();
                call.record_end(response.headers());
                return Box::pin(std::future::ready(Ok(response)));
            }
        };
        let ending = ending(&METHODS[at], needs_leader, &shared.leaders, &shared.shutdown);
        let (counts, limit) = (Arc::clone(&shared.counts), shared.limit);
        let asked = |inner| RequestBody {
            inner,
            method: at,
            counts,
            frames: Frames::default(),
            limit,
            messages: 0,
        };
        let answer = self.inner.call(request.map(|inner| Body::new(asked(inner))));
        Box::pin(async move {
            let (response, ending) = match ending {
                None => (answer.await?, None),
                Some(mut ending) => tokio::select! {
                    biased;
                    response = answer => (response?, Some(ending)),
                    error = &mut ending => (Status::from(error).into_http::<Body>(), None),
                },
            };
            // A response without messages has its status in the headers.
            call.record_end(response.headers());
            let frames = Frames::default();
            Ok(response.map(|inner| Body::new(ResponseBody { inner, call, frames, ending })))
        })
    }
}

impl Shared {
    /// Runs the checks that depend on headers alone. Returns true for a stream that must end when
    /// the leader is lost.
    fn check_headers(&self, method: &'static Method, headers: &HeaderMap) -> Result<bool, Status> {
        if let Some(encoding) = headers.get("grpc-encoding")
            && encoding != "identity"
        {
            let name = encoding.to_str().unwrap_or_default();
            let message =
                format!("grpc: Decompressor is not installed for grpc-encoding \"{name}\"");
            return Err(Status::unimplemented(message));
        }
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
