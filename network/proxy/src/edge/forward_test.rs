//! Tests of the proxy between a client and a backend on loopback.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use base::task::BoxFuture;
use futures::FutureExt;
use http_server::budget::{Purpose, Room};
use http_server::{Client, Security};
use hyper::body::Incoming;
use nix::libc;
use nix::sys::socket::{setsockopt, sockopt};
use proxy_http::memory::Ledger;
use proxy_http::refusal::NO_ROOM;
use proxy_http::transport::Transport;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;

use super::backend::Backend;
use super::config::{HTTP, HTTPS, NodePort};
use super::destination::Destinations;
use super::doors::{self, limits};
use super::external::External;
use super::forward::{Forwarder, endpoint_socket};
use super::keys::Keys;
use super::table::{Ingresses, Table};
use super::visit::Door;
use crate::ingress::canary::canaries_last;
use crate::ingress::certificates::ByName;
use crate::ingress::routes::Routes;
use crate::ingress::routes_test::{LOGIN, PASSWORD, ingress, spec};
use crate::policy::Gate;

/// The answers of a backend.
pub type Handler =
    Arc<dyn Fn(http::Request<Incoming>) -> BoxFuture<'static, Response> + Send + Sync>;

pub async fn head(stream: &mut TcpStream) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await.unwrap().into());
    }
    head
}

pub async fn bind() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").await.unwrap()
}

pub fn at(endpoints: &[SocketAddr]) -> Arc<Backend> {
    let backend = Backend::new(None, Destinations::new([].into(), |ip| ip.is_loopback()));
    backend.set_endpoints(endpoints);
    Arc::new(backend)
}

/// Serves the host `h`, where `/admin` is closed.
pub fn forwarder(annotations: &str, backend: impl Fn() -> Arc<Backend>) -> Forwarder {
    let mut routes = Routes::default();
    for (annotations, rule) in [(annotations, "h/"), (PASSWORD, "h/admin")] {
        let mut spec = spec(rule);
        if annotations.contains("ssl-redirect") {
            spec["tls"] = json!([{"hosts": ["h"]}]);
        }
        routes.add(&ingress("n", annotations, spec), |_| backend());
    }
    of_ingresses(routes)
}

fn ingresses(routes: Routes<Arc<Backend>>) -> Ingresses {
    let keys = Keys::default();
    let certificates = Arc::new(ByName { default: keys.default.clone(), ..ByName::default() });
    Ingresses { routes, tls: Arc::new(keys.server(certificates.clone(), None)), certificates }
}

pub fn of_ingresses(routes: Routes<Arc<Backend>>) -> Forwarder {
    let table = Table { ingresses: Some(ingresses(routes)), ..Table::default() };
    Forwarder::new(
        watch::channel(table).1,
        Gate::open(),
        vec![NodePort { usual: HTTPS, bound: 8443 }],
    )
}

pub async fn open(forwarder: Arc<Forwarder>, door: Door) -> SocketAddr {
    let listener = bind().await;
    let address = listener.local_addr().unwrap();
    let entrance = proxy_http::memory::Entrance::new(forwarder.transport.ledger.clone());
    let listener = http_server::Listener::Accounted(listener, Default::default(), entrance);
    tokio::spawn(doors::serve(forwarder, door, listener, Default::default()));
    address
}

pub async fn listen(security: Security, handler: Handler) -> SocketAddr {
    let listener = bind().await;
    let address = listener.local_addr().unwrap();
    let service = tower::service_fn(move |request| handler(request).map(Ok));
    let connect = move |_: &Client| service.clone();
    tokio::spawn(http_server::serve(listener, security, limits(), connect, Default::default()));
    address
}

async fn send_to(forwarder: Forwarder, request: &str) -> TcpStream {
    let front = open(Arc::new(forwarder), Door::Node(HTTP)).await;
    let mut client = TcpStream::connect(front).await.unwrap();
    client.write_all(request.as_bytes()).await.unwrap();
    client
}

