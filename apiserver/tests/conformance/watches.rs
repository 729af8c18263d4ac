//! WATCH: start, selectors, bookmarks, forms, end.

use serde_json::{Value, json};
use store::Store;
use tokio::time::{Duration, Instant};

use crate::harness::{CONFIG_MAPS, PODS, World, pod, version};

fn watch_uri(query: &str) -> String {
    format!("{CONFIG_MAPS}?watch=true&{query}")
}

fn event(kind: &str, name: &str) -> (String, String) {
    (kind.to_owned(), name.to_owned())
}

#[tokio::test]
async fn a_watch_tells_every_change_after_its_version() {
    let world = World::new().await;
    let a = world.config_map("a", json!({})).await;
    let mut events = world.watch(&watch_uri(&format!("resourceVersion={}", version(&a)))).await;
    world.config_map("b", json!({})).await;
    let uri = format!("{CONFIG_MAPS}/b");
    world.patch(&uri, "merge", &json!({"data": {"key": "new"}})).await.expect(200);
    world.delete(&uri).await.expect(200);
    assert_eq!(events.next_named().await, event("ADDED", "b"));
    let modified = events.next().await.unwrap();
    assert_eq!(modified["type"], "MODIFIED");
    assert_eq!(modified["object"]["data"]["key"], "new");
    assert_eq!(modified["object"]["kind"], "ConfigMap");
    let deleted = events.next().await.unwrap();
    assert_eq!(deleted["type"], "DELETED");
    assert_eq!(deleted["object"]["data"]["key"], "new");
    assert!(version(&deleted["object"]) > version(&modified["object"]));
}

#[tokio::test]
async fn a_watch_without_version_begins_with_what_is_there() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    world.config_map("b", json!({})).await;
    for query in ["", "resourceVersion=0"] {
        let mut events = world.watch(&watch_uri(query)).await;
        assert_eq!(events.next_named().await, event("ADDED", "a"));
        assert_eq!(events.next_named().await, event("ADDED", "b"));
    }
    let mut one = world.watch(&watch_uri("fieldSelector=metadata.name%3Db")).await;
    assert_eq!(one.next_named().await, event("ADDED", "b"));
}

#[tokio::test]
async fn entering_and_leaving_a_selector_are_addition_and_deletion() {
    let world = World::new().await;
    let a = world.config_map("a", json!({"in": "no"})).await;
    let query = format!("labelSelector=in%3Dyes&resourceVersion={}", version(&a));
    let mut events = world.watch(&watch_uri(&query)).await;
    let uri = format!("{CONFIG_MAPS}/a");
    for label in ["yes", "no"] {
        let patch = json!({"metadata": {"labels": {"in": label}}});
        world.patch(&uri, "merge", &patch).await.expect(200);
    }
    world.config_map("b", json!({"in": "yes"})).await;
    assert_eq!(events.next_named().await, event("ADDED", "a"));
    let left = events.next().await.unwrap();
    assert_eq!(left["type"], "DELETED");
    // As upstream: the last state that matched, with the version of the change.
    assert_eq!(left["object"]["metadata"]["labels"]["in"], "yes");
    assert_eq!(events.next_named().await, event("ADDED", "b"));
}

#[tokio::test]
async fn a_watch_list_ends_its_beginning_with_a_bookmark() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    let query = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
    let mut events = world.watch(&watch_uri(query)).await;
    assert_eq!(events.next_named().await, event("ADDED", "a"));
    let bookmark = events.next().await.unwrap();
    assert_eq!(bookmark["type"], "BOOKMARK");
    assert_eq!(bookmark["object"]["metadata"]["annotations"]["k8s.io/initial-events-end"], "true");
    assert!(version(&bookmark["object"]) > 0);
    world.config_map("b", json!({})).await;
    assert_eq!(events.next_named().await, event("ADDED", "b"));
    world.get(&watch_uri("sendInitialEvents=true")).await.refusal(422);

    let table = "application/json;as=Table;v=v1;g=meta.k8s.io";
    let mut events = world.watch_as(&watch_uri(&format!("{query}&labelSelector=no")), table).await;
    let bookmark = events.next().await.unwrap();
    let metadata = &bookmark["object"]["rows"][0]["object"]["metadata"];
    assert_eq!(metadata["annotations"]["k8s.io/initial-events-end"], "true", "{bookmark}");
}

