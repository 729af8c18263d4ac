//! Health check by gRPC: `grpc.health.v1.Health/Check`. Messages are upstream's.

use std::time::Duration;

use base::error::chain;
use grpc_client::{Client, Code};
use http::HeaderValue;
use http::header::USER_AGENT;
use http_client::{Versions, authority};
use tokio::time::Instant;

use super::http::{PROBE_AGENT, connector};
use crate::pod::types::GrpcAction;
use crate::runtime::Dial;

const METHOD: &str = "/grpc.health.v1.Health/Check";
/// Names of `HealthCheckResponse.ServingStatus`.
const STATUSES: [&str; 4] = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];
const SERVING: u32 = 1;

/// Asks the server at `ip:port` for the health of a service; an empty name is the whole server.
pub async fn check(
    dial: Dial,
    ip: &str,
    port: u16,
    action: &GrpcAction,
    timeout: Duration,
) -> Result<(), String> {
    let (start, address) = (Instant::now(), authority(ip, port));
    let failed = |error| format!("error: failed to connect service at {address:?}: {error}");
    let scheme = if action.mode.as_deref() == Some("TLS") { "https" } else { "http" };
    let origin = format!("{scheme}://{address}").parse().map_err(|error| failed(chain(&error)))?;
    let mut client = Client::at(origin, connector(dial, Versions::Http2));
    client.headers.insert(USER_AGENT, HeaderValue::from_static(PROBE_AGENT));
    let late = |_| format!("timeout: failed to connect service {address:?} within {timeout:?}");
    let connected = tokio::time::timeout(timeout, client.connect()).await.map_err(late)?;
    connected.map_err(|error| failed(chain(&error)))?;
    // Each message has only a field 1, which is how prost encodes a bare value.
    let call = client.unary(METHOD, &action.service, timeout.saturating_sub(start.elapsed()));
    let status: u32 = call.await.map_err(|status| match status.code {
        Code::DeadlineExceeded => format!("timeout: health rpc did not complete within {timeout:?}"),
        Code::Unimplemented => format!(
            "error: this server does not implement the grpc health protocol (grpc.health.v1.Health): {}",
            status.message
        ),
        _ => format!("error: health rpc probe failed: {status}"),
    })?;
    if status == SERVING {
        return Ok(());
    }
    let name = STATUSES.get(status as usize).map_or_else(|| status.to_string(), |s| (*s).into());
    Err(format!("service unhealthy (responded with {name:?})"))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use bytes::Bytes;
    use http::HeaderMap;
    use http_body_util::{BodyExt, StreamBody};
    use hyper::body::Frame;
    use hyper::service::service_fn;
    use hyper_util::rt::{TokioExecutor, TokioIo};

    use super::*;

    /// A server that answers one connection: SERVING for "web", NOT_SERVING for "db".
    async fn server() -> u16 {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let service = service_fn(|request: http::Request<hyper::body::Incoming>| async {
                    assert_eq!(request.uri().path(), METHOD);
                    let asked = request.into_body().collect().await.expect("a body").to_bytes();
                    let (message, code) = match &asked[5..] {
                        b"\x0a\x03web" => (&b"\0\0\0\0\x02\x08\x01"[..], "0"),
                        b"\x0a\x02db" => (&b"\0\0\0\0\x02\x08\x02"[..], "0"),
                        _ => (&b""[..], "12"),
                    };
                    let mut trailers = HeaderMap::new();
                    trailers.insert("grpc-status", code.parse().expect("a value"));
                    let frames = [Frame::data(Bytes::from(message)), Frame::trailers(trailers)];
                    let frames = futures::stream::iter(frames.map(Ok::<_, Infallible>));
                    Ok::<_, Infallible>(http::Response::new(StreamBody::new(frames)))
                });
                let _ = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
                    .serve_connection(TokioIo::new(stream), service)
                    .await;
            }
        });
        port
    }

    #[tokio::test]
    async fn the_serving_status_decides() {
        let port = server().await;
        let check = async |service: &str| {
            let action = GrpcAction { service: service.to_owned(), ..GrpcAction::default() };
            check(
                crate::runtime::dial_directly,
                "127.0.0.1",
                port,
                &action,
                Duration::from_secs(60),
            )
            .await
        };
        assert_eq!(check("web").await, Ok(()));
        let bad = "service unhealthy (responded with \"NOT_SERVING\")";
        assert_eq!(check("db").await, Err(bad.to_owned()));
        let missing = check("").await.expect_err("refused");
        assert!(missing.contains("does not implement the grpc health protocol"), "{missing}");
    }
}
