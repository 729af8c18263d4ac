//! Tests of starts after a clean stop.
//!
//! A disk that rots leaves the attributes of its files alone. Damage before the stop looks the same.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::peer::testing::{TestCluster, Transport, until};
use crate::summary::MAX_UNCHECKED_STARTS;
use crate::testing::values::*;
use crate::*;

fn unchecked_starts(store: &Embedded) -> u32 {
    store.disk.as_ref().expect("it has files").unchecked_starts.load(Ordering::Relaxed)
}

fn only_file(home: &Home, folder: &str) -> PathBuf {
    let folder = home.dir.path().join(folder);
    folder.join(base::file::list(&folder).expect("it is listed").remove(0))
}

fn damage_value(path: &Path, number: usize) {
    let bytes = fs::read(path).expect("it is read");
    let wanted = value(number, 1000);
    let at = bytes.windows(wanted.len()).position(|window| *window == *wanted);
    damage(path, at.expect("the file has the value") as u64);
}

/// Changes the snapshot's last byte. Every start checks its first frame.
fn damage_snapshot(home: &Home) {
    let path = only_file(home, "snap");
    let mut bytes = fs::read(&path).expect("it is read");
    *bytes.last_mut().expect("it is not empty") ^= 1;
    fs::write(path, bytes).expect("it is written");
}

/// A member with value 1 in its snapshot, and the values 2 and 3 in its log.
async fn filled(home: &Home) -> Arc<Embedded> {
    let store = home.open().await;
    put(&store, "a", 1).await;
    store.defragment().await.expect("a snapshot replaces the log");
    put(&store, "b", 2).await;
    put(&store, "c", 3).await;
    store
}

async fn assert_whole(store: &Embedded) {
    for (key, number) in [("a", 1), ("b", 2), ("c", 3)] {
        assert_eq!(get(store, key, 0).await, value(number, 1000));
    }
}

#[tokio::test]
async fn values_are_not_read_by_the_start_and_are_repaired_later() {
    let home = Home::new();
    let store = filled(&home).await;
    damage_value(&home.file, 1);
    damage_value(&home.file, 3);
    home.stop(store).await;
    let store = home.open().await;
    assert_whole(&store).await;
    assert_eq!(store.published.values.usage().repaired[1..3], [("log", 1), ("snapshot", 1)]);
    home.stop(store).await;
    assert!(!home.dir.path().join("sled/summary").exists(), "the disk is suspect");
}

#[tokio::test]
async fn the_log_and_the_snapshot_are_left_to_the_scrub() {
    let home = Home::new();
    let store = filled(&home).await;
    damage_snapshot(&home);
    damage_value(&only_file(&home, "wal"), 3);
    damage_value(&home.file, 2);
    home.stop(store).await;
    let store = home.open().await;
    assert_eq!(unchecked_starts(&store), 1);
    store.published.space.scrub_due.notify_one();
    until("a pass that finds no damage", || unchecked_starts(&store) == 0).await;
    home.stop(store).await;
    fs::remove_dir_all(home.dir.path().join("sled")).expect("it is removed");
    let store = home.open().await;
    assert_whole(&store).await;
    store.shutdown().await;
}

#[tokio::test]
async fn a_file_that_was_touched_after_the_stop_has_all_checked() {
    let faults: [fn(&Home); 4] = [
        damage_snapshot,
        |home| damage_value(&only_file(home, "wal"), 3),
        |home| damage_value(&home.file, 2),
        |home| damage(&home.dir.path().join("sled/summary"), 20),
    ];
    for fault in faults {
        let home = Home::new();
        home.stop(filled(&home).await).await;
        fault(&home);
        let store = home.open().await;
        assert_eq!(unchecked_starts(&store), 0);
        assert_whole(&store).await;
        store.shutdown().await;
    }
}

