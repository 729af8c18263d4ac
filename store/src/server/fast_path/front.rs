//! Entry point of a listener: the fast path for KV calls, the router for everything else.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use http::{Request, Response};
use store_proto::etcdserverpb as pb;
use store_proto::reflect;
use tonic::Status;
use tower::{Service, ServiceExt};

use super::unary::answer;
use crate::server::access::{Access, Caller};
use crate::server::calls::{CallLayer, Responding};
use crate::server::convert;
use crate::server::unsent::{LongRange, Unsent};
use crate::types::RangeResponse;

/// Ranges with a limit from here on run in a task of their own, so that they do not block the other
/// requests of their connection.
const LONG_RANGE: i64 = 100;

/// Dispatch of the fast path's calls.
#[derive(Clone)]
pub(in crate::server) struct FastPath {
    access: Arc<Access>,
    layer: CallLayer,
}

impl FastPath {
    pub(in crate::server) fn new(access: Access, layer: CallLayer) -> Self {
        Self { access: Arc::new(access), layer }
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
        let (access, layer) = (Arc::clone(&self.access), &self.layer);
        Ok(match method {
            "Range" => layer.serve(at, request, |call| {
                answer(call, |caller, request| range(access, caller, request))
            }),
            "Put" => layer.serve(at, request, |call| {
                answer(call, |caller, request| async move {
                    Ok((access.put(&caller, convert::put_request(request)?).await?, None))
                })
            }),
            "Txn" => layer.serve(at, request, |call| {
                answer(call, |caller, request| async move {
                    Ok((access.txn(&caller, convert::txn_request(request)?).await?, None))
                })
            }),
            _ => layer.serve(at, request, |call| {
                answer(call, |caller, request| async move {
                    Ok((
                        access.delete_range(&caller, convert::delete_request(request)?).await?,
                        None,
                    ))
                })
            }),
        })
    }
}

async fn range(
    access: Arc<Access>,
    caller: Caller,
    request: pb::RangeRequest,
) -> Result<(RangeResponse, Option<LongRange>), Status> {
    let request = convert::range_request(request)?;
    if request.range.is_single() || (1..LONG_RANGE).contains(&request.limit) {
        return Ok((access.range(&caller, request).await?, None));
    }
    let room = match caller.extensions.get::<Unsent>() {
        Some(unsent) => Some(unsent.long_range().await),
        None => None,
    };
    let beside = tokio::spawn(async move { access.range(&caller, request).await });
    let answer = beside.await.map_err(|error| Status::internal(error.to_string()))?;
    Ok((answer?, room))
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
