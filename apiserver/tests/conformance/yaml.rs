//! Answers in YAML: the same data as in JSON, for everything but watches.

use http::Method;
use http::header::{ACCEPT, CONTENT_TYPE};
use objects::decode::{Format, decode};
use serde_json::{Value, json};

use crate::harness::{Answer, CONFIG_MAPS, World};

const YAML: &str = "application/yaml";

#[track_caller]
fn read(answer: &Answer, code: u16) -> Value {
    assert_eq!(answer.code, code, "{}", answer.text);
    assert_eq!(answer.headers["content-type"], YAML, "{}", answer.text);
    match decode(Format::Yaml, answer.text.as_bytes()) {
        Ok(decoded) => decoded.object,
        Err(error) => panic!("{error}: {}", answer.text),
    }
}

#[tokio::test]
async fn yaml_has_the_same_data_as_json() {
    let world = World::new().await;
    let texts = json!({"a": "no", "b": "007", "c": "1e3", "d": "x\n  y\n", "e": "\u{1}\t\u{feff}", "f": "ü"});
    for index in 0..300 {
        let name = format!("c{index}");
        let object = json!({"metadata": {"name": name, "annotations": texts}, "data": texts});
        world.post(CONFIG_MAPS, &object).await.expect(201);
    }
    let table = ";as=Table;v=v1;g=meta.k8s.io";
    let metadata = ";as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
    let object = format!("{CONFIG_MAPS}/c7");
    let selected = format!("{CONFIG_MAPS}?limit=2");
    for (uri, form) in [
        (object.as_str(), ""),
        (CONFIG_MAPS, ""),
        (CONFIG_MAPS, metadata),
        (&selected, ""),
        ("/api", ""),
        ("/apis/apps/v1", ""),
    ] {
        let json = world.get_as(uri, &format!("application/json{form}")).await.expect(200);
        let yaml = world.get_as(uri, &format!("{YAML}{form}")).await;
        assert_eq!(read(&yaml, 200), json, "{uri}");
    }
    let rows = read(&world.get_as(CONFIG_MAPS, &format!("{YAML}{table}")).await, 200);
    assert_eq!(
        (&rows["kind"], rows["rows"].as_array().map(Vec::len)),
        (&json!("Table"), Some(300))
    );
}

#[tokio::test]
async fn errors_and_writes_answer_in_yaml_too() {
    let world = World::new().await;
    let missing = world.get_as(&format!("{CONFIG_MAPS}/x"), YAML).await;
    assert_eq!(read(&missing, 404)["reason"], "NotFound");
    let headers = [(ACCEPT, YAML), (CONTENT_TYPE, YAML)];
    let body = "metadata:\n  name: a\ndata:\n  key: \"no\"\n";
    let created = read(&world.ask(Method::POST, CONFIG_MAPS, &headers, body).await, 201);
    assert_eq!(created["data"], json!({"key": "no"}));
    let uri = format!("{CONFIG_MAPS}/a");
    let deleted = world.ask(Method::DELETE, &uri, &headers[..1], "").await;
    assert_eq!(read(&deleted, 200)["status"], "Success");
}

#[tokio::test]
async fn what_cannot_be_answered_is_not_done() {
    let world = World::new().await;
    let body = json!({"metadata": {"name": "a"}}).to_string();
    let refused = world.ask(Method::POST, CONFIG_MAPS, &[(ACCEPT, "text/html")], body).await;
    assert_eq!(
        refused.refusal(406).1,
        "only the following media types are accepted: application/json, application/yaml, application/vnd.kubernetes.protobuf"
    );
    world.get(&format!("{CONFIG_MAPS}/a")).await.refusal(404);
    let watch = world.get_as(&format!("{CONFIG_MAPS}?watch=true"), YAML).await;
    assert_eq!(read(&watch, 406)["reason"], "NotAcceptable");
}
