//! Requests whose revision is compacted while they read the journal.

use std::sync::Arc;

use apiserver::Config;
use serde_json::json;

use super::{PREFIX, map, record};
use crate::faulty_store::{Disk, FaultyStore};
use crate::harness::{CONFIG_MAPS, World, empty_store};

/// Every view of the journal reads this folder at its revision.
const TERMS: &str = "/coracle/history/registry:terms/";

#[tokio::test]
async fn a_request_begins_again_after_a_compaction() {
    let disk = Disk::default();
    let store = empty_store().await;
    let faulty = Arc::new(FaultyStore { store: store.clone(), disk: disk.clone() });
    let configure = |config: &mut Config| {
        record(config);
        config.store = faulty;
    };
    let world = World::start(store, configure).await.expect("a server");
    let object = format!("{CONFIG_MAPS}/a");
    world.post(CONFIG_MAPS, &map("a", "right")).await.expect(201);
    world.delete(&object).await.expect(200);

    disk.expire(TERMS, 2);
    assert_eq!(world.changes("object=cm/a").await[0]["action"], "deleted");

    disk.expire(TERMS, 2);
    world.undo(json!({"object": "cm/a"}), false).await.expect(200);
    assert_eq!(world.get(&object).await.expect(200)["data"]["key"], "right");

    let changes = format!("{PREFIX}/namespaces/default/changes");
    disk.expire(TERMS, 2);
    world.delete(&format!("{changes}?object=cm/a")).await.expect(200);

    disk.expire(TERMS, usize::MAX);
    world.get(&changes).await.refused_with(503, "try again");
}
