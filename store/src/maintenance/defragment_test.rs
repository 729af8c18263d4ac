//! Tests that defragmentation leaves no compacted value in a member's files.

use std::path::Path;

use crate::peer::memory::Memory;
use crate::peer::testing::{TestCluster, Transport, until};
use crate::testing::put;
use crate::{Config, Embedded, KeyRange, RangeRequest, Store, WriteBehind};

const MARKER: &str = "a former value";

/// True if the file at `path`, or one below it, holds the marker. Files may vanish meanwhile.
fn holds_marker(path: &Path) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| holds_marker(&entry.path())),
        Err(_) => {
            std::fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(MARKER))
        }
    }
}

async fn replace_and_compact(store: &Embedded) {
    store.put(put("a", "new")).await.expect("a put is accepted");
    store.compact(store.current_revision()).await.expect("the store compacts");
}

async fn assert_replaced(store: &Embedded) {
    let range = RangeRequest { range: KeyRange::single("a"), ..RangeRequest::default() };
    let found = store.range(range).await.expect("the key is read");
    assert_eq!(found.kvs[0].value.read().expect("the value is whole"), "new");
}

#[tokio::test]
async fn no_file_holds_a_compacted_value() {
    let dir = crate::scratch::in_memory();
    let config = Config {
        data_dir: Some(dir.path().to_owned()),
        wal_segment_bytes: 1 << 20,
        write_behind: WriteBehind { checkpoint_bytes: 1 },
        ..Config::default()
    };
    let store = Embedded::open(config.clone()).await.expect("the store opens");
    let disk = store.disk.as_ref().expect("the store is on disk");
    store.put(put("a", MARKER)).await.expect("a put is accepted");
    store.defragment().await.expect("the store is defragmented");
    store.put(put("a", MARKER)).await.expect("a put is accepted");
    until("the value in the database", || holds_marker(&disk.dir.index())).await;
    replace_and_compact(&store).await;
    assert!(holds_marker(&disk.dir.wal()) && holds_marker(&disk.dir.snapshots()));

    // The second time there is nothing to do.
    for _ in 0..2 {
        store.defragment().await.expect("the store is defragmented");
        assert!(!holds_marker(dir.path()));
    }
    store.put(put("b", "later")).await.expect("a put is accepted");
    let revision = store.current_revision();
    store.shutdown().await;

    let store = Embedded::open(config).await.expect("the store opens again");
    assert_eq!(store.current_revision(), revision);
    assert_replaced(&store).await;
    store.shutdown().await;
    assert!(!holds_marker(dir.path()));
}

#[tokio::test(start_paused = true)]
async fn every_member_drops_compacted_values_and_starts_again() {
    let mut cluster = TestCluster::start(3, Transport::Memory(Memory::default()), true).await;
    let leader = cluster.leader().await;
    cluster.store(leader).put(put("a", MARKER)).await.expect("a put is accepted");
    replace_and_compact(cluster.store(leader)).await;
    for number in 0..3 {
        let dir = cluster.members[number].config.data_dir.clone().expect("it is on disk");
        assert_replaced(cluster.store(number)).await;
        until("the value in the log", || holds_marker(&dir)).await;
        cluster.store(number).defragment().await.expect("the member is defragmented");
        assert!(!holds_marker(&dir), "member {number}");
    }
    cluster.stop_all().await;
    cluster.open_all().await;
    let leader = cluster.leader().await;
    cluster.store(leader).put(put("b", "later")).await.expect("a put is accepted");
    for number in 0..3 {
        assert_replaced(cluster.store(number)).await;
    }
    cluster.stop_all().await;
}
