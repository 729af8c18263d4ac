//! Tests of values on disk: a failed read fails its call, and no value is read before it can be sent.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::Request;
use http_body_util::BodyExt;
use prost::Message;
use store_proto::etcdserverpb as pb;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};
use tower::ServiceExt;

use super::calls::frames::{self, HEAD_BYTES};
use super::unsent::Unsent;
use super::{ClientRoutes, Front};
use crate::mvcc::{Rebuild, Side};
use crate::remote::from_status;
use crate::types::{Damaged, EventType, KeyValue, Stored, Value};
use crate::{Config, Embedded, Error};

const MIB: usize = 1 << 20;
/// Passes on the paused clock once all tasks wait.
const IDLE: Duration = Duration::from_secs(1);

/// The length of a value, or the failure of its reads.
type Content = Result<usize, Damaged>;

struct Fake {
    content: Content,
    reads: Arc<AtomicUsize>,
}

impl Stored for Fake {
    fn read(self: Arc<Self>) -> Result<Bytes, Damaged> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        Ok(vec![7_u8; self.content?].into())
    }
}

/// A member with one key below `k/` for each revision from 2 on.
struct Member {
    store: Arc<Embedded>,
    routes: ClientRoutes,
    reads: Arc<AtomicUsize>,
}

impl Member {
    async fn with(contents: &[Content]) -> Self {
        let store = Embedded::open(Config::default()).await.expect("a store opens");
        // An entry that is applied later would replace the state.
        tokio::time::sleep(IDLE).await;
        let reads = Arc::new(AtomicUsize::new(0));
        let mut state = Rebuild::new(contents.len() as i64 + 1, -1, Side::default());
        for (revision, &content) in (2_i64..).zip(contents) {
            let fake = Arc::new(Fake { content, reads: Arc::clone(&reads) });
            let kv = KeyValue {
                key: format!("k/{revision:02}").into(),
                value: Value::stored(fake, content.unwrap_or(1000)),
                create_revision: revision,
                mod_revision: revision,
                version: 1,
                lease: 0,
            };
            state.changes(revision, vec![(EventType::Put, kv)]);
        }
        let state = Arc::new(state.finish());
        store.published.state.store(Arc::clone(&state));
        for (revision, changes) in state.changes_from(2) {
            store.published.hub.notify(revision, changes);
        }
        Self { routes: ClientRoutes::new(store.clone(), CancellationToken::new()), store, reads }
    }

    fn reads(&self) -> usize {
        self.reads.load(Ordering::Relaxed)
    }

    fn paths(&self) -> [Front; 2] {
        [self.routes.all(), self.routes.general().into()]
    }
}

fn grpc(path: &str, message: &impl Message) -> Request<Body> {
    let mut body = frames::head(message.encoded_len() as u32).to_vec();
    body.extend(message.encode_to_vec());
    let request = Request::post(path).header("content-type", "application/grpc");
    request.body(body.into()).expect("it is valid")
}

fn all() -> pb::RangeRequest {
    pb::RangeRequest { key: "k".into(), range_end: "l".into(), ..Default::default() }
}

fn all_as_json() -> Request<Body> {
    let body = r#"{"key":"aw==","range_end":"bA=="}"#;
    Request::post("/v3/kv/range").body(body.into()).expect("it is valid")
}

fn txn(ranges: usize) -> Request<Body> {
    let op = pb::RequestOp { request: Some(pb::request_op::Request::RequestRange(all())) };
    let txn = pb::TxnRequest { success: vec![op; ranges], ..Default::default() };
    grpc("/etcdserverpb.KV/Txn", &txn)
}

