//! A store whose quota is used up.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use store::{DeleteRangeRequest, Embedded, KeyRange, PutRequest, RangeRequest, Store};

use crate::harness::{TIMEOUT, World};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const ROLE: &str = "/registry/clusterroles/view";

async fn small_store() -> Arc<Embedded> {
    let mut config = store::Config::default();
    config.maintenance.quota_bytes = 4 << 20;
    Embedded::open(config).await.expect("a store")
}

/// Fills the store with keys that no compaction frees.
async fn fill(store: &Embedded) {
    for number in 0..100 {
        let (key, value) = (format!("filler/{number}").into(), vec![0; 256 << 10].into());
        if let Err(error) = store.put(PutRequest { key, value, ..PutRequest::default() }).await {
            assert_eq!(error, store::Error::NoSpace);
            return;
        }
    }
    panic!("the quota does not hold");
}

async fn delete(store: &Embedded, range: KeyRange) {
    let deleted = store.delete_range(DeleteRangeRequest { range, prev_kv: false }).await;
    assert!(deleted.expect("a delete needs no space").deleted > 0);
}

async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.expect(what);
}

fn map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_full_of_history_is_compacted_when_it_refuses() {
    let world = World::over(small_store().await).await;
    fill(&world.store).await;
    world.post(MAPS, &map("a")).await.refused_with(507, "free disk space");
    delete(&world.store, KeyRange::prefix("filler/")).await;
    // The wait is shorter than the interval of compactions.
    until("a write", async || world.post(MAPS, &map("a")).await.code == 201).await;
}

#[tokio::test(start_paused = true)]
async fn an_apiserver_starts_over_a_full_store_and_writes_later() {
    let store = small_store().await;
    World::over(store.clone()).await.server.shutdown().await;
    delete(&store, KeyRange::single(ROLE)).await;
    fill(&store).await;
    let world = World::over(store.clone()).await;
    world.get(MAPS).await.expect(200);
    delete(&store, KeyRange::prefix("filler/")).await;
    let role = RangeRequest { range: KeyRange::single(ROLE), ..RangeRequest::default() };
    until("the role", async || store.range(role.clone()).await.expect("read").count == 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_full_store_takes_the_steps_of_a_deletion_and_no_other_write() {
    let world = World::over(small_store().await).await;
    let mut held = map("held");
    held["metadata"]["finalizers"] = json!(["example.com/a", "example.com/b"]);
    world.post(MAPS, &held).await.expect(201);
    fill(&world.store).await;
    let path = format!("{MAPS}/held");
    let with = async |finalizers: Value| {
        let mut object = world.get(&path).await.expect(200);
        object["metadata"]["finalizers"] = finalizers;
        world.put(&path, &object).await
    };
    with(json!(["example.com/a"])).await.refused_with(507, "free disk space");
    world.delete(&path).await.expect(200);
    let mut changed = world.get(&path).await.expect(200);
    changed["data"] = json!({"a": "b"});
    world.put(&path, &changed).await.refused_with(507, "free disk space");
    with(json!(["example.com/a"])).await.expect(200);
    with(json!([])).await.expect(200);
    world.get(&path).await.expect(404);
}
