//! Entry point of a listener: the fast path for KV calls, the router for everything else.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use http::{Request, Response};
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::kv_server::Kv;
use store_proto::reflect;
use tower::{Service, ServiceExt};

use super::unary::answer;
use crate::server::calls::{CallLayer, Responding};
use crate::server::kv::KvService;
use crate::server::unsent::Unsent;

/// Ranges with a limit from here on run in a task of their own, so that they do not block the other
/// requests of their connection.
const LONG_RANGE: i64 = 100;

/// Dispatch of the fast path's calls.
#[derive(Clone)]
pub(in crate::server) struct FastPath {
    kv: Arc<KvService>,
    layer: CallLayer,
}

impl FastPath {
    pub(in crate::server) fn new(kv: KvService, layer: CallLayer) -> Self {
        Self { kv: Arc::new(kv), layer }
    }

    /// Serves a request, or returns it if it is not for the fast path.
    #[expect(clippy::result_large_err, reason = "what is given back is the request itself")]
    fn take(&self, request: Request<Body>) -> Result<Responding, Request<Body>> {
        let path = request.uri().path();
        let Some(method) = path.strip_prefix("/etcdserverpb.KV/") else { return Err(request) };
        if !matches!(method, "Range" | "Put" | "Txn" | "DeleteRange") {
            return Err(request);
        }
        let Some(at) = reflect::index(path) else { return Err(request) };
        let (kv, layer) = (Arc::clone(&self.kv), &self.layer);
        Ok(match method {
            "Range" => layer.serve(at, request, |call| answer(call, |request| range(kv, request))),
            "Put" => layer.serve(at, request, |call| {
                answer(call, |request| async move { kv.put(request).await })
            }),
            "Txn" => layer.serve(at, request, |call| {
                answer(call, |request| async move { kv.txn(request).await })
            }),
            _ => layer.serve(at, request, |call| {
                answer(call, |request| async move { kv.delete_range(request).await })
            }),
        })
    }
}

async fn range(
    kv: Arc<KvService>,
    request: tonic::Request<pb::RangeRequest>,
) -> Result<tonic::Response<pb::RangeResponse>, tonic::Status> {
    let range = request.get_ref();
    let short = range.range_end.is_empty() || (1..LONG_RANGE).contains(&range.limit);
    if short {
        return kv.range(request).await;
    }
    let room = match request.extensions().get::<Unsent>().cloned() {
        Some(unsent) => Some(unsent.long_range().await),
        None => None,
    };
    let beside = tokio::spawn(async move { kv.range(request).await });
    let answer = beside.await;
    let answer = answer.unwrap_or_else(|error| Err(tonic::Status::internal(error.to_string())));
    answer.map(|mut answer| {
        if let Some(room) = room {
            answer.extensions_mut().insert(room);
        }
        answer
    })
}

/// A listener's service.
#[derive(Clone)]
pub struct Front {
    fast_path: Option<FastPath>,
    rest: Router,
}

impl Front {
    pub(in crate::server) fn new(fast_path: FastPath, rest: Router) -> Self {
        Self { fast_path: Some(fast_path), rest }
    }
}

impl From<Router> for Front {
    fn from(rest: Router) -> Self {
        Self { fast_path: None, rest }
    }
}

impl<B> Service<Request<B>> for Front
where
    B: http_body::Body<Data = Bytes, Error: Into<axum::BoxError>> + Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Responding;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(())) // A router is always ready.
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let request = request.map(Body::new);
        let request = match &self.fast_path {
            None => request,
            Some(fast_path) => match fast_path.take(request) {
                Ok(answer) => return answer,
                Err(request) => request,
            },
        };
        Box::pin(self.rest.clone().oneshot(request))
    }
}
