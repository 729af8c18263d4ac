//! Tests of the gateway over HTTP. The same requests are sent to a real etcd where one is
//! installed, which proves the expectations.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::remote::testing::Etcd;
use crate::server::testing::{HttpStream, Served, ask};

/// Removes ids and terms, which differ between stores, from headers.
fn normalized(text: &str) -> Value {
    // Go's protobuf varies the white space in its error texts on purpose.
    let text = text.replace('\u{a0}', " ");
    let Ok(mut value) = serde_json::from_str(&text) else { return Value::from(text) };
    neutral(&mut value);
    value
}

fn neutral(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            if let Some(Value::Object(header)) = fields.get_mut("header") {
                for name in ["cluster_id", "member_id", "raft_term"] {
                    // Headers inside a transaction have no such fields.
                    let id = header.remove(name);
                    assert!(id.is_none_or(|id| id.is_string()), "{name} is a string");
                }
            }
            fields.values_mut().for_each(neutral);
        }
        Value::Array(values) => values.iter_mut().for_each(neutral),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn at(revision: i64) -> Value {
    json!({"revision": revision.to_string()})
}

fn refusal(code: i32, message: &str) -> Value {
    json!({"code": code, "message": message})
}

/// Requests in order, each with the expected status and body.
fn conversation() -> Vec<(&'static str, &'static str, (u16, Value))> {
    let invalid = |message| (400, refusal(3, message));
    let failed_precondition = |message| (400, refusal(9, message));
    let out_of_range = |message| (400, refusal(11, message));
    let not_found = |message| (404, refusal(5, message));
    let unknown = |message| (500, refusal(2, message));
    let foo = json!({"key": "Zm9v", "create_revision": "2", "mod_revision": "2", "version": "1", "value": "YmFy"});
    let read = (200, json!({"header": at(2), "kvs": [foo], "count": "1"}));
    let empty_key = invalid("etcdserver: key is not provided");
    let done = |revision| (200, json!({"header": at(revision)}));
    let leases = (200, json!({"header": at(4), "leases": [{"ID": "77"}]}));
    let locked = (200, json!({"header": at(5), "key": "bC80ZA=="}));
    let elected = (
        200,
        json!({"header": at(7), "leader": {"name": "ZTI=", "key": "ZTIvNGQ=", "rev": "7", "lease": "77"}}),
    );
    let corrupt =
        (200, json!({"header": at(10), "alarms": [{"memberID": "5", "alarm": "CORRUPT"}]}));
    let future = out_of_range("etcdserver: mvcc: required revision is a future revision");
    vec![
        ("/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"}"#, done(2)),
        ("/v3/kv/range", r#"{"key":"Zm9v"}"#, read.clone()),
        ("/v3beta/kv/range", r#"{"key":"Zm9v","nope":1,"sort_order":"FOO"} x"#, read),
        (
            "/v3/kv/range",
            r#"{"key":"Zm9v","countOnly":true,"limit":"5","sort_order":"DESCEND","sortTarget":1}"#,
            (200, json!({"header": at(2), "count": "1"})),
        ),
        ("/v3/kv/range", "{}", empty_key.clone()),
        ("/v3/kv/range", "", empty_key),
        (
            "/v3/kv/range",
            r#"{"key":"Zm9v","sort_order":9}"#,
            invalid("etcdserver: invalid sort option"),
        ),
        (
            "/v3/kv/range",
            r#"{"key":5}"#,
            invalid("proto: (line 1:8): invalid value for bytes field key: 5"),
        ),
        (
            "/v3/kv/range",
            "{key",
            invalid("invalid character 'k' looking for beginning of object key string"),
        ),
        ("/v3/kv/range", r#"{"key":"Zm9v""#, invalid("unexpected EOF")),
        ("/v3/kv/range", "[]", invalid("proto: syntax error (line 1:1): unexpected token [")),
        ("/v3/nope", "{}", not_found("Not Found")),
        ("/v3/", "{}", not_found("Not Found")),
        ("/v3/kv/range", r#"{"key":"Zm9v","revision":"99"}"#, future.clone()),
        (
            "/v3/kv/txn",
            r#"{"compare":[{"key":"Zm9v","target":"VALUE","value":"YmFy"}],
                "success":[{"request_put":{"key":"Zm9v","value":"","prev_kv":true}},
                           {"requestDeleteRange":{"key":"eA=="}}],
                "failure":[{"request_range":{"key":"Zm9v"}}]}"#,
            (
                200,
                json!({"header": at(3), "succeeded": true, "responses": [
                    {"response_put": {"header": at(3), "prev_kv": foo}},
                    {"response_delete_range": {"header": at(3)}},
                ]}),
            ),
        ),
        (
            "/v3/kv/txn",
            r#"{"compare":[{"version":"1","mod_revision":"2"}]}"#,
            invalid(
                "proto: (line 1:28): error parsing \"mod_revision\", \
                 oneof etcdserverpb.Compare.target_union is already set",
            ),
        ),
        (
            "/v3/kv/deleterange",
            r#"{"key":"Zm9v"}"#,
            (200, json!({"header": at(4), "deleted": "1"})),
        ),
        ("/v3/kv/compaction", r#"{"revision":3,"physical":true}"#, done(4)),
        (
            "/v3/kv/compaction",
            r#"{"revision":"2"}"#,
            out_of_range("etcdserver: mvcc: required revision has been compacted"),
        ),
        (
            "/v3/lease/grant",
            r#"{"TTL":600,"ID":"77"}"#,
            (200, json!({"header": at(4), "ID": "77", "TTL": "600"})),
        ),
        (
            "/v3/lease/grant",
            r#"{"TTL":600,"ID":"77"}"#,
            failed_precondition("etcdserver: lease already exists"),
        ),
        ("/v3/lease/leases", "{}", leases.clone()),
        ("/v3/kv/lease/leases", "{}", leases),
        (
            "/v3/lease/timetolive",
            r#"{"ID":78}"#,
            (200, json!({"header": at(4), "ID": "78", "TTL": "-1"})),
        ),
        ("/v3/lease/revoke", r#"{"ID":78}"#, not_found("etcdserver: requested lease not found")),
        ("/v3/lock/lock", r#"{"name":"bA==","lease":"77"}"#, locked.clone()),
        ("/v3/lock/lock", r#"{"name":"bA==","lease":"77"}"#, locked),
        (
            "/v3/lock/lock",
            r#"{"name":"bQ==","lease":"99"}"#,
            unknown("etcdserver: requested lease not found"),
        ),
        ("/v3/lock/unlock", "{}", unknown("etcdserver: key is not provided")),
        ("/v3/lock/unlock", r#"{"key":"bm9wZQ=="}"#, done(5)),
        ("/v3/lock/unlock", r#"{"key":"bC80ZA=="}"#, done(6)),
        ("/v3/election/leader", r#"{"name":"ZTI="}"#, unknown("election: no leader")),
        (
            "/v3/election/campaign",
            r#"{"name":"ZTI=","value":"djE=","lease":"77"}"#,
            elected.clone(),
        ),
        ("/v3/election/campaign", r#"{"name":"ZTI=","value":"djI=","lease":"77"}"#, elected),
        (
            "/v3/election/leader",
            r#"{"name":"ZTI="}"#,
            (
                200,
                json!({"header": at(8), "kv": {
                    "key": "ZTIvNGQ=", "create_revision": "7", "mod_revision": "8", "version": "2",
                    "value": "djI=", "lease": "77",
                }}),
            ),
        ),
        ("/v3/election/proclaim", "{}", unknown("\"leader\" field must be provided")),
        ("/v3/election/resign", "{}", unknown("\"leader\" field must be provided")),
        ("/v3/election/resign", r#"{"leader":{}}"#, unknown("etcdserver: key is not provided")),
        (
            "/v3/election/proclaim",
            r#"{"leader":{"name":"ZTI=","key":"ZTIvNGQ=","rev":"1","lease":"77"},"value":"eA=="}"#,
            unknown("election: not leader"),
        ),
        (
            "/v3/election/proclaim",
            r#"{"leader":{"name":"ZTI=","key":"ZTIvNGQ=","rev":"7","lease":"77"},"value":"eA=="}"#,
            done(9),
        ),
        (
            "/v3/election/resign",
            r#"{"leader":{"name":"ZTI=","key":"ZTIvNGQ=","rev":"7","lease":"77"}}"#,
            done(10),
        ),
        ("/v3/kv/lease/revoke", r#"{"ID":"77"}"#, done(10)),
        ("/v3/maintenance/alarm", r#"{"action":"GET"}"#, done(10)),
        (
            "/v3/maintenance/alarm",
            r#"{"action":1,"memberID":"5","alarm":"CORRUPT"}"#,
            corrupt.clone(),
        ),
        ("/v3/kv/put", r#"{"key":"Zm9v"}"#, (500, refusal(15, "etcdserver: corrupt cluster"))),
        (
            "/v3/maintenance/alarm",
            r#"{"action":"DEACTIVATE","memberID":"5","alarm":"CORRUPT"}"#,
            corrupt,
        ),
        ("/v3/maintenance/alarm", r#"{"action":"DEACTIVATE"}"#, done(10)),
        ("/v3/maintenance/hashkv", r#"{"revision":"99"}"#, future),
        ("/v3/maintenance/defragment", "{}", (200, json!({}))),
        (
            "/v3/maintenance/transfer-leadership",
            r#"{"targetID":"5"}"#,
            failed_precondition("etcdserver: bad leader transferee"),
        ),
        (
            "/v3/maintenance/downgrade",
            r#"{"action":"VALIDATE","version":"x"}"#,
            invalid("etcdserver: wrong downgrade target version format"),
        ),
        (
            "/v3/maintenance/downgrade",
            r#"{"action":"VALIDATE","version":"3.1"}"#,
            invalid("etcdserver: invalid downgrade target version"),
        ),
        ("/v3/maintenance/downgrade", r#"{"action":9}"#, unknown("etcdserver: unknown method")),
    ]
}

async fn converse(address: SocketAddr) {
    for (path, body, (status, expected)) in conversation() {
        let answer = ask(address, "POST", path, body).await;
        let head = answer.head.to_ascii_lowercase();
        assert_eq!((answer.status, normalized(&answer.body)), (status, expected), "{path} {body}");
        assert!(head.contains("content-type: application/json"), "{path} {head}");
        assert!(head.contains("access-control-allow-origin: *"), "{path} {head}");
        let metadata = head.contains("grpc-metadata-content-type: application/grpc");
        assert_eq!(metadata, status == 200, "{path} {head}");
    }
    for method in ["GET", "PUT"] {
        let answer = ask(address, method, "/v3/kv/range", "").await;
        assert_eq!(
            (answer.status, normalized(&answer.body)),
            (501, refusal(12, "Method Not Allowed"))
        );
    }
    let options = ask(address, "OPTIONS", "/v3/kv/range", "").await;
    assert_eq!((options.status, options.body.as_str()), (200, ""));
    streams(address).await;
}

/// State after these requests: revision 10 and no lease.
async fn streams(address: SocketAddr) {
    let kept = ask(address, "POST", "/v3/lease/keepalive", r#"{"ID":"1"} {"ID":2}"#).await;
    let lines: Vec<Value> = kept.body.lines().map(normalized).collect();
    let gone = |id: &str| json!({"result": {"header": at(10), "ID": id}});
    assert_eq!((kept.status, lines), (200, vec![gone("1"), gone("2")]));
    // The watch continues after the client has finished its requests.
    let watch = r#"{"create_request":{"key":"dw==","filters":["NODELETE"]}}"#;
    let mut watched = HttpStream::open(address, "/v3/watch", watch).await;
    let created = normalized(&watched.lines(1).await[0]);
    assert_eq!(created, json!({"result": {"header": at(10), "created": true}}));
    let mut observed =
        HttpStream::open(address, "/v3/election/observe", r#"{"name":"bw=="}"#).await;
    for body in [r#"{"key":"dw==","value":"MQ=="}"#, r#"{"key":"by8x","value":"MQ=="}"#] {
        let answer = ask(address, "POST", "/v3/kv/put", body).await;
        assert_eq!(answer.status, 200);
    }
    let event = normalized(&watched.lines(2).await[1]);
    let kv = json!({
        "key": "dw==", "create_revision": "11", "mod_revision": "11", "version": "1", "value": "MQ==",
    });
    assert_eq!(event, json!({"result": {"header": at(11), "events": [{"kv": kv}]}}));
    let leader = normalized(&observed.lines(1).await[0]);
    let kv = json!({
        "key": "by8x", "create_revision": "12", "mod_revision": "12", "version": "1", "value": "MQ==",
    });
    assert_eq!(leader, json!({"result": {"header": at(12), "kv": kv}}));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_are_answered_as_etcd_answers_them() {
    let plain = Served::plain().await;
    converse(plain.address).await;
    plain.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn etcd_passes_the_same_gateway_cases() {
    let program = tests::require_etcd("etcd");
    let mut etcd = Etcd::start(&program);
    etcd.connect().await;
    converse(etcd.address()).await;
}

#[tokio::test]
async fn a_malformed_first_message_is_refused() {
    let plain = Served::plain().await;
    let answer = ask(plain.address, "POST", "/v3/watch", "{").await;
    assert_eq!((answer.status, normalized(&answer.body)), (400, refusal(3, "unexpected EOF")));
    let huge = format!("{{\"key\":\"{}\"}}", "A".repeat(5 << 20));
    let answer = ask(plain.address, "POST", "/v3/kv/range", &huge).await;
    assert_eq!(answer.status, 429, "{}", answer.body);
    let large = format!("{{\"key\":\"{}\"}}", "A".repeat(3 << 20));
    let answer = ask(plain.address, "POST", "/v3/kv/range", &large).await;
    let actual = normalized(&answer.body);
    let message = "grpc: received message larger than max (2359301 vs. 2097152)";
    assert_eq!((answer.status, actual), (429, refusal(8, message)));
    plain.stop().await;
}
