//! Values that upstream's apiserver stored: protobuf, and JSON in another order.

use std::sync::Arc;

use serde_json::{Value, json};
use store::{Embedded, PutRequest, Store};

use crate::harness::{CONFIG_MAPS, World, empty_store, names, version};

fn config_map(name: &str) -> Value {
    json!({
        "kind": "ConfigMap", "apiVersion": "v1",
        "metadata": {"name": name, "namespace": "default", "uid": name, "labels": {"by": "upstream"}},
        "data": {"key": "value"},
    })
}

fn protobuf(object: &Value) -> Vec<u8> {
    objects::protobuf::encode(object.to_string().as_bytes()).expect("a built-in kind")
}

async fn put(store: &Embedded, key: &str, value: impl Into<bytes::Bytes>) {
    let key = format!("/registry/{key}").into();
    let put = PutRequest { key, value: value.into(), ..PutRequest::default() };
    store.put(put).await.expect("stored");
}

async fn filled() -> Arc<Embedded> {
    let store = empty_store().await;
    put(&store, "configmaps/default/p", protobuf(&config_map("p"))).await;
    // Upstream's JSON begins with the kind and ends with a line break.
    let json = r#"{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"j","namespace":"default","creationTimestamp":null},"data":{"key":"value"}}"#;
    put(&store, "configmaps/default/j", format!("{json}\n")).await;
    for key in
        ["configmaps/default/x", "services/endpoints/default/kubernetes", "namespaces/kube-public"]
    {
        put(&store, key, &b"k8s\0\xff"[..]).await;
    }
    store
}

#[tokio::test]
async fn objects_are_served_and_changed() {
    let world = World::over(filled().await).await;
    let list = world.get(CONFIG_MAPS).await.expect(200);
    assert_eq!(names(&list), ["j", "p"]);
    let labelled = world.get(&format!("{CONFIG_MAPS}?labelSelector=by%3Dupstream")).await;
    assert_eq!(names(&labelled.expect(200)), ["p"]);
    let uri = format!("{CONFIG_MAPS}/p");
    let found = world.get(&uri).await.expect(200);
    assert_eq!(
        (&found["metadata"]["uid"], &found["data"]),
        (&json!("p"), &json!({"key": "value"}))
    );
    assert_eq!(found, world.get(&format!("{uri}?resourceVersion=0")).await.expect(200));
    let patched = world.patch(&uri, "merge", &json!({"data": {"new": "1"}})).await.expect(200);
    assert_eq!(patched["data"], json!({"key": "value", "new": "1"}));
    let deleted = world.delete(&format!("{CONFIG_MAPS}/j")).await.expect(200);
    assert_eq!(deleted["status"], "Success");
    assert_eq!(names(&world.get(CONFIG_MAPS).await.expect(200)), ["p"]);
}

#[tokio::test]
async fn a_watch_goes_on_over_what_others_write() {
    let world = World::over(filled().await).await;
    let list = world.get(CONFIG_MAPS).await.expect(200);
    let uri = format!("{CONFIG_MAPS}?watch=true&resourceVersion={}", version(&list));
    let mut events = world.watch(&uri).await;
    put(&world.store, "configmaps/default/q", protobuf(&config_map("q"))).await;
    put(&world.store, "configmaps/default/y", &b"\0\0"[..]).await;
    put(&world.store, "configmaps/default/q", &b"\0\0"[..]).await;
    put(&world.store, "configmaps/default/y", protobuf(&config_map("y"))).await;
    let event = |kind: &str, name: &str| (kind.to_owned(), name.to_owned());
    assert_eq!(events.next_named().await, event("ADDED", "q"));
    assert_eq!(events.next_named().await, event("ADDED", "y"));
    let refusal = world.get(&format!("{CONFIG_MAPS}/q")).await.refusal(500);
    assert!(refusal.1.contains("cannot be read"), "{refusal:?}");
}

/// `testdata/HEAD` of the repository kubernetes/api: an object of each kind as upstream stores it.
/// Set `KUBERNETES_API_TESTDATA` to that folder.
#[tokio::test]
#[ignore = "needs the test data of kubernetes/api"]
async fn every_kind_is_read() {
    let folder = std::env::var_os("KUBERNETES_API_TESTDATA").map(std::path::PathBuf::from);
    let folder = folder.expect("KUBERNETES_API_TESTDATA names the folder");
    let store = empty_store().await;
    let mut rows = resources::resource::builtin();
    rows.retain(|row| {
        row.conversion.is_none() && row.verbs.contains(&resources::resource::Verb::Watch)
    });
    for row in &rows {
        let group = if row.group.is_empty() { "core" } else { &*row.group };
        let file = folder.join(format!("{group}.{}.{}.pb", row.version, row.kind));
        let value = std::fs::read(&file).unwrap_or_else(|_| panic!("no {}", file.display()));
        let prefix = row.storage_prefix.trim_start_matches("/registry/");
        let namespace = if row.namespaced { "namespaceValue/" } else { "" };
        put(&store, &format!("{prefix}/{namespace}nameValue"), value).await;
    }
    let world = World::over(store).await;
    for row in &rows {
        let root = if row.group.is_empty() { "/api" } else { "/apis" };
        let uri = format!("{root}/{}/{}", row.api_version(), row.plural);
        let list = world.get(&uri).await.expect(200);
        assert!(names(&list).contains(&"nameValue".to_owned()), "{uri}");
        let mut found = list["items"].as_array().expect("items").iter();
        let found = found.find(|item| item["metadata"]["name"] == "nameValue").expect("listed");
        assert_eq!(found["metadata"]["uid"], "uidValue", "{uri}");
    }
}