#[tokio::test]
async fn a_version_that_is_gone_is_an_error_event() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    // A new apiserver has an empty ring.
    let store = world.store.clone();
    let late = World::over(store).await;
    let mut events = late.watch(&watch_uri("resourceVersion=1")).await;
    let error = events.next().await.unwrap();
    assert_eq!(error["type"], "ERROR");
    assert_eq!(error["object"]["code"], 410);
    assert_eq!(error["object"]["reason"], "Expired");
    assert_eq!(events.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn bookmarks_come_by_the_minute_and_the_watch_ends_in_time() {
    let world = World::new().await;
    let a = world.config_map("a", json!({})).await;
    let query =
        format!("resourceVersion={}&allowWatchBookmarks=true&timeoutSeconds=90", version(&a));
    let begun = Instant::now();
    let mut events = world.watch(&watch_uri(&query)).await;
    let first: Value = events.next().await.unwrap();
    assert_eq!(first["type"], "BOOKMARK");
    assert_eq!(first["object"]["kind"], "ConfigMap");
    assert!(version(&first["object"]) >= version(&a));
    assert!(begun.elapsed() >= Duration::from_secs(60));
    assert_eq!(events.next().await.unwrap()["type"], "BOOKMARK");
    assert_eq!(events.next().await, None);
    assert!(begun.elapsed() < Duration::from_secs(100));
}

#[tokio::test]
async fn watches_come_as_tables_and_metadata_too() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    let table = "application/json;as=Table;v=v1;g=meta.k8s.io";
    let mut events = world.watch_as(&watch_uri(""), table).await;
    let first = events.next().await.unwrap();
    assert_eq!(first["object"]["kind"], "Table");
    assert!(first["object"]["columnDefinitions"].is_array());
    assert_eq!(first["object"]["rows"][0]["cells"][0], "a");
    world.config_map("b", json!({})).await;
    let second = events.next().await.unwrap();
    assert!(second["object"]["columnDefinitions"].is_null());
    let metadata = "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io";
    let mut events = world.watch_as(&watch_uri(""), metadata).await;
    let first = events.next().await.unwrap();
    assert_eq!(first["object"]["kind"], "PartialObjectMetadata");
    assert_eq!(first["object"]["metadata"]["name"], "a");
}

#[tokio::test]
async fn watches_end_when_the_server_stops() {
    let world = World::new().await;
    let mut events = world.watch(&watch_uri("resourceVersion=0")).await;
    world.server.shutdown().await;
    while events.next().await.is_some() {}
}

#[tokio::test]
async fn many_watchers_get_the_same_bytes() {
    let world = World::new().await;
    let a = world.config_map("a", json!({})).await;
    let uri = watch_uri(&format!("resourceVersion={}", version(&a)));
    let (mut one, mut two) = (world.watch(&uri).await, world.watch(&uri).await);
    world.config_map("b", json!({})).await;
    assert_eq!(one.line().await, two.line().await);
}

#[tokio::test]
async fn the_old_paths_of_watches_still_lead_there() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    let old = "/api/v1/watch/namespaces/default/configmaps";
    let mut events = world.watch(old).await;
    assert_eq!(events.next_named().await, ("ADDED".to_owned(), "a".to_owned()));
    world.config_map("b", json!({})).await;
    assert_eq!(events.next_named().await, ("ADDED".to_owned(), "b".to_owned()));
    let mut one = world.watch(&format!("{old}/b")).await;
    assert_eq!(one.next_named().await, ("ADDED".to_owned(), "b".to_owned()));
    let object = json!({"metadata": {"name": "c"}});
    world.post(old, &object).await.refusal(405);
    world.delete(&format!("{old}/a")).await.refusal(405);
    world.get(&format!("{CONFIG_MAPS}/a")).await.expect(200);
}

#[tokio::test]
async fn a_kubelet_sees_its_own_pods_only() {
    let world = World::new().await;
    world.service_account().await;
    let query = "fieldSelector=spec.nodeName%3Dn1&allowWatchBookmarks=true";
    let mut events = world.watch(&format!("/api/v1/pods?watch=true&{query}")).await;
    assert_eq!(events.next().await.unwrap()["type"], "BOOKMARK");
    for (name, node) in [("a", "n2"), ("b", "n1"), ("c", "")] {
        let mut object = pod(name);
        object["spec"]["nodeName"] = json!(node);
        world.post(PODS, &object).await.expect(201);
    }
    let target = json!({"target": {"kind": "Node", "name": "n1"}});
    world.post(&format!("{PODS}/c/binding"), &target).await.expect(201);
    assert_eq!(events.next_named().await, event("ADDED", "b"));
    assert_eq!(events.next_named().await, event("ADDED", "c"));
    let immediately = json!({"gracePeriodSeconds": 0});
    for name in ["a", "b"] {
        world.delete_with(&format!("{PODS}/{name}"), &immediately).await.expect(200);
    }
    // Controllers react to the timestamp, so even a pod that goes at once shows it first.
    for change in ["MODIFIED", "DELETED"] {
        let told = events.next().await.unwrap();
        let metadata = &told["object"]["metadata"];
        assert_eq!((&told["type"], &metadata["name"]), (&json!(change), &json!("b")));
        assert!(metadata["deletionTimestamp"].is_string(), "{told}");
    }
}

