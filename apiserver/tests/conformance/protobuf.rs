//! Answers in protobuf, as typed Go clients ask for them: the same data as in JSON.

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures::StreamExt;
use http::header::{ACCEPT, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use http::{Method, Response};
use http_body_util::BodyExt;
use objects::protobuf::decode;
use serde_json::{Value, json};

use crate::harness::{CONFIG_MAPS, PODS, TIMEOUT, World, pod, version};

const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
/// The header of client-go with protobuf as its content type.
const TYPED: &str = "application/vnd.kubernetes.protobuf,application/json";
const METADATA: &str = "as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";

async fn read(response: Response<Body>, code: u16) -> Value {
    let kind = response.headers()[CONTENT_TYPE].to_str().expect("text").to_owned();
    let status = response.status();
    let body = response.into_body().collect().await.expect("a body").to_bytes();
    assert_eq!((status.as_u16(), &*kind), (code, PROTOBUF), "{}", String::from_utf8_lossy(&body));
    decode(&body).expect("readable")
}

async fn ask(world: &World, method: Method, uri: &str, body: &Value, code: u16) -> Value {
    let headers = [(ACCEPT, TYPED), (CONTENT_TYPE, PROTOBUF)];
    let body = match body {
        Value::Null => Vec::new(),
        object => {
            objects::protobuf::encode(object.to_string().as_bytes()).expect("a built-in kind")
        }
    };
    read(world.send(method, uri, &headers, body).await, code).await
}

async fn get(world: &World, uri: &str) -> Value {
    ask(world, Method::GET, uri, &Value::Null, 200).await
}

/// Zero values are absent in protobuf.
fn normal(mut object: Value) -> Value {
    let api_version = object["apiVersion"].as_str().unwrap_or("v1").to_owned();
    let (group, version) = api_version.split_once('/').unwrap_or(("", &api_version));
    let kind = object["kind"].as_str().expect("a kind");
    let schema = objects::schema::lookup(group, version, kind).expect("built in");
    schema.default(&mut object);
    object
}

#[tokio::test]
async fn a_typed_client_reads_and_writes() {
    let world = World::new().await;
    world.service_account().await;
    let created = ask(&world, Method::POST, PODS, &pod("a"), 201).await;
    assert_eq!((&created["kind"], &created["status"]["phase"]), (&json!("Pod"), &json!("Pending")));
    let uri = format!("{PODS}/a");
    for uri in
        [uri.as_str(), PODS, "/api/v1/services", "/apis/rbac.authorization.k8s.io/v1/clusterroles"]
    {
        let json = world.get(uri).await.expect(200);
        assert_eq!(normal(get(&world, uri).await), normal(json), "{uri}");
    }
    let conflict = ask(&world, Method::POST, PODS, &pod("a"), 409).await;
    assert_eq!(conflict["kind"], "Status");
    assert_eq!(conflict["reason"], "AlreadyExists");
    let missing = ask(&world, Method::GET, &format!("{PODS}/b"), &Value::Null, 404).await;
    assert_eq!(missing["details"]["name"], "b");
    let deleted = ask(&world, Method::DELETE, &uri, &Value::Null, 200).await;
    assert_eq!(deleted["metadata"]["name"], "a");
}

#[tokio::test]
async fn metadata_and_discovery_have_protobuf_and_tables_do_not() {
    let world = World::new().await;
    world.config_map("a", json!({"x": "y"})).await;
    let accept = format!("{PROTOBUF};{METADATA},application/json;{METADATA},application/json");
    let response = world.send(Method::GET, CONFIG_MAPS, &[(ACCEPT, &accept)], Body::empty()).await;
    let list = read(response, 200).await;
    assert_eq!(list["kind"], "PartialObjectMetadataList");
    assert_eq!(list["items"][0]["metadata"]["labels"], json!({"x": "y"}));
    assert!(list["items"][0].get("data").is_none());
    assert_eq!(get(&world, "/api/v1").await["groupVersion"], "v1");
    assert_eq!(get(&world, "/api").await["versions"], json!(["v1"]));
    let aggregated = format!("{PROTOBUF};g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList");
    let response = world.send(Method::GET, "/apis", &[(ACCEPT, &aggregated)], Body::empty()).await;
    assert_eq!(response.headers()[CONTENT_TYPE], aggregated);
    let tag = response.headers()[ETAG].to_str().expect("text").to_owned();
    let headers = [(ACCEPT, aggregated.as_str()), (IF_NONE_MATCH, &tag)];
    let known = world.send(Method::GET, "/apis", &headers, Body::empty()).await;
    assert_eq!(known.status(), 304);
    assert_eq!(known.headers()[CONTENT_TYPE], aggregated);
    let table = format!("{PROTOBUF};as=Table;g=meta.k8s.io;v=v1");
    world.get_as(CONFIG_MAPS, &table).await.refusal(406);
    let or_json = format!("{table},application/json;as=Table;g=meta.k8s.io;v=v1");
    assert_eq!(world.get_as(CONFIG_MAPS, &or_json).await.expect(200)["kind"], "Table");
}

/// Frames of a watch: a length of four bytes, then a `WatchEvent`.
struct Frames {
    stream: BodyDataStream,
    pending: Vec<u8>,
}

impl Frames {
    async fn open(world: &World, uri: &str, accept: &str) -> Self {
        let response = world.send(Method::GET, uri, &[(ACCEPT, accept)], Body::empty()).await;
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()[CONTENT_TYPE], format!("{PROTOBUF};stream=watch"));
        Self { stream: response.into_body().into_data_stream(), pending: Vec::new() }
    }

    async fn frame(&mut self) -> Option<Vec<u8>> {
        loop {
            if let Some((length, rest)) = self.pending.split_first_chunk() {
                let length = u32::from_be_bytes(*length) as usize;
                if rest.len() >= length {
                    let later = rest[length..].to_vec();
                    self.pending.truncate(4 + length);
                    return Some(std::mem::replace(&mut self.pending, later).split_off(4));
                }
            }
            let next = tokio::time::timeout(TIMEOUT, self.stream.next()).await;
            let chunk: Bytes = next.expect("an event, before the timeout")?.expect("a chunk");
            self.pending.extend_from_slice(&chunk);
        }
    }

    /// Type and object. The frame is a message without the envelope: field 1 is the type, field 2
    /// holds the enveloped object.
    async fn next(&mut self) -> Option<(String, Value)> {
        let frame = self.frame().await?;
        let kind = usize::from(frame[1]);
        let object = frame.windows(4).position(|bytes| bytes == b"k8s\0").expect("an object");
        let event_type = String::from_utf8(frame[2..2 + kind].to_vec()).expect("a type");
        Some((event_type, decode(&frame[object..]).expect("readable")))
    }
}

