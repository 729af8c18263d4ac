//! Frames, trailers, compression and limits of every method, against what etcd 3.7.3 sends.

use std::io::Read;
use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use flate2::bufread::{GzDecoder, GzEncoder};
use http::request::Builder;
use http::response::Parts;
use http::{HeaderMap, HeaderValue, Request};
use http_body::Body as _;
use http_body_util::BodyExt;
use prost::Message;
use store_proto::etcdserverpb as pb;
use store_proto::reflect::{METHODS, Method};
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tower::ServiceExt;

use super::frames::{self, HEAD_BYTES};
use crate::server::{ClientRoutes, Front};
use crate::{Config, Embedded};

const GZIP: (&str, &str) = ("grpc-encoding", "gzip");
const PLAIN: (&str, &str) = ("grpc-encoding", "identity");

fn methods() -> impl Iterator<Item = &'static Method> {
    METHODS.iter().filter(|method| method.service != "coracle.peer.Peer")
}

async fn open(config: Config) -> (Arc<Embedded>, Front) {
    let store = Embedded::open(Config { bcrypt_cost: 4, ..config }).await.expect("a store opens");
    (store.clone(), ClientRoutes::new(store, CancellationToken::new()).all())
}

fn frame(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

fn read(mut reader: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).expect("it is gzip");
    bytes
}

fn compressed(message: &[u8]) -> Vec<u8> {
    frame(1, &read(GzEncoder::new(message, flate2::Compression::fast())))
}

fn post(path: &str, (name, value): (&'static str, &'static str)) -> Builder {
    let mut request = Request::post(path).header("content-type", "application/grpc");
    request.headers_mut().expect("it is valid").insert(name, HeaderValue::from_static(value));
    request
}

/// Code and text.
fn status(headers: &HeaderMap) -> Option<String> {
    let status = Status::from_header_map(headers)?;
    Some(format!("{} {}", status.code() as i32, status.message()).trim_end().to_owned())
}

struct Reply {
    head: Parts,
    /// The compressed flag and the content of each message.
    messages: Vec<(bool, Vec<u8>)>,
    /// As in `wire_test.txt`.
    summary: String,
}

