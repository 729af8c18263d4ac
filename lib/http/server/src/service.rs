//! The adapter for any tower service. It boxes the service's futures and bodies, so that hyper's HTTP/1 and HTTP/2
//! servers are compiled once, in this crate, for all listeners.

use std::convert::Infallible;

use axum::body::Body;
use bytes::Bytes;
use futures::TryFutureExt;
use futures::future::BoxFuture;
use http::{Request, Response};
use hyper::body::Incoming;
use tokio_util::sync::CancellationToken;
use tower::{BoxError, Service, ServiceExt};

use crate::budget::Room;
use crate::limits::Limits;
use crate::listener::Listener;
use crate::security::{Client, Security};
use crate::server::{self, Handler};

/// Serves one socket until `stop`. Then no connection is accepted, running requests have
/// [`Limits::drain_timeout`], and it returns once all connections have ended.
///
/// A [`Listener::Shared`] that is retired accepts no connection either, but cuts none: it returns once its
/// clients have finished, or at `stop`.
///
/// `service` makes the service of each connection, for the client that its certificate names.
pub async fn serve<S, B>(
    listener: impl Into<Listener>,
    security: impl Into<Security>,
    limits: Limits,
    service: impl Fn(&Client) -> S + Send + Sync + 'static,
    stop: CancellationToken,
) where
    S: Service<Request<Incoming>, Response = Response<B>, Error = Infallible>,
    S: Clone + Send + 'static,
    S::Future: Send + 'static,
    B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Send + 'static,
{
    serve_within(limits.room(), listener, security, limits, service, stop).await;
}

/// As [`serve`], for listeners whose connections count together in one `room`.
pub fn serve_within<S, B>(
    room: Room,
    listener: impl Into<Listener>,
    security: impl Into<Security>,
    limits: Limits,
    service: impl Fn(&Client) -> S + Send + Sync + 'static,
    stop: CancellationToken,
) -> BoxFuture<'static, ()>
where
    S: Service<Request<Incoming>, Response = Response<B>, Error = Infallible>,
    S: Clone + Send + 'static,
    S::Future: Send + 'static,
    B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Send + 'static,
{
    let make_handler = Box::new(move |client: &Client| -> Handler {
        let service = service(client);
        Box::new(move |request| {
            let answer = service.clone().oneshot(request);
            // `Body::new` does not box a body of axum a second time.
            Box::pin(answer.map_ok(|response| response.map(Body::new)))
        })
    });
    server::run(room, listener.into(), security.into(), limits, make_handler, stop)
}
