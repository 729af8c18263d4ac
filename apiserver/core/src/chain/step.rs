//! Async functions as tower layers.
//!
//! `axum::middleware::from_fn` does the same, but clones and boxes the whole rest of the stack in each layer, and
//! passes on only `http::Request`. Here a step costs one allocation, and is compiled once.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::response::Response;
use base::task::BoxFuture;
use futures::FutureExt;
use futures::future::Map;
use tower::layer::layer_fn;
use tower::{Layer, Service};

use crate::response::{Reply, status_response};

/// The rest of the chain, as a service that takes requests of the type `R`. It never fails: a step's refusal is a
/// response to the steps before it.
pub struct Next<R>(Arc<dyn Fn(R) -> BoxFuture<'static, Response> + Send + Sync>);

impl<R> Next<R> {
    pub fn new(serve: impl Fn(R) -> BoxFuture<'static, Response> + Send + Sync + 'static) -> Self {
        Self(Arc::new(serve))
    }

    pub fn run(&self, request: R) -> BoxFuture<'static, Response> {
        (self.0)(request)
    }
}

impl<R> Clone for Next<R> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<R> Service<R> for Next<R> {
    type Response = Response;
    type Error = Infallible;
    type Future = Map<BoxFuture<'static, Response>, fn(Response) -> Result<Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: R) -> Self::Future {
        self.run(request).map(Ok as _)
    }
}

/// A layer that takes requests of the type `In`, and passes them on as `Out`.
pub fn step<In, Out, F>(
    serve: impl Fn(In, Next<Out>) -> F + Clone + Send + Sync + 'static,
) -> impl Layer<Next<Out>, Service = Next<In>>
where
    In: Send + 'static,
    Out: 'static,
    F: Future<Output = Reply> + Send + 'static,
{
    layer_fn(move |next: Next<Out>| {
        let serve = serve.clone();
        Next::new(move |request| {
            let serve = serve.clone();
            let next = next.clone();
            Box::pin(async move { into_response(serve(request, next).await) })
        })
    })
}

pub fn into_response(reply: Reply) -> Response {
    reply.unwrap_or_else(|status| status_response(&status))
}
