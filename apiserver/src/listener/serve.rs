//! Serving the API over TLS: who asks is in the client's certificate.

use std::convert::Infallible;
use std::time::SystemTime;

use api::{Identity, Status};
use axum::Router;
use axum::body::Body;
use certs::LiveServer;
use http::{Request, Response};
use http_server::{Client, Limits};
use hyper::body::Incoming;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::identity::{ClientCertificateExpiry, expiry_of, identity_of};
use crate::rest::status_response;

/// Serves until `cancel`: then no connection is accepted, and running requests finish. A connection
/// ends at once, with its watches, if its client certificate is revoked.
pub async fn serve(
    listener: TcpListener,
    tls: LiveServer,
    router: Router,
    cancel: CancellationToken,
) {
    let service = move |client: &Client| {
        let identity = client.certificate().and_then(identity_of);
        let end = client.certificate().and_then(expiry_of);
        let router = router.clone();
        tower::service_fn(move |request| answer(router.clone(), request, identity.clone(), end))
    };
    http_server::serve(listener, tls, Limits::DEFAULT, service, cancel).await;
}

/// Checks the certificate's expiry at each request, as upstream: a connection may last longer.
async fn answer(
    router: Router,
    request: Request<Incoming>,
    identity: Option<Identity>,
    end: Option<ClientCertificateExpiry>,
) -> Result<Response<Body>, Infallible> {
    if end.is_some_and(|end| end.has_passed(SystemTime::now())) {
        return Ok(status_response(&Status::unauthorized()));
    }
    let mut request = request.map(Body::new);
    if let Some(identity) = identity {
        request.extensions_mut().insert(identity);
    }
    if let Some(end) = end {
        request.extensions_mut().insert(end);
    }
    router.oneshot(request).await
}
