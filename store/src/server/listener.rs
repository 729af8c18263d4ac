//! Listeners for etcd clients and for other members, with etcd's limits.
//!
//! A connection's requests run in its task, because clients such as clientv3 put many short calls on
//! one connection. Responses that a client has not read are bounded by [`Unsent`].

use std::sync::Arc;
use std::time::Duration;

use axum::http::Request;
use futures::future::BoxFuture;
use http_server::budget::Purpose;
use http_server::{Client, Execution, Keepalive, Limits, Listener, Security};
use hyper::body::Incoming;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::fast_path::Front;
use super::http;
use super::routes::ClientRoutes;
use super::unsent::Unsent;
use crate::Embedded;

/// etcd's `ReadHeaderTimeout`.
const HEAD_TIMEOUT: Duration = Duration::from_secs(300);
/// Time for open requests to finish once the listener stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Room for 131,072 unread small messages: clientv3 sends the keepalives of all its leases at once.
const CONNECTION_WINDOW: u32 = 64 << 20;

/// Limits of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// Concurrent HTTP/2 streams.
    pub max_streams: u32,
    /// `None` never pings.
    pub keepalive: Option<Keepalive>,
}

impl Default for ConnectionLimits {
    /// etcd's defaults: unlimited streams, a ping every two hours, 20 s to reply.
    fn default() -> Self {
        Self {
            max_streams: u32::MAX,
            keepalive: Some(Keepalive {
                interval: Duration::from_secs(2 * 60 * 60),
                timeout: Duration::from_secs(20),
            }),
        }
    }
}

/// Serves etcd clients on one socket until `shutdown`. For several sockets make the
/// [`ClientRoutes`] once and [`serve`] them on each.
pub async fn serve_clients(
    store: Arc<Embedded>,
    listener: impl Into<Listener>,
    security: impl Into<Security>,
    shutdown: CancellationToken,
) {
    let routes = ClientRoutes::new(store, shutdown.clone());
    serve(routes.all(), listener, security, ConnectionLimits::default(), shutdown).await;
}

/// Serves the other members until `shutdown`.
pub async fn serve_peers(
    store: Arc<Embedded>,
    listener: impl Into<Listener>,
    security: impl Into<Security>,
    shutdown: CancellationToken,
) {
    let router = crate::peer::router(store.clone()).merge(http::peer_router(store));
    let limits = ConnectionLimits::default();
    serve_for(Purpose::Peers, router.into(), listener.into(), security.into(), limits, shutdown)
        .await;
}

/// Serves `front` on one socket until `shutdown`; then open requests have [`DRAIN_TIMEOUT`].
pub async fn serve(
    front: impl Into<Front>,
    listener: impl Into<Listener>,
    security: impl Into<Security>,
    limits: ConnectionLimits,
    shutdown: CancellationToken,
) {
    serve_for(Purpose::Store, front.into(), listener.into(), security.into(), limits, shutdown)
        .await;
}

fn serve_for(
    purpose: Purpose,
    front: Front,
    listener: Listener,
    security: Security,
    ConnectionLimits { max_streams, keepalive }: ConnectionLimits,
    shutdown: CancellationToken,
) -> BoxFuture<'static, ()> {
    let limits = Limits {
        connections: usize::MAX,
        purpose,
        descriptors: 1,
        head_bytes: Limits::DEFAULT.head_bytes,
        head_timeout: HEAD_TIMEOUT,
        idle_timeout: None,
        max_streams,
        connection_window: CONNECTION_WINDOW,
        keepalive,
        drain_timeout: DRAIN_TIMEOUT,
        execution: Execution::Connection,
    };
    let service = move |client: &Client| {
        let (id, unsent) = (super::ConnectionId::next(), Unsent::default());
        let certificates = client.certificates.clone();
        front.clone().map_request(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(id);
            request.extensions_mut().insert(unsent.clone());
            if let Some(certificates) = &certificates {
                request.extensions_mut().insert(certificates.clone());
            }
            request
        })
    };
    Box::pin(http_server::serve(listener, security, limits, service, shutdown))
}