/// Sends a request to a new proxy. Returns the client and the backend.
async fn send_with(annotations: &str, request: &str) -> (TcpStream, TcpListener) {
    let back = bind().await;
    let endpoints = [back.local_addr().unwrap()];
    (send_to(forwarder(annotations, || at(&endpoints)), request).await, back)
}

async fn send(request: &str) -> (TcpStream, TcpListener) {
    send_with("", request).await
}

/// The head of the proxy's own answer.
async fn refusal(mut client: TcpStream, back: TcpListener) -> String {
    tokio::select! {
        answer = head(&mut client) => answer,
        _ = back.accept() => panic!("the request reached the backend"),
    }
}

#[tokio::test]
async fn the_proxy_bounds_heads() {
    let begun = format!("GET / HTTP/1.1\r\nhost: h\r\ncookie: {}", "x".repeat(60_000));
    let (_client, back) = send(&format!("{begun}\r\n\r\n")).await;
    assert!(head(&mut back.accept().await.unwrap().0).await.len() > begun.len());
    let rest = "x".repeat((64 << 10) - begun.len());
    let (client, back) = send(&format!("{begun}{rest}")).await;
    assert!(refusal(client, back).await.starts_with("HTTP/1.1 431"));
}

#[tokio::test]
async fn a_response_may_have_a_thousand_headers() {
    for (count, status) in [(1000, 200), (1001, 502)] {
        let (mut client, back) = send("POST / HTTP/1.1\r\nhost: h\r\n\r\n").await;
        let mut server = back.accept().await.unwrap().0;
        head(&mut server).await;
        let links = "link: </a>\r\n".repeat(count - 1);
        let response = format!("HTTP/1.1 200 OK\r\n{links}content-length: 0\r\n\r\n");
        server.write_all(response.as_bytes()).await.unwrap();
        let answer = head(&mut client).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
        assert_eq!(answer.contains(&links), status == 200);
    }
}

#[tokio::test]
async fn a_websocket_passes_with_the_true_origin_of_its_client() {
    let upgrade = "connection: upgrade, hop\r\nupgrade: websocket\r\nhop: gone\r\n\r\n";
    let request = format!("GET /a?b HTTP/1.1\r\nhost: h\r\nx-forwarded-for: gone\r\n{upgrade}");
    let (mut client, back) = send(&request).await;
    let mut server = back.accept().await.unwrap().0;
    let seen = head(&mut server).await;
    for part in ["GET /a?b ", "\nhost: h\r", "x-forwarded-for: 127.0.0.1\r", "upgrade: websocket"] {
        assert!(seen.contains(part) && !seen.contains("gone"), "{part} in {seen}");
    }
    server.write_all(format!("HTTP/1.1 101 OK\r\n{upgrade}s").as_bytes()).await.unwrap();
    assert!(head(&mut client).await.starts_with("HTTP/1.1 101"));
    client.write_all(b"c").await.unwrap();
    assert_eq!([client.read_u8().await.unwrap(), server.read_u8().await.unwrap()], *b"sc");
}

#[tokio::test]
async fn the_backend_gets_the_normal_target_and_no_claim_of_the_client() {
    let claims = "Host X-Real-IP X_Real_IP X-Forwarded-Prefix X.Forwarded.For X-Forwarded-Proto \
        Forwarded X-Original-URL Trailer Proxy";
    let claims = claims.split(' ').collect::<Vec<_>>().join(": gone\r\n");
    let target = "http://H.:81/admin/..//%61%2Fb?c=/../%61";
    let (_client, back) = send(&format!("GET {target} HTTP/1.1\r\n{claims}: gone\r\n\r\n")).await;
    let seen = head(&mut back.accept().await.unwrap().0).await;
    for part in ["GET /a%2Fb?c=/../%61 ", "\nHost: h:81\r", "X-Real-IP: 127.0.0.1\r"] {
        assert!(seen.contains(part) && !seen.contains("gone"), "{part} in {seen}");
    }
}

