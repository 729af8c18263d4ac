//! The kubelet's listener.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use certs::LiveServer;
use futures::future::BoxFuture;
use http_server::budget::Purpose;
use http_server::{Client, Limits};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tower::util::MapRequest;
use tracing::Instrument;

use super::{LiveNodes, access, router};

const LIMITS: Limits = Limits {
    // The apiserver is the main client, with a connection per log reader.
    connections: 1024,
    purpose: Purpose::Node,
    // With the pipes of an exec, or a log and the end of an apiserver in this process.
    descriptors: 4,
    head_timeout: Duration::from_secs(10),
    // Logs that are followed have no end to wait for.
    drain_timeout: Duration::ZERO,
    ..Limits::DEFAULT
};

pub struct KubeletServer;

impl KubeletServer {
    /// Serves until cancelled, then closes open streams. `tls` has to verify client certificates;
    /// clients without one need a token. Connections of a revoked client are closed at once.
    pub async fn serve(
        listener: TcpListener,
        tls: impl Into<LiveServer>,
        nodes: impl Into<LiveNodes>,
        cancel: CancellationToken,
    ) {
        Self::serve_live(listener, tls.into(), nodes.into(), cancel).await;
    }

    fn serve_live(
        listener: TcpListener,
        tls: LiveServer,
        nodes: LiveNodes,
        cancel: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        let access = Arc::new(access::Access::new(nodes.clone()));
        let service =
            router(nodes).layer(from_fn_with_state(access, access::guard)).layer(from_fn(in_span));
        let service = move |client: &Client| {
            let caller = client.certificate().and_then(access::identity_of);
            MapRequest::new(service.clone(), move |mut request: http::Request<_>| {
                if let Some(caller) = &caller {
                    request.extensions_mut().insert(caller.clone());
                }
                request
            })
        };
        Box::pin(http_server::serve(listener, tls, LIMITS, service, cancel))
    }
}

/// Without the query, which holds the command of an exec.
async fn in_span(request: Request, next: Next) -> Response {
    let (method, path) = (request.method(), request.uri().path());
    let span = tracing::info_span!("kubelet_request", %method, path);
    next.run(request).instrument(span).await
}