#[tokio::test]
async fn watches_are_framed_and_shared() {
    let world = World::new().await;
    let a = world.config_map("a", json!({})).await;
    let query = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
    let uri = format!("{CONFIG_MAPS}?watch=true&{query}");
    let mut one =
        Frames::open(&world, &uri, &format!("{PROTOBUF};stream=watch,application/json")).await;
    let mut two = Frames::open(&world, &uri, TYPED).await;
    assert_eq!(one.next().await, Some(("ADDED".to_owned(), a)));
    let (kind, bookmark) = one.next().await.expect("a bookmark");
    assert_eq!((&*kind, &bookmark["kind"]), ("BOOKMARK", &json!("ConfigMap")));
    assert_eq!(bookmark["metadata"]["annotations"]["k8s.io/initial-events-end"], "true");
    two.next().await.expect("the first object");
    two.next().await.expect("a bookmark");
    let b = world.config_map("b", json!({})).await;
    assert_eq!(one.next().await, Some(("ADDED".to_owned(), b)));
    world.delete(&format!("{CONFIG_MAPS}/b")).await.expect(200);
    two.next().await.expect("the same addition");
    assert_eq!(one.frame().await, two.frame().await);
    let metadata = format!("{PROTOBUF};as=PartialObjectMetadata;g=meta.k8s.io;v=v1");
    let mut three = Frames::open(&world, &format!("{CONFIG_MAPS}?watch=true"), &metadata).await;
    let (_, first) = three.next().await.expect("the first object");
    assert_eq!((&first["kind"], first.get("data")), (&json!("PartialObjectMetadata"), None));
}

#[tokio::test]
async fn a_watch_that_cannot_continue_ends_with_a_status() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    let late = World::over(world.store.clone()).await;
    let uri = format!("{CONFIG_MAPS}?watch=true&resourceVersion=1");
    let mut events = Frames::open(&late, &uri, TYPED).await;
    let (kind, status) = events.next().await.expect("an error");
    assert_eq!((&*kind, &status["code"]), ("ERROR", &json!(410)));
    assert_eq!(events.next().await, None);
}

#[tokio::test]
async fn a_long_list_is_whole() {
    let world = World::new().await;
    for index in 0..120 {
        let object = json!({"metadata": {"name": format!("a{index:03}")}, "data": {"big": "x".repeat(3_000)}});
        world.post(CONFIG_MAPS, &object).await.expect(201);
    }
    let list = get(&world, CONFIG_MAPS).await;
    assert_eq!(list["items"].as_array().map(Vec::len), Some(120));
    assert!(version(&list) > 0);
    let page = get(&world, &format!("{CONFIG_MAPS}?limit=50")).await;
    assert_eq!(page["metadata"]["remainingItemCount"], 70);
}