#[tokio::test]
async fn no_spelling_of_a_restricted_path_is_forwarded() {
    for (target, status) in
        [("/admin", 403), ("/x/%2e%2e/admin", 403), ("/admin;x", 400), ("/x/..%2fadmin", 400)]
    {
        let (client, back) = send(&format!("GET {target} HTTP/1.1\r\nhost: h\r\n\r\n")).await;
        let answer = refusal(client, back).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{target}: {answer}");
    }
}

#[tokio::test]
async fn a_request_that_gets_no_descriptor_is_refused() {
    let back = bind().await;
    let mut forwarder = forwarder("", || at(&[back.local_addr().unwrap()]));
    forwarder.room = Room::new(Purpose::Services, 1, 1);
    let _only = forwarder.room.take().await;
    let request = "GET / HTTP/1.1\r\nhost: h\r\nconnection: close\r\n\r\n";
    let mut answer = String::new();
    send_to(forwarder, request).await.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 503") && answer.contains(NO_ROOM.1), "{answer}");
}

#[tokio::test]
async fn annotations_refuse_and_redirect_without_the_backend() {
    let forged = "x-forwarded-for: 192.0.2.1\r\nx-forwarded-proto: https\r\n";
    let secure = format!("{LOGIN}|ssl-redirect=true");
    for (annotations, headers, status, part) in [
        ("whitelist-source-range=192.0.2.1", forged, 403, ""),
        ("denylist-source-range=127.0.0.0/8", forged, 403, ""),
        (LOGIN, "", 401, "www-authenticate: Basic realm="),
        (LOGIN, "authorization: Basic YW5uOng=\r\n", 401, ""),
        (secure.as_str(), forged, 308, "location: https://h:8443/?a\r"),
        ("app-root=/app", "", 302, "location: http://h:81/app\r"),
        ("proxy-body-size=1k", "content-length: 1025\r\n", 413, ""),
    ] {
        let request = format!("POST /?a HTTP/1.1\r\nhost: h:81\r\n{headers}\r\n");
        let (client, back) = send_with(annotations, &request).await;
        let answer = refusal(client, back).await;
        let is_right = answer.starts_with(&format!("HTTP/1.1 {status}")) && answer.contains(part);
        assert!(is_right, "{annotations}: {answer}");
    }
}

#[tokio::test]
async fn an_admitted_client_reaches_the_backend_without_its_password() {
    let annotations = format!("{LOGIN}|whitelist-source-range=127.0.0.1|upstream-vhost=inner");
    let request = "GET / HTTP/1.1\r\nhost: h\r\nauthorization: Basic YW5uOnNlY3JldA==\r\n\r\n";
    let (_client, back) = send_with(&annotations, request).await;
    let seen = head(&mut back.accept().await.unwrap().0).await;
    assert!(seen.contains("\nhost: inner\r") && !seen.contains("authorization"), "{seen}");
}

#[tokio::test]
async fn a_body_of_unknown_length_ends_at_the_limit() {
    let request = "POST / HTTP/1.1\r\nhost: h\r\ntransfer-encoding: chunked\r\n\r\n3\r\nabc\r\n";
    let (mut client, _back) = send_with("proxy-body-size=2", request).await;
    assert!(head(&mut client).await.starts_with("HTTP/1.1 413"));
}

#[tokio::test]
async fn a_client_that_sends_its_whole_body_first_reads_the_refusal() {
    // More than the buffers of the sockets hold.
    let body = "x".repeat(16 << 20);
    let request = format!("PUT / HTTP/1.1\r\nhost: h\r\ncontent-length: {}\r\n\r\n", body.len());
    let (mut client, back) = send_with("proxy-body-size=1m", &request).await;
    client.write_all(body.as_bytes()).await.unwrap();
    assert!(refusal(client, back).await.starts_with("HTTP/1.1 413"));
}