/// Writes past the API, and so fast that a watcher which does not read is overtaken.
async fn flood(world: &World, changes: usize) {
    let object = |name: &str| {
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": "default"},
        });
        objects::object::encode(&object)
    };
    for _ in 0..changes.div_ceil(100) {
        let puts = (0..100).map(|index| {
            let name = format!("flood-{index}");
            store::RequestOp::Put(store::PutRequest {
                key: format!("/registry/configmaps/default/{name}").into(),
                value: object(&name).into(),
                ..store::PutRequest::default()
            })
        });
        let txn = store::Txn { success: puts.collect(), ..store::Txn::default() };
        world.store.txn(txn).await.unwrap();
    }
}

#[tokio::test]
async fn a_watcher_that_does_not_read_is_cut_off_by_compaction_and_others_are_not() {
    let world = World::new().await;
    let a = world.config_map("a", json!({})).await;
    let from = format!("resourceVersion={}", version(&a));
    let mut slow = world.watch(&watch_uri(&from)).await;
    let scoped = format!("{from}&fieldSelector=metadata.name%3Db");
    let mut scoped = world.watch(&watch_uri(&scoped)).await;
    flood(&world, 10_000).await;
    world.config_map("b", json!({})).await;
    assert_eq!(scoped.next_named().await, event("ADDED", "b"));
    world.compact().await;
    let last = slow.next().await.unwrap();
    assert_eq!((&last["type"], &last["object"]["code"]), (&json!("ERROR"), &json!(410)));
    assert_eq!(slow.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn what_fails_after_the_options_is_an_error_event() {
    let world = World::new().await;
    let future = world.store.current_revision() + 1_000;
    let list = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan";
    let mut events = world.watch(&watch_uri(&format!("{list}&resourceVersion={future}"))).await;
    let error = events.next().await.unwrap();
    assert_eq!((&error["type"], &error["object"]["code"]), (&json!("ERROR"), &json!(504)));
    assert_eq!(error["object"]["details"]["causes"][0]["reason"], "ResourceVersionTooLarge");
    assert_eq!(events.next().await, None);
    // Without initial events a watch waits for its version.
    let query = format!("resourceVersion={future}&timeoutSeconds=5");
    let mut events = world.watch(&watch_uri(&query)).await;
    world.config_map("a", json!({})).await;
    assert_eq!(events.next().await, None);
}

#[tokio::test]
async fn a_watcher_of_an_undone_restore_has_to_list_again() {
    let world = World::new().await;
    let restored = world.store.current_revision() + 1_000_000_000;
    let query = format!("resourceVersion={restored}&timeoutSeconds=60");
    let mut events = world.watch(&watch_uri(&query)).await;
    let error = events.next().await.unwrap();
    assert_eq!((&error["type"], &error["object"]["code"]), (&json!("ERROR"), &json!(410)));
}

#[tokio::test]
async fn one_object_is_not_watched_by_its_path() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    let read = world.get(&format!("{CONFIG_MAPS}/a?watch=true")).await.expect(200);
    assert_eq!(read["data"]["key"], "value");
    let other = "/api/v1/watch/namespaces/default/configmaps/a?fieldSelector=metadata.name%3Db";
    let (_, message) = world.get(other).await.refusal(400);
    assert_eq!(message, "fieldSelector metadata.name doesn't match requested name");
}

/// Deletes more objects in one revision than a batch holds, as the end of a lease does with Events. Returns
/// their number and the version before.
async fn delete_many_at_once(world: &World) -> (usize, i64) {
    const COUNT: usize = 400;
    let mut before = 0;
    for number in 0..COUNT {
        let labels = json!({"padding": "x".repeat(63)});
        before = version(&world.config_map(&format!("map-{number}"), labels).await);
    }
    let range = store::KeyRange::prefix("/registry/configmaps/default/");
    let all = store::DeleteRangeRequest { range, prev_kv: false };
    world.store.delete_range(all).await.expect("deleted");
    (COUNT, before)
}

#[tokio::test]
async fn a_revision_larger_than_a_batch_is_told_whole() {
    let world = World::new().await;
    let (count, before) = delete_many_at_once(&world).await;
    world.config_map("next", json!({})).await;
    let mut events = world.watch(&watch_uri(&format!("resourceVersion={before}"))).await;
    for _ in 0..count {
        assert_eq!(events.next_named().await.0, "DELETED");
    }
    assert_eq!(events.next_named().await, event("ADDED", "next"));
}

#[tokio::test]
async fn a_watch_does_not_end_within_a_revision() {
    let world = World::new().await;
    let (count, before) = delete_many_at_once(&world).await;
    let query = format!("resourceVersion={before}&timeoutSeconds=600");
    let mut events = world.watch(&watch_uri(&query)).await;
    assert_eq!(events.next_named().await.0, "DELETED");
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(601)).await;
    for _ in 1..count {
        assert_eq!(events.next_named().await.0, "DELETED");
    }
    assert_eq!(events.next().await, None);
}
