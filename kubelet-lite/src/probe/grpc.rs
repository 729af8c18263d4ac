//! Health check by gRPC: `grpc.health.v1.Health/Check`. Messages are upstream's.

use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, TE, USER_AGENT};
use http::{HeaderMap, Request};
use http_body_util::{BodyExt, Full};
use hyper_util::rt::{TokioExecutor, TokioIo};

use super::http::{PROBE_AGENT, connect, secure_http2};
use crate::pod::types::GrpcAction;
use crate::runtime::{Connection, Dial};

const METHOD: &str = "/grpc.health.v1.Health/Check";
/// Flag and length before a message.
const PREFIX: usize = 5;
const UNIMPLEMENTED: i32 = 12;
/// Names of `HealthCheckResponse.ServingStatus`.
const STATUSES: [&str; 4] = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];
const SERVING: u8 = 1;

/// Asks the server at `ip:port` for the health of a service; an empty name is the whole server.
pub async fn check(
    dial: Dial,
    ip: &str,
    port: u16,
    action: &GrpcAction,
    timeout: Duration,
) -> Result<(), String> {
    let deadline = tokio::time::Instant::now() + timeout;
    let address = format!("{ip}:{port}");
    let is_secure = action.mode.as_deref() == Some("TLS");
    let open = async {
        let stream = connect(dial, ip, port).await?;
        if is_secure { secure_http2(ip, stream).await } else { Ok(Box::new(stream) as _) }
    };
    let origin = format!("{}://{address}", if is_secure { "https" } else { "http" });
    let stream = match tokio::time::timeout_at(deadline, open).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => {
            return Err(format!("error: failed to connect service at {address:?}: {error}"));
        }
        Err(_) => {
            return Err(format!(
                "timeout: failed to connect service {address:?} within {timeout:?}"
            ));
        }
    };
    match tokio::time::timeout_at(deadline, call(stream, &origin, &action.service)).await {
        Ok(result) => result,
        Err(_) => Err(format!("timeout: health rpc did not complete within {timeout:?}")),
    }
}

async fn call(stream: Box<dyn Connection>, origin: &str, service: &str) -> Result<(), String> {
    let failed = |error: &dyn std::fmt::Display| format!("error: health rpc probe failed: {error}");
    let request = Request::post(format!("{origin}{METHOD}"))
        .header(CONTENT_TYPE, "application/grpc")
        .header(TE, "trailers")
        .header(USER_AGENT, PROBE_AGENT)
        .body(Full::new(Bytes::from(encode(service))))
        .map_err(|error| failed(&error))?;
    let (mut sender, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream))
            .await
            .map_err(|error| failed(&error))?;
    let response = async {
        let response = sender.send_request(request).await.map_err(|error| failed(&error))?;
        let (head, body) = response.into_parts();
        if !head.status.is_success() {
            return Err(failed(&format!("unexpected HTTP status {}", head.status)));
        }
        let body = body.collect().await.map_err(|error| failed(&error))?;
        // Without a message, the status is in the headers.
        status(body.trailers().unwrap_or(&head.headers))?;
        decode(&body.to_bytes())
    };
    let mut connection = std::pin::pin!(connection);
    let mut response = std::pin::pin!(response);
    tokio::select! {
        response = &mut response => response,
        _ = &mut connection => response.await,
    }
}

/// `HealthCheckRequest`, whose field 1 is the service.
fn encode(service: &str) -> Vec<u8> {
    let mut message = Vec::new();
    if !service.is_empty() {
        message.push(0x0a);
        let mut length = service.len();
        while length >= 0x80 {
            message.push((length & 0x7f) as u8 | 0x80);
            length >>= 7;
        }
        message.push(length as u8);
        message.extend_from_slice(service.as_bytes());
    }
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    [&[0][..], &length.to_be_bytes(), &message].concat()
}

/// Checks `grpc-status` and `grpc-message`.
fn status(trailers: &HeaderMap) -> Result<(), String> {
    let text = |name: &str| trailers.get(name).and_then(|value| value.to_str().ok());
    let code: Option<i32> = text("grpc-status").and_then(|code| code.parse().ok());
    let message = text("grpc-message").unwrap_or_default();
    match code {
        Some(0) => Ok(()),
        Some(UNIMPLEMENTED) => Err(format!(
            "error: this server does not implement the grpc health protocol (grpc.health.v1.Health): {message}"
        )),
        Some(code) => Err(format!(
            "error: health rpc probe failed: rpc error: code = {code} desc = {message}"
        )),
        None => Err("error: health rpc probe failed: no grpc-status in the response".to_owned()),
    }
}

/// Reads a `HealthCheckResponse`, whose field 1 is the status.
fn decode(body: &[u8]) -> Result<(), String> {
    let status = match body.get(PREFIX..) {
        None => return Err("error: health rpc probe failed: the response is cut off".to_owned()),
        Some([0x08, status, ..]) => *status,
        Some(_) => 0, // A field with the value 0 is left out.
    };
    if status == SERVING {
        return Ok(());
    }
    let name =
        STATUSES.get(usize::from(status)).map_or_else(|| status.to_string(), |s| (*s).into());
    Err(format!("service unhealthy (responded with {name:?})"))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use hyper::service::service_fn;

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
                    let (message, code) = match &asked[PREFIX..] {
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