/// Makes a call and checks its framing. An endless stream is read up to its first messages.
async fn call(front: &Front, request: Builder, body: impl Into<Body>) -> Reply {
    let request: Request<Body> = request.body(body.into()).expect("it is valid");
    let method = store_proto::reflect::method(request.uri().path()).expect("it is a method");
    let response = front.clone().oneshot(request).await.expect("routes do not fail");
    let (head, mut body) = response.into_parts();
    let (mut end, mut data) = (status(&head.headers), Vec::new());
    // hyper ends the stream with the headers if the body says so.
    assert_eq!(end.is_some(), body.is_end_stream(), "{}", method.path);
    let trailers_only = end.is_some();
    while end.is_none() && (data.is_empty() || !matches!(method.name, "Watch" | "Observe")) {
        let frame = body.frame().await.expect("a status ends it").expect("it does not fail");
        end = frame.trailers_ref().and_then(status);
        data.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    assert!(trailers_only || !data.is_empty() || method.client_streams, "{}", method.path);
    let (mut messages, mut rest) = (Vec::new(), &data[..]);
    while let Some(length) = frames::length(rest) {
        let (message, after) = rest[HEAD_BYTES..].split_at(length);
        let gzip = rest[0] == 1;
        assert!(!gzip || head.headers["grpc-encoding"] == "gzip");
        messages.push((gzip, if gzip { read(GzDecoder::new(message)) } else { message.to_vec() }));
        rest = after;
    }
    let summary: Vec<_> =
        messages.first().map(|_| "messages").into_iter().chain(end.as_deref()).collect();
    Reply { head, messages, summary: summary.join(", ") }
}

#[tokio::test]
async fn every_method_responds_as_etcd_does() {
    let subtype = ("content-type", "application/grpc+proto");
    let others = [("hasleader", "true"), ("grpc-accept-encoding", "gzip"), ("grpc-timeout", "1H")];
    for header in [PLAIN, GZIP, subtype].into_iter().chain(others) {
        let (store, front) = open(Config::default()).await;
        let mut recorded = include_str!("wire_test.txt").lines().skip(1);
        for Method { path, .. } in methods() {
            let message: &[u8] = match *path {
                "/etcdserverpb.Watch/Watch" => b"\n\x03\n\x01k", // A watch of `k`.
                "/v3lockpb.Lock/Lock" => b"\n\x01l\x10\x07",     // An unknown lease.
                _ => b"",
            };
            let body = if header == GZIP { compressed(message) } else { frame(0, message) };
            let reply = call(&front, post(path, header), body).await;
            assert_eq!(Some(&*format!("{path} {}", reply.summary)), recorded.next(), "{header:?}");
            let content = if header == subtype { subtype.1 } else { "application/grpc" };
            assert_eq!(reply.head.headers["content-type"], content, "{path}");
            for (gzip, message) in reply.messages {
                assert_eq!(gzip, header == GZIP && !message.is_empty(), "{path} {header:?}");
            }
        }
        store.shutdown().await;
    }
}

#[tokio::test]
async fn every_method_refuses_what_etcd_refuses() {
    let (store, front) = open(Config { max_request_bytes: 1024, ..Config::default() }).await;
    let empty = || frame(0, b"");
    let cases = [
        // header, body, HTTP status, start of the gRPC status
        (PLAIN, frame(0, &[0xff, 0xff]), 200, "13 "),
        (PLAIN, frame(1, b""), 200, "13 grpc: compressed flag set with identity or empty encoding"),
        (PLAIN, frame(2, b""), 200, "13 grpc: received unexpected payload format 2"),
        (
            PLAIN,
            frames::head(525_313).into(),
            200,
            "8 grpc: received message larger than max (525313 vs. 525312)",
        ),
        (
            GZIP,
            compressed(&vec![0; 525_313]),
            200,
            "8 grpc: received message after decompression larger than max 525312",
        ),
        (GZIP, frame(1, b"not gzip at all"), 200, "13 grpc: failed to decompress the message: "),
        (("grpc-encoding", "snappy"), empty(), 200, "12 grpc: Decompressor is not installed"),
        (("content-type", "text/plain"), empty(), 415, "3 invalid gRPC request content-type"),
        (("grpc-timeout", "x"), empty(), 400, "13 malformed grpc-timeout: "),
    ];
    for Method { path, .. } in methods() {
        for (header, body, code, start) in &cases {
            let Reply { head, summary, .. } = call(&front, post(path, *header), body.clone()).await;
            assert!(
                head.status == *code && summary.starts_with(start),
                "{path} {start}: {summary}"
            );
        }
        let get = call(&front, post(path, PLAIN).method("GET"), empty()).await;
        assert_eq!(get.head.status, 405, "{path}");
        let silence = Body::from_stream(futures::stream::pending::<Result<Bytes, Status>>());
        let late = call(&front, post(path, ("grpc-timeout", "1m")), silence).await;
        assert_eq!(late.summary, "4 context deadline exceeded", "{path}");
    }
    store.shutdown().await;
}

#[tokio::test]
async fn every_method_needs_the_right_number_of_whole_messages() {
    let (store, front) = open(Config::default()).await;
    let none = "13 cardinality violation: received no request message";
    let two = "13 cardinality violation: received multiple request messages";
    let cases: [(&[u8], &[&str]); 4] = [
        // body; start of the status of a unary call, a server's stream, a two-way stream
        (&[], &["2 EOF", none]),
        (&[0; 3], &["2 EOF", none]),
        (&[0, 0, 0, 0, 3, 1], &["2 unexpected EOF", "13 unexpected EOF", "13 unexpected EOF"]),
        // etcd serves the first message of such a unary call.
        (&[0; 10], &[two, two]),
    ];
    for method in methods() {
        let kind = usize::from(method.server_streams) + usize::from(method.client_streams);
        for (body, starts) in cases {
            let Some(start) = starts.get(kind) else { continue };
            let summary = call(&front, post(method.path, PLAIN), body).await.summary;
            assert!(summary.starts_with(start), "{} {body:?}: {summary}", method.path);
        }
    }
    store.shutdown().await;
}

#[tokio::test]
async fn no_method_has_a_lower_limit_than_the_configured_one() {
    let (store, front) = open(Config { max_request_bytes: 4 << 20, ..Config::default() }).await;
    let largest = Bytes::from(frame(0, &vec![0; (4 << 20) + (512 << 10)]));
    for Method { path, .. } in methods() {
        let summary = call(&front, post(path, PLAIN), largest.clone()).await.summary;
        assert!(summary.starts_with("13 failed to decode"), "{path}: {summary}");
    }
    store.shutdown().await;
}

#[tokio::test]
async fn values_survive_compression_and_a_long_range_stays_plain() {
    let (store, front) = open(Config::default()).await;
    for (size, gzip) in [(1000, true), (1100 << 10, false)] {
        let put =
            pb::PutRequest { key: "k".into(), value: vec![7; size].into(), ..Default::default() };
        call(&front, post("/etcdserverpb.KV/Put", GZIP), compressed(&put.encode_to_vec())).await;
        let reply = call(&front, post("/etcdserverpb.KV/Range", GZIP), frame(0, b"\n\x01k")).await;
        let (was_compressed, message) = &reply.messages[0];
        let range = pb::RangeResponse::decode(&message[..]).expect("it is a range");
        assert!(*was_compressed == gzip && range.kvs[0].value == put.value, "{size}");
    }
    store.shutdown().await;
}
