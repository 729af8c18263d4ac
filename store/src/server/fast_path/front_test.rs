//! Tests that the fast path responds like the general path.

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use http_body::Frame;
use prost::Message;
use store_proto::etcdserverpb as pb;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};
use tower::{Service, ServiceExt};

use crate::server::ClientRoutes;
use crate::{Config, Embedded, PutRequest, Store};

/// A response: status and body.
#[derive(Debug, PartialEq)]
struct Answer {
    code: Code,
    message: String,
    body: Vec<u8>,
}

/// Sends `pieces` as the request body.
async fn ask<S, B>(way: S, path: &str, pieces: &[&[u8]]) -> Answer
where
    S: Service<Request<Body>, Response = Response<B>, Error = std::convert::Infallible>,
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<axum::BoxError>,
{
    let pieces: Vec<_> =
        pieces.iter().map(|piece| Ok::<_, axum::Error>(Bytes::copy_from_slice(piece))).collect();
    let request = Request::post(path)
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(Body::from_stream(futures::stream::iter(pieces)))
        .expect("the request is well-formed");
    let response = way.oneshot(request).await.expect("a way does not fail");
    assert_eq!(response.headers()["content-type"], "application/grpc");
    let mut status = Status::from_header_map(response.headers());
    let (mut body, mut bytes) = (Body::new(response.into_body()), Vec::new());
    while let Some(frame) = next(&mut body).await {
        match frame.into_data() {
            Ok(data) => bytes.extend_from_slice(&data),
            Err(frame) => {
                let trailers: HeaderMap = frame.into_trailers().expect("the rest are trailers");
                assert!(status.is_none(), "a call ends once");
                status = Status::from_header_map(&trailers);
            }
        }
    }
    let status = status.expect("every call says how it ended");
    Answer { code: status.code(), message: status.message().to_owned(), body: bytes }
}

async fn next(body: &mut Body) -> Option<Frame<Bytes>> {
    use http_body::Body as _;
    let mut body = std::pin::Pin::new(body);
    let frame = std::future::poll_fn(|context| body.as_mut().poll_frame(context)).await;
    frame.map(|frame| frame.expect("the body does not fail"))
}

/// A message with its frame header.
fn framed(message: &impl Message) -> Vec<u8> {
    let encoded = message.encode_to_vec();
    let mut framed = vec![0];
    framed.extend_from_slice(&(encoded.len() as u32).to_be_bytes());
    framed.extend_from_slice(&encoded);
    framed
}

#[tokio::test]
async fn fast_and_general_path_respond_alike() {
    let config = Config { max_request_bytes: 1024, ..Config::default() };
    let store = Embedded::open(config).await.expect("a store opens");
    let put = |key: &'static str| PutRequest { key: key.into(), ..PutRequest::default() };
    for key in ["a", "b", "c"] {
        store.put(put(key)).await.expect("it is put");
    }
    let routes = ClientRoutes::new(store.clone(), CancellationToken::new());
    let get = framed(&pb::RangeRequest { key: "a".into(), ..Default::default() });
    let all =
        framed(&pb::RangeRequest { key: "a".into(), range_end: "z".into(), ..Default::default() });
    let future = pb::RangeRequest { key: "a".into(), revision: 99, ..Default::default() };
    let future = framed(&future);
    let nothing = framed(&pb::RangeRequest::default());
    let compressed = [&[1], &get[1..]].concat();
    let too_large = [0, 0xff, 0, 0, 0];
    let (range, read) = ("/etcdserverpb.KV/Range", "/etcdserverpb.KV/Txn");
    let only_reads = framed(&pb::TxnRequest::default());
    let put_nothing = framed(&pb::PutRequest::default());
    let cases: Vec<(&str, Vec<&[u8]>)> = vec![
        (range, vec![&get]),
        (range, vec![&get[..3], &get[3..6], &get[6..]]),
        (range, vec![&all]),
        (range, vec![&future]),
        (range, vec![&nothing]),
        (range, vec![&[0, 0, 0, 0, 2, 0xff, 0xff]]),
        (range, vec![&too_large]),
        (range, vec![&compressed]),
        (read, vec![&only_reads]),
        ("/etcdserverpb.KV/Put", vec![&put_nothing]),
        ("/etcdserverpb.KV/DeleteRange", vec![&nothing]),
    ];
    for (path, pieces) in cases {
        let short = ask(routes.all(), path, &pieces).await;
        let general = ask(routes.general(), path, &pieces).await;
        assert_eq!(short, general, "{path} {pieces:?}");
    }
    store.shutdown().await;
}

