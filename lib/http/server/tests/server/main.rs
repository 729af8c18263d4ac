//! The server over loopback sockets. Time is paused where long timeouts are tested: it jumps to the
//! next timer whenever all tasks wait, so such tests know how long something takes at least.

mod clear_text;
mod heads;
mod tls;

use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::http::Request;
use axum::routing::get;
use http_server::{Client, Limits, Security};
use hyper::body::Incoming;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

const GET: &str = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";

struct Served {
    address: SocketAddr,
    stop: CancellationToken,
    server: JoinHandle<()>,
}

impl Served {
    /// `/` tells the client's name, `/in/{milliseconds}` ends its body after so many, `/endless` never.
    async fn start(security: impl Into<Security>, limits: Limits) -> Self {
        let router = Router::new()
            .route("/in/{milliseconds}", get(late))
            .route("/endless", get(async || endless()));
        let service = move |client: &Client| {
            let name = client.certificate().and_then(certs::common_name);
            let name = name.unwrap_or_else(|| "nobody".to_owned());
            let router = router.clone().route("/", get(async move || name));
            router.map_request(|request: Request<Incoming>| request)
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("an address");
        let stop = CancellationToken::new();
        let security = security.into();
        let serving = http_server::serve(listener, security, limits, service, stop.clone());
        Self { address, stop, server: tokio::spawn(serving) }
    }

    async fn stop(self) {
        self.stop.cancel();
        self.server.await.expect("the server ends in order");
    }
}

async fn late(axum::extract::Path(milliseconds): axum::extract::Path<u64>) -> Body {
    let body = futures::stream::once(async move {
        tokio::time::sleep(Duration::from_millis(milliseconds)).await;
        Ok::<_, std::io::Error>(Bytes::from_static(b"late"))
    });
    Body::from_stream(body)
}

fn endless() -> Body {
    let first = futures::stream::iter([Ok::<_, std::io::Error>(Bytes::from_static(b"first"))]);
    Body::from_stream(futures::StreamExt::chain(first, futures::stream::pending()))
}

/// Sends `request` and returns what comes until the server closes the connection.
async fn ask(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), request: &str) -> String {
    // Fails if the server has closed already; the answer may be there nevertheless.
    let _ = stream.write_all(request.as_bytes()).await;
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer).await;
    String::from_utf8_lossy(&answer).into_owned()
}

/// Reads until `text` has come.
async fn read_until(stream: &mut (impl AsyncRead + Unpin), text: &str) {
    let mut answer = String::new();
    while !answer.contains(text) {
        let mut bytes = [0; 1024];
        let count = stream.read(&mut bytes).await.expect("the connection is open");
        assert_ne!(count, 0, "closed after {answer:?}");
        answer.push_str(&String::from_utf8_lossy(&bytes[..count]));
    }
}