/// The status of a call, the number of its whole messages, and the number of bytes after them.
async fn call(front: &Front, request: Request<Body>) -> (Status, usize, usize) {
    let mut response = front.clone().oneshot(request).await.expect("routes do not fail");
    let (mut status, mut data) = (Status::from_header_map(response.headers()), Vec::<u8>::new());
    while status.is_none() {
        let frame = response.body_mut().frame().await.expect("it goes on").expect("it is a frame");
        status = frame.trailers_ref().and_then(Status::from_header_map);
        data.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    let (mut messages, mut rest) = (0, &data[..]);
    while let Some(after) = frames::length(rest).and_then(|length| rest.get(HEAD_BYTES + length..))
    {
        (messages, rest) = (messages + 1, after);
    }
    (status.expect("the call has ended"), messages, rest.len())
}

#[tokio::test(start_paused = true)]
async fn a_damaged_value_fails_a_unary_call_without_a_whole_message() {
    for (size, damaged, http) in [(10, Damaged::Repairing, 503), (MIB, Damaged::Lost, 500)] {
        let member = Member::with(&[Ok(size), Err(damaged), Ok(size)]).await;
        for front in member.paths() {
            for request in [grpc("/etcdserverpb.KV/Range", &all()), txn(2)] {
                let (status, messages, _) = call(&front, request).await;
                assert_eq!((from_status(status), messages), (Error::Damaged(damaged), 0));
            }
            let keys = pb::RangeRequest { keys_only: true, ..all() };
            let (status, ..) = call(&front, grpc("/etcdserverpb.KV/Range", &keys)).await;
            assert_eq!(status.code(), Code::Ok);
        }
        let json = member.routes.all().oneshot(all_as_json()).await.expect("routes do not fail");
        assert_eq!(json.status().as_u16(), http);
        member.store.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_with_the_messages_before_a_damaged_value() {
    let member = Member::with(&[Ok(2 * MIB), Ok(10), Err(Damaged::Lost), Ok(10)]).await;
    let pb::RangeRequest { key, range_end, .. } = all();
    let create = pb::WatchCreateRequest { key, range_end, start_revision: 2, ..Default::default() };
    let request_union = Some(pb::watch_request::RequestUnion::CreateRequest(create));
    let cases = [
        (grpc("/etcdserverpb.KV/RangeStream", &all()), 1),
        // `created`, and two revisions.
        (grpc("/etcdserverpb.Watch/Watch", &pb::WatchRequest { request_union }), 3),
    ];
    for (request, expected) in cases {
        let (status, messages, rest) = call(&member.routes.all(), request).await;
        assert_eq!((status.code(), messages, rest), (Code::DataLoss, expected, 0));
    }
    member.store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_damaged_value_of_a_leader_is_an_error() {
    let member = Member::with(&[Err(Damaged::Lost)]).await;
    let request = store_proto::v3electionpb::LeaderRequest { name: "k".into() };
    for path in ["/v3electionpb.Election/Leader", "/v3electionpb.Election/Observe"] {
        let (status, messages, _) = call(&member.routes.all(), grpc(path, &request)).await;
        assert_eq!((status.code(), messages), (Code::DataLoss, 0), "{path}");
    }
    member.store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_response_above_the_limit_reads_nothing() {
    let member = Member::with(&[Ok(MIB); 16]).await;
    for front in member.paths() {
        let (status, ..) = call(&front, txn(128)).await;
        assert_eq!((status.code(), member.reads()), (Code::ResourceExhausted, 0));
    }
    member.store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn values_are_read_when_the_client_is_ready() {
    let member = Member::with(&[Ok(MIB)]).await;
    let unsent = Unsent::default();
    let send = |mut request: Request<Body>| {
        request.extensions_mut().insert(unsent.clone());
        tokio::time::timeout(IDLE, member.routes.all().oneshot(request))
    };
    let mut long = send(txn(128)).await.expect("there is room").expect("routes do not fail");
    for pieces in 1..=3 {
        assert!(long.body_mut().frame().await.is_some());
        assert_eq!(member.reads(), pieces);
    }
    assert!(send(txn(1)).await.is_err() && send(all_as_json()).await.is_err());
    assert_eq!(member.reads(), 3);
    drop(long);
    let _unread = send(all_as_json()).await.expect("there is room again");
    assert!(send(txn(128)).await.is_err(), "unread JSON keeps its room");
    assert_eq!(member.reads(), 4);
    member.store.shutdown().await;
}