#[tokio::test]
async fn a_long_range_is_sent_in_pieces_that_make_the_same_message() {
    const VALUE_BYTES: usize = 100 << 10;
    let store = Embedded::open(Config::default()).await.expect("a store opens");
    for number in 0..30 {
        let (key, value) = (format!("k{number}").into(), vec![number; VALUE_BYTES].into());
        store.put(PutRequest { key, value, ..PutRequest::default() }).await.expect("it is put");
    }
    let routes = ClientRoutes::new(store.clone(), CancellationToken::new());
    let path = "/etcdserverpb.KV/Range";
    let all = pb::RangeRequest { key: "k".into(), range_end: "l".into(), ..Default::default() };
    // The last piece is full, and then has one key and tells of more.
    for limit in [0, 13] {
        let request = framed(&pb::RangeRequest { limit, ..all.clone() });
        let short = ask(routes.all(), path, &[&request]).await;
        assert_eq!(short.code, Code::Ok);
        assert!(short == ask(routes.general(), path, &[&request]).await, "limit {limit}");
    }
    let op = |request| pb::RequestOp { request: Some(request) };
    let read = op(pb::request_op::Request::RequestRange(all.clone()));
    let nested = pb::TxnRequest { success: vec![read.clone()], ..Default::default() };
    let success = vec![op(pb::request_op::Request::RequestTxn(nested)), read];
    let txn = framed(&pb::TxnRequest { success, ..Default::default() });
    let short = ask(routes.all(), "/etcdserverpb.KV/Txn", &[&txn]).await;
    assert_eq!(short.code, Code::Ok);
    assert!(short == ask(routes.general(), "/etcdserverpb.KV/Txn", &[&txn]).await);
    let request = Request::post(path).header("content-type", "application/grpc");
    let request = request.body(Body::from(framed(&all))).expect("the request is well-formed");
    let response = routes.all().oneshot(request).await.expect("a way does not fail");
    let (mut body, mut lengths) = (Body::new(response.into_body()), Vec::new());
    while let Some(frame) = next(&mut body).await {
        lengths.extend(frame.data_ref().map(Bytes::len));
    }
    assert_eq!(lengths.len(), 15, "{lengths:?}");
    assert!(lengths.iter().all(|length| *length < 3 * VALUE_BYTES), "{lengths:?}");
    store.shutdown().await;
}

#[tokio::test]
async fn a_unary_call_ends_at_its_second_message() {
    let store = Embedded::open(Config::default()).await.expect("a store opens");
    let routes = ClientRoutes::new(store.clone(), CancellationToken::new());
    let path = "/etcdserverpb.KV/Range";
    let get = framed(&pb::RangeRequest { key: "a".into(), ..Default::default() });
    let twice = get.repeat(2);
    for size in [1, get.len(), twice.len()] {
        let request = || {
            let pieces: Vec<Result<_, axum::Error>> =
                twice.chunks(size).map(|piece| Ok(Bytes::copy_from_slice(piece))).collect();
            let rest = std::iter::from_fn(|| panic!("the body is read past its second message"));
            let body = Body::from_stream(futures::stream::iter(pieces.into_iter().chain(rest)));
            let request = Request::post(path).header("content-type", "application/grpc");
            request.body(body).expect("the request is well-formed")
        };
        let short = routes.all().oneshot(request()).await.expect("a way does not fail");
        let general = routes.general().oneshot(request()).await.expect("a way does not fail");
        for headers in [short.headers(), general.headers()] {
            let status = Status::from_header_map(headers).expect("the call is refused");
            assert_eq!(status.code(), Code::Internal);
            assert!(status.message().contains("multiple request messages"), "{status}");
        }
    }
    store.shutdown().await;
}
