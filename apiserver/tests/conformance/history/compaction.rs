//! Requests whose revision is compacted while they read the journal.

use std::sync::Arc;

use apiserver::Config;
use serde_json::json;

use super::{PREFIX, map, record};
use crate::faulty_store::{Disk, FaultyStore};
use crate::harness::{CONFIG_MAPS, World, empty_store};

/// Every view of the journal reads this folder at its revision.
const TERMS: &str = "/coracle/history/registry:terms/";

async fn world_on(disk: &Disk) -> World {
    let store = empty_store().await;
    let faulty = Arc::new(FaultyStore { store: store.clone(), disk: disk.clone() });
    let configure = |config: &mut Config| {
        record(config);
        config.store = faulty;
    };
    World::start(store, configure).await.expect("a server")
}

#[tokio::test]
async fn a_request_begins_again_after_a_compaction() {
    let disk = Disk::default();
    let world = world_on(&disk).await;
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

#[tokio::test]
async fn a_purge_counts_the_values_that_it_has_erased_before_a_compaction() {
    // A purge makes two views in its dry run, and two while it erases.
    for spared in 0..4 {
        let disk = Disk::default();
        let world = world_on(&disk).await;
        world.post(CONFIG_MAPS, &map("a", "secret")).await.expect(201);
        world.delete(&format!("{CONFIG_MAPS}/a")).await.expect(200);
        disk.expire_after(TERMS, spared);
        let purge = format!("{PREFIX}/namespaces/default/changes?object=cm/a");
        assert_eq!(world.delete(&purge).await.expect(200)["values"], 1, "after {spared} views");
    }
}