#[tokio::test]
async fn a_start_checks_all_on_request_without_a_scrub_or_as_a_new_cluster() {
    let changes: [fn(&mut Config); 3] = [
        |config| config.check_all_files = true,
        |config| config.maintenance.scrub_interval = Duration::ZERO,
        |config| config.cluster.force_new = true,
    ];
    for change in changes {
        let home = Home::new();
        let store = filled(&home).await;
        let mut config = store.config.clone();
        damage_value(&only_file(&home, "wal"), 3);
        home.stop(store).await;
        change(&mut config);
        let store = Embedded::open(config).await.expect("the store is salvaged");
        assert_whole(&store).await;
        store.shutdown().await;
        let dir = &store.disk.as_ref().expect("it has files").dir;
        wal::check(&dir.wal(), &dir.wal_mark()).expect("the log is replaced");
    }
}

#[tokio::test]
async fn a_summary_of_an_earlier_stop_hides_no_write() {
    let home = Home::new();
    let path = home.dir.path().join("sled/summary");
    home.stop(filled(&home).await).await;
    let stale = fs::read(&path).expect("the stop has left it");
    let store = home.open().await;
    assert!(!path.exists());
    // A small value leaves the value file as it is.
    store.put(testing::put("d", "4")).await.expect("a put is accepted");
    store.crash().await;
    home.stop(store).await;
    fs::write(&path, stale).expect("it is written");
    let store = home.open().await;
    assert_eq!(unchecked_starts(&store), 0);
    assert_eq!(get(&store, "d", 0).await, "4");
    store.shutdown().await;
}

#[tokio::test]
async fn a_log_that_has_to_be_replayed_after_all_is_checked_first() {
    let home = Home::new();
    let store = filled(&home).await;
    let config = store.config.clone();
    damage_value(&only_file(&home, "wal"), 3);
    home.stop(store).await;
    fs::remove_dir_all(home.dir.path().join("sled/index")).expect("it is removed");
    let error = Embedded::open(config).await.expect_err("a write would be lost");
    assert!(error.is_damage() && error.to_string().contains("coracle salvage"), "{error}");
}

#[tokio::test]
async fn a_member_that_never_scrubs_is_checked_by_a_start() {
    let home = Home::new();
    home.stop(filled(&home).await).await;
    for expected in (1..=MAX_UNCHECKED_STARTS).chain([0, 1]) {
        let store = home.open().await;
        assert_eq!(unchecked_starts(&store), expected);
        assert_whole(&store).await;
        home.stop(store).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lagging_member_gets_entries_that_the_leader_has_not_read_at_its_start() {
    let mut cluster = TestCluster::prepare(3, Transport::unix(), true).await;
    for member in &mut cluster.members {
        member.config.fsync = true;
    }
    cluster.open_all().await;
    let behind = cluster.follower().await;
    cluster.stop(behind).await;
    let request = testing::put("a", "1");
    cluster.store(cluster.leader().await).put(request).await.expect("a put is accepted");
    cluster.stop_all().await;
    cluster.open_all().await;
    until("the member catches up", || cluster.store(behind).current_revision() == 2).await;
    assert_eq!(unchecked_starts(cluster.store(cluster.leader().await)), 1);
    assert!(cluster.store(behind).log.purged_index().is_none(), "it got no snapshot");
    cluster.stop_all().await;
}

/// The simulation has neither summaries nor the log's threads.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_survive_a_random_series_of_stops_crashes_and_snapshots() {
    let mut random = StdRng::seed_from_u64(1);
    let home = Home::new();
    let mut store = filled(&home).await;
    let mut revisions: Vec<i64> = Vec::new();
    let mut resumed = 0;
    for _ in 0..24 {
        for _ in 0..random.random_range(0..4_u32) {
            put(&store, "d", revisions.len()).await;
            revisions.push(store.current_revision());
            if random.random_bool(0.2) {
                store.defragment().await.expect("a snapshot replaces the log");
            }
        }
        let crashes = random.random_bool(0.3);
        if crashes {
            store.crash().await;
        }
        home.stop(store).await;
        store = home.open().await;
        if unchecked_starts(&store) > 0 {
            assert!(!crashes, "a crash is followed by a full check");
            resumed += 1;
        }
        assert_whole(&store).await;
        for (number, revision) in revisions.iter().enumerate() {
            assert_eq!(get(&store, "d", *revision).await, value(number, 1000));
        }
    }
    assert!(resumed > 0, "no start has used a summary");
    store.shutdown().await;
}
