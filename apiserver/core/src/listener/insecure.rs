//! The listener for plain HTTP on loopback, where every client is an administrator.
//!
//! Programs of this host may use it, pages in its browsers may not: a request that a foreign page made
//! is refused, be it by its origin, or by a name that the page's owner points at loopback.

use std::convert::Infallible;
use std::net::IpAddr;

use axum::Router;
use axum::body::Body;
use base::task::BoxFuture;
use http::header::{HOST, ORIGIN};
use http::uri::Authority;
use http::{HeaderMap, HeaderName, Request, Response, Uri};
use http_server::{Client, Limits, Security};
use hyper::body::Incoming;
use objects::Identity;
use resources::Status;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use crate::response::status_response;

/// Upstream's name for clients of its insecure port.
const USER: &str = "system:unsecured";

/// Serves until `cancel`; then no connection is accepted, and running requests finish.
pub fn serve_insecure(
    listener: TcpListener,
    router: Router,
    cancel: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let service = move |_: &Client| {
            let router = router.clone();
            tower::service_fn(move |request| answer(router.clone(), request))
        };
        http_server::serve(listener, Security::Plain, Limits::DEFAULT, service, cancel).await;
    })
}

async fn answer(router: Router, request: Request<Incoming>) -> Result<Response<Body>, Infallible> {
    if let Err(status) = check_origin(request.uri(), request.headers()) {
        return Ok(status_response(&status));
    }
    let mut request = request.map(Body::new);
    let groups = ["system:masters", "system:authenticated"];
    request.extensions_mut().insert(Identity::new(USER, &groups));
    router.oneshot(request).await
}

/// Refuses requests for another host than this one, and of pages from another.
fn check_origin(uri: &Uri, headers: &HeaderMap) -> Result<(), Status> {
    let text = |name: HeaderName| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let host = uri.authority().map(Authority::as_str).or_else(|| text(HOST)).unwrap_or_default();
    if !is_loopback(host) {
        return Err(Status::forbidden_path(&format!(
            "the insecure port serves localhost and loopback addresses, not the host {host:?}"
        )));
    }
    match text(ORIGIN) {
        Some(origin) if !origin.split_once("://").is_some_and(|(_, host)| is_loopback(host)) => {
            Err(Status::forbidden_path(&format!(
                "the insecure port serves no pages of other hosts, as of {origin:?}"
            )))
        }
        _ => Ok(()),
    }
}

/// True for `localhost` and loopback addresses, with or without a port.
fn is_loopback(authority: &str) -> bool {
    let Ok(authority) = authority.parse::<Authority>() else { return false };
    let host = authority.host().trim_start_matches('[').trim_end_matches(']');
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_programs_and_pages_of_this_host_are_served() {
        let rows = [
            ("/api", Some("localhost:8080"), None, true),
            ("/api", Some("127.0.0.1"), None, true),
            ("/api", Some("[::1]:8080"), Some("http://localhost:3000"), true),
            ("http://127.0.0.1:8080/api", None, None, true),
            ("/api", None, None, false),
            ("/api", Some("pages.example:8080"), None, false),
            ("/api", Some("192.0.2.1"), None, false),
            ("/api", Some("localhost.pages.example"), None, false),
            ("/api", Some("localhost:8080"), Some("https://pages.example"), false),
            ("/api", Some("localhost:8080"), Some("null"), false),
            ("http://pages.example/api", Some("localhost"), None, false),
        ];
        for (uri, host, origin, expected) in rows {
            let mut headers = HeaderMap::new();
            for (name, value) in [(HOST, host), (ORIGIN, origin)] {
                headers.extend(value.map(|value| (name, value.parse().unwrap())));
            }
            let found = check_origin(&uri.parse().unwrap(), &headers).is_ok();
            assert_eq!(found, expected, "{uri} {host:?} {origin:?}");
        }
    }
}