#[tokio::test]
async fn a_refused_request_goes_to_the_next_endpoint_with_its_body() {
    let (deaf, back) = (TcpSocket::new_v4().unwrap(), bind().await);
    deaf.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let endpoints = [deaf.local_addr().unwrap(), back.local_addr().unwrap()];
    let request = "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 1\r\n\r\nx";
    let mut client = send_to(forwarder("", || at(&endpoints)), request).await;
    let mut server = tokio::select! {
        answer = head(&mut client) => panic!("{answer}"),
        accepted = back.accept() => accepted.unwrap().0,
    };
    head(&mut server).await;
    assert_eq!(server.read_u8().await.unwrap(), b'x');
}

#[tokio::test]
async fn a_worker_reuses_a_connection_until_its_endpoint_closes_it() {
    let back = bind().await;
    let endpoints = [back.local_addr().unwrap()];
    let mut forwarder = forwarder("", || at(&endpoints));
    forwarder.transport = Transport::new(endpoint_socket, Ledger::with_workers());
    // It would not be repeated if it were written to the closed connection.
    let request = "POST / HTTP/1.1\r\nhost: h\r\n\r\n";
    let mut client = send_to(forwarder, request).await;
    let mut server = back.accept().await.unwrap().0;
    head(&mut server).await;
    server.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\nx").await.unwrap();
    head(&mut client).await;
    assert_eq!(client.read_u8().await.unwrap(), b'x');

    // The close returns once the proxy's kernel has acknowledged it.
    setsockopt(&server, sockopt::Linger, &libc::linger { l_onoff: 1, l_linger: 60 }).unwrap();
    drop(server);
    client.write_all(request.repeat(2).as_bytes()).await.unwrap();
    let mut server = tokio::select! {
        answer = head(&mut client) => panic!("{answer}"),
        accepted = back.accept() => accepted.unwrap().0,
    };
    head(&mut server).await;
    server.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
    assert!(head(&mut client).await.starts_with("HTTP/1.1 204"));
    assert!(head(&mut server).await.starts_with("POST / "));
}

#[tokio::test]
async fn only_a_harmless_request_is_sent_twice() {
    for (method, times) in [("GET", 2), ("POST", 1)] {
        let (client, back) = send(&format!("{method} / HTTP/1.1\r\nhost: h\r\n\r\n")).await;
        for _ in 0..times {
            head(&mut back.accept().await.unwrap().0).await;
        }
        assert!(refusal(client, back).await.starts_with("HTTP/1.1 502"), "{method}");
    }
}

#[tokio::test]
async fn a_steady_upload_outlasts_the_timeouts_and_silence_does_not() {
    let request = "PUT / HTTP/1.1\r\nhost: h\r\ncontent-length: 5\r\n\r\n";
    let (mut client, back) = send(request).await;
    let mut server = back.accept().await.unwrap().0;
    head(&mut server).await;
    for _ in 0..5 {
        // The clock stands only for the jump: a paused one would also jump while the sockets work.
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(200)).await;
        tokio::time::resume();
        client.write_all(b"x").await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), b'x');
    }
    tokio::time::pause();
    assert!(head(&mut client).await.starts_with("HTTP/1.1 504"));
}

#[tokio::test]
async fn a_backend_is_spoken_to_in_its_protocol() {
    let echo: Handler = Arc::new(|request| {
        let seen = format!("{:?} {}", request.version(), request.uri());
        let answer = http::Response::builder().header("seen", seen);
        Box::pin(std::future::ready(answer.body(axum::body::Body::empty()).unwrap()))
    });
    let tls = || Security::from(ingresses(Routes::default()).tls);
    for (protocol, security, seen) in [
        ("HTTPS", tls(), "HTTP/1.1 /a"),
        ("GRPC", Security::Plain, "HTTP/2.0 http://h/a"),
        ("GRPCS", tls(), "HTTP/2.0 https://h/a"),
    ] {
        let endpoints = [listen(security, echo.clone()).await];
        let forwarder = forwarder(&format!("backend-protocol={protocol}"), || at(&endpoints));
        let answer =
            head(&mut send_to(forwarder, "GET /a HTTP/1.1\r\nhost: h\r\n\r\n").await).await;
        assert!(answer.contains(&format!("seen: {seen}\r")), "{protocol}: {answer}");
    }
}

