//! Watches and history under a small memory budget and a small quota.

use std::time::Duration;

use base::memory::Budget;
use serde_json::json;
use store::{KeyRange, RangeRequest, Store};

use crate::harness::{CONFIG_MAPS, PODS, TIMEOUT, World, names, pod, version};

const COMPACTION_INTERVAL: Duration = Duration::from_secs(10);

/// Replaces the data of the ConfigMap `a`, and returns its new version.
async fn update(world: &World, number: usize, bytes: usize) -> i64 {
    let patch = json!({"data": {"key": format!("{number}{}", "x".repeat(bytes))}});
    version(&world.patch(&format!("{CONFIG_MAPS}/a"), "merge", &patch).await.expect(200))
}

async fn is_compacted(world: &World, revision: i64) -> bool {
    let read = RangeRequest { range: KeyRange::single("a"), revision, ..RangeRequest::default() };
    matches!(world.store.range(read).await, Err(store::Error::Compacted { .. }))
}

async fn until_compacted(world: &World, revision: i64, pause: Duration, limit: Duration) {
    let waiting = async {
        while !is_compacted(world, revision).await {
            tokio::time::sleep(pause).await;
        }
    };
    tokio::time::timeout(limit, waiting).await.expect("a compaction");
}

#[tokio::test]
async fn watches_that_the_ring_has_left_behind_go_on_from_the_store() {
    let world =
        World::configured(|config| config.memory_budget = Budget::from_bytes(64 << 10)).await;
    let first = version(&world.config_map("a", json!({})).await);
    let uri = format!("{CONFIG_MAPS}?watch=true&resourceVersion={first}");
    let slow = world.watch(&uri).await;
    let mut versions = Vec::new();
    for number in 0..20 {
        versions.push(update(&world, number, 10 << 10).await);
    }
    world.delete(&format!("{CONFIG_MAPS}/a")).await.expect(200);
    let mut watches = [slow, world.watch(&uri).await];
    for events in &mut watches {
        for expected in &versions {
            let event = events.next().await.expect("an event");
            assert_eq!(
                (&event["type"], version(&event["object"])),
                (&json!("MODIFIED"), *expected)
            );
        }
        assert_eq!(events.next_named().await.0, "DELETED");
    }
    world.config_map("b", json!({})).await;
    for events in &mut watches {
        assert_eq!(events.next_named().await.1, "b");
    }
    // Had the ring kept them, this watch would be served too.
    world.compact().await;
    let error = world.watch(&uri).await.next().await.expect("an error");
    assert_eq!(error["object"]["code"], 410);
}

#[tokio::test]
async fn a_node_gets_its_own_pods_from_the_index_and_from_history() {
    let world = World::configured(|config| config.memory_budget = Budget::from_bytes(0)).await;
    world.service_account().await;
    let first = world.store.current_revision();
    for (name, node) in [("a", "n1"), ("b", "n10"), ("c", "m"), ("d", "n1"), ("e", "")] {
        let mut pod = pod(name);
        pod["spec"]["nodeName"] = node.into();
        world.post(PODS, &pod).await.expect(201);
    }
    let uri = "/api/v1/pods?fieldSelector=spec.nodeName%3Dn1";
    assert_eq!(names(&world.get(uri).await.expect(200)), ["a", "d"]);
    let mut events = world.watch(&format!("{uri}&watch=true&resourceVersion={first}")).await;
    assert_eq!([events.next_named().await.1, events.next_named().await.1], ["a", "d"]);
}

#[tokio::test]
async fn history_is_compacted_early_before_it_fills_the_quota() {
    let world = World::configured(|config| config.store_quota = 256 << 10).await;
    let first = version(&world.config_map("a", json!({})).await);
    for number in 0..20 {
        update(&world, number, 10 << 10).await;
    }
    until_compacted(&world, first, Duration::from_millis(10), TIMEOUT).await;
}

#[tokio::test(start_paused = true)]
async fn compaction_writes_nothing_once_all_changes_are_compacted() {
    let world = World::configured(|config| config.compaction_interval = COMPACTION_INTERVAL).await;
    for name in ["a", "b"] {
        let written = version(&world.config_map(name, json!({})).await);
        until_compacted(&world, written, COMPACTION_INTERVAL / 4, 4 * COMPACTION_INTERVAL).await;
        let revision = world.store.current_revision();
        tokio::time::sleep(2 * COMPACTION_INTERVAL).await;
        assert_eq!(world.store.current_revision(), revision);
    }
}
