use std::sync::Arc;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::SeqCst;

use axum::body::Body;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use serde_json::json;
use tokio::net::UnixListener;

use super::Kms;
use super::plugin::{Request, Response, StatusResponse};

/// Length of the compression flag and the size before a gRPC message.
const FRAME_HEAD: usize = 5;

/// A plug-in that encrypts by XOR with the number of its key. With key 0 it refuses every call.
async fn answer(call: http::Request<Incoming>, key: u8) -> http::Result<http::Response<Body>> {
    let (head, body) = call.into_parts();
    let request = Request::decode(&body.collect().await.unwrap().to_bytes()[FRAME_HEAD..]).unwrap();
    let xor = |key: u8| Response {
        text: request.text.iter().map(|byte| byte ^ key).collect(),
        key_id: key.to_string(),
        annotations: [("key.example.com".to_owned(), vec![key])].into(),
    };
    let message = match head.uri.path().rsplit('/').next().unwrap() {
        "Encrypt" => xor(key).encode_to_vec(),
        "Decrypt" => xor(request.annotations["key.example.com"][0]).encode_to_vec(),
        _ => StatusResponse { version: "v2".into(), healthz: "ok".into(), key_id: key.to_string() }
            .encode_to_vec(),
    };
    let (code, reason) = if key == 0 { ("14", "vault%20sealed") } else { ("0", "") };
    let status = [("grpc-status", code), ("grpc-message", reason)];
    let trailers = status.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
    let frame = [&[0], &(message.len() as u32).to_be_bytes()[..], &message].concat();
    let body = Body::from(frame).with_trailers(async { Some(Ok(trailers.into_iter().collect())) });
    http::Response::builder().body(Body::new(body))
}

async fn serve(listener: UnixListener, key: Arc<AtomicU8>) {
    while let Ok((stream, _)) = listener.accept().await {
        let key = key.load(SeqCst);
        let service = hyper::service::service_fn(move |call| answer(call, key));
        let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        tokio::spawn(server.serve_connection(TokioIo::new(stream), service));
    }
}

#[tokio::test]
async fn values_survive_a_new_key_and_an_outage_is_an_error() {
    let (directory, key) = (tempfile::tempdir().unwrap(), Arc::new(AtomicU8::new(1)));
    let socket = directory.path().join("kms");
    tokio::spawn(serve(UnixListener::bind(&socket).unwrap(), key.clone()));
    let endpoint = format!("unix://{}", socket.display());
    let fields = json!({"apiVersion": "v2", "name": "a", "endpoint": endpoint, "timeout": "2m"});
    let start = || Kms::parse(&fields).unwrap();
    let kms = start();
    let stored = kms.seal(b"/k", b"plain").await.unwrap();
    assert!(stored.starts_with(b"k8s:enc:kms:v2:a:") && !kms.is_stale(&stored));
    assert_eq!(kms.open(b"/other", &stored).await.unwrap(), None);

    key.store(2, SeqCst);
    assert_eq!(kms.probe().await.unwrap(), "2");
    assert!(kms.is_stale(&stored));
    assert_eq!(start().open(b"/k", &stored).await.unwrap().unwrap(), b"plain");

    key.store(0, SeqCst);
    assert!(kms.probe().await.is_err() && kms.failure().is_some());
    let meanwhile = kms.seal(b"/k", b"more").await.unwrap();
    assert_eq!(kms.open(b"/k", &meanwhile).await.unwrap().unwrap(), b"more");
    let error = start().open(b"/k", &stored).await.unwrap_err().to_string();
    assert!(error.ends_with("failed in Decrypt: vault sealed"), "{error}");
}