#[tokio::test]
async fn neither_a_name_nor_an_endpoint_leads_to_loopback() {
    for is_name in [true, false] {
        let back = bind().await;
        let address = back.local_addr().unwrap();
        let external = is_name.then(|| External::new("127.0.0.1", address.port(), Arc::default()));
        let backend = Arc::new(Backend::new(external, Destinations::default()));
        backend.set_endpoints(&[address]);
        let forwarder = forwarder("", || backend.clone());
        let client = send_to(forwarder, "GET / HTTP/1.1\r\nhost: h\r\n\r\n").await;
        assert!(refusal(client, back).await.starts_with("HTTP/1.1 502"));
    }
}

#[tokio::test]
async fn an_older_canary_gets_only_its_share_and_has_the_password_of_the_main_ingress() {
    let password = "authorization: Basic YW5uOnNlY3JldA==\r\n";
    for (weight, endpoints, headers, expected) in [
        (0, 1, password, "main"),
        (100, 1, password, "canary"),
        (100, 0, password, "main"),
        (100, 1, "", "HTTP/1.1 401"),
    ] {
        let (main, canary) = (bind().await, bind().await);
        let annotations = format!("canary=true|canary-weight={weight}");
        let by_age = [ingress("n", &annotations, spec("h/")), ingress("n", LOGIN, spec("h/"))];
        let mut routes = Routes::default();
        for one in canaries_last(&by_age) {
            routes.add(&one, |_| match Arc::ptr_eq(&one, &by_age[0]) {
                true => at(&[canary.local_addr().unwrap()][..endpoints]),
                false => at(&[main.local_addr().unwrap()]),
            });
        }
        let forwarder = of_ingresses(routes);
        let request = format!("GET / HTTP/1.1\r\nhost: h\r\n{headers}\r\n");
        let mut client = send_to(forwarder, &request).await;
        let outcome = tokio::select! {
            answer = head(&mut client) => answer,
            _ = main.accept() => "main".to_owned(),
            _ = canary.accept() => "canary".to_owned(),
        };
        assert!(outcome.starts_with(expected), "{weight} {endpoints}: {outcome}");
    }
}

#[tokio::test]
async fn a_connection_to_an_endpoint_is_used_again_unless_it_has_ended() {
    let request = "GET / HTTP/1.1\r\nhost: h\r\n\r\n";
    let (mut client, back) = send(request).await;
    let mut server = back.accept().await.unwrap().0;
    for framing in [
        "content-length: 2\r\n\r\nok",
        "transfer-encoding: chunked\r\n\r\n0\r\n\r\n",
        "content-length: 0\r\n\r\n",
    ] {
        head(&mut server).await;
        server.write_all(format!("HTTP/1.1 200 OK\r\n{framing}").as_bytes()).await.unwrap();
        assert!(head(&mut client).await.starts_with("HTTP/1.1 200"), "{framing}");
        let body = framing.split_once("\r\n\r\n").unwrap().1;
        client.read_exact(&mut vec![0; body.len()]).await.unwrap();
        client.write_all(request.as_bytes()).await.unwrap();
    }
    drop(server);
    assert!(head(&mut back.accept().await.unwrap().0).await.starts_with("GET / "));
}

#[tokio::test]
async fn the_rest_of_an_answer_that_nobody_read_reaches_no_other_client() {
    let (back, request) = (bind().await, b"GET / HTTP/1.1\r\nhost: h\r\n\r\n");
    let forwarder = Arc::new(forwarder("", || at(&[back.local_addr().unwrap()])));
    let mut client = TcpStream::connect(open(forwarder, Door::Node(HTTP)).await).await.unwrap();
    client.write_all(request).await.unwrap();
    let mut server = back.accept().await.unwrap().0;
    head(&mut server).await;
    server.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nfirst").await.unwrap();
    head(&mut client).await;
    drop(client);
    assert!(server.read_u8().await.is_err(), "the connection is closed");
}
