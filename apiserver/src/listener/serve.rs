//! Serving the API over TLS: who asks is in the client's certificate, or in a front proxy's headers.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::SystemTime;

use axum::Router;
use axum::body::Body;
use certs::LiveServer;
use http::{Request, Response};
use http_server::{Client, Limits};
use hyper::body::Incoming;
use objects::Identity;
use resources::Status;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::identity::{ClientCertificateExpiry, expiry_of, identity_of};
use super::proxies::accepting_proxies;
use crate::authn::Authentication;
use crate::request::ClientAddress;
use crate::response::status_response;

/// The other end of a connection.
#[derive(Clone)]
struct Peer {
    address: Option<ClientAddress>,
    identity: Option<Identity>,
    is_proxy: bool,
    end: Option<ClientCertificateExpiry>,
}

impl Peer {
    fn of(client: &Client, settings: &Authentication) -> Self {
        let chain = client.certificates.as_ref().map_or(&[][..], |chain| &chain.0);
        let is_user = !settings.accepts_proxies || settings.is_user(chain);
        Self {
            address: client.address.map(|address| ClientAddress(address.ip())),
            identity: chain.first().filter(|_| is_user).and_then(identity_of),
            is_proxy: settings.is_proxy(chain),
            end: chain.first().and_then(expiry_of),
        }
    }
}

/// Serves until `cancel`: then no connection is accepted, and running requests finish. A connection
/// ends at once, with its watches, if its client certificate is revoked.
pub async fn serve_within(
    limits: Limits,
    listener: TcpListener,
    tls: LiveServer,
    router: Router,
    settings: Arc<Authentication>,
    cancel: CancellationToken,
) {
    let tls = if settings.accepts_proxies { accepting_proxies(tls, settings.clone()) } else { tls };
    let service = move |client: &Client| {
        let peer = Peer::of(client, &settings);
        let (router, settings) = (router.clone(), settings.clone());
        tower::service_fn(move |request| {
            answer(router.clone(), settings.clone(), request, peer.clone())
        })
    };
    http_server::serve(listener, tls, limits, service, cancel).await;
}

/// Checks the certificate's expiry at each request, as upstream: a connection may last longer.
async fn answer(
    router: Router,
    settings: Arc<Authentication>,
    request: Request<Incoming>,
    peer: Peer,
) -> Result<Response<Body>, Infallible> {
    if peer.end.is_some_and(|end| end.has_passed(SystemTime::now())) {
        return Ok(status_response(&Status::unauthorized()));
    }
    let mut request = request.map(Body::new);
    let proxy = settings.front_proxy.as_ref();
    let named = proxy.and_then(|proxy| proxy.take_user(request.headers_mut()));
    if let Some(identity) = named.filter(|_| peer.is_proxy).or(peer.identity) {
        request.extensions_mut().insert(identity);
    }
    if let Some(end) = peer.end {
        request.extensions_mut().insert(end);
    }
    if let Some(address) = peer.address {
        request.extensions_mut().insert(address);
    }
    router.oneshot(request).await
}
