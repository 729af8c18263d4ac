//! Tests of the scrub, with files that are damaged under a running member.

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::Settings;
use super::maintenance_test::put;
use super::scrub::FIRST_PASS_AFTER;
use crate::embedded::OnDisk;

use crate::peer::testing::{TestCluster, Transport, until};
use crate::work::in_line::InLine;
use crate::{Config, Embedded, KeyRange, RangeRequest, Store, snapshot};

/// Large enough for the value file.
const VALUE: &[u8] = &[b'v'; 8192];
const WORK_TAKES: Duration = Duration::from_millis(1);

async fn with_a_value(dir: &Path, maintenance: Settings) -> Arc<Embedded> {
    let config = Config { data_dir: Some(dir.to_owned()), maintenance, ..Config::default() };
    let store = Embedded::open(config).await.expect("the store opens");
    store.put(put("a", VALUE.len())).await.expect("a put is accepted");
    store
}

fn disk(store: &Embedded) -> &OnDisk {
    store.disk.as_ref().expect("the store is on disk")
}

fn overwrite(path: &Path, offset: usize) {
    let file = std::fs::File::options().write(true).open(path).expect("the file opens");
    file.write_all_at(b"damage", offset as u64).expect("the file is written");
}

fn damage_value(path: &Path) {
    let bytes = std::fs::read(path).expect("the file is read");
    let found = bytes.windows(VALUE.len()).position(|window| window == VALUE);
    overwrite(path, found.expect("the file holds the value"));
}

async fn take_snapshot(store: &Embedded) -> PathBuf {
    store.defragment().await.expect("the store is defragmented");
    disk(store).snapshots.paths().remove(0)
}

fn has_good_snapshot(store: &Embedded) -> bool {
    disk(store).snapshots.paths().first().is_some_and(|path| snapshot::check(path).is_ok())
}

async fn assert_starts_again(store: &Embedded) {
    assert!(!store.scrub().await.expect("the pass ends"), "damage is left");
    store.shutdown().await;
    let store = Embedded::open(store.config.clone()).await.expect("the store opens again");
    let range = RangeRequest { range: KeyRange::single("a"), ..RangeRequest::default() };
    let found = store.range(range).await.expect("the key is read");
    assert_eq!(found.kvs[0].value.read().expect("the value is whole"), VALUE);
    store.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_value_that_nobody_reads_is_repaired_by_default() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let store = with_a_value(dir.path(), Settings::default()).await;
    let repaired = || store.published.values.usage().repaired.iter().map(|by| by.1).sum::<u64>();
    for (count, wait) in [(1, FIRST_PASS_AFTER), (2, Settings::default().scrub_interval)] {
        damage_value(&disk(&store).dir.values());
        tokio::time::sleep(wait).await;
        until("the repair", || repaired() == count).await;
    }
    assert_starts_again(&store).await;
}

#[tokio::test(start_paused = true)]
async fn without_an_interval_a_snapshot_is_replaced_only_on_request() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let settings = Settings { scrub_interval: Duration::ZERO, ..Settings::default() };
    let store = with_a_value(dir.path(), settings).await;
    damage_value(&take_snapshot(&store).await);
    tokio::time::sleep(2 * FIRST_PASS_AFTER).await;
    assert!(!has_good_snapshot(&store));
    store.published.space.scrub_due.notify_one();
    until("a new snapshot", || has_good_snapshot(&store)).await;
    assert_starts_again(&store).await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_snapshot_is_replaced() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let store = with_a_value(dir.path(), Settings::default()).await;
    std::fs::remove_file(take_snapshot(&store).await).expect("the file is removed");
    tokio::time::sleep(FIRST_PASS_AFTER).await;
    until("a new snapshot", || has_good_snapshot(&store)).await;
    assert_starts_again(&store).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_starts_again_after_its_identity_was_damaged_and_its_value_file_deleted() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let store = with_a_value(dir.path(), Settings::default()).await;
    overwrite(&dir.path().join("member.json"), 0);
    std::fs::remove_file(disk(&store).dir.values()).expect("the file is removed");
    assert_starts_again(&store).await;
}

#[test]
fn an_emptied_directory_gets_no_identity() {
    let dir = crate::scratch::in_memory();
    crate::data_dir::repair_member(
        dir.path(),
        crate::mvcc::Identity { cluster_id: 1, member_id: 2 },
    );
    assert!(!dir.path().join("member.json").exists());
}

fn only_segment(store: &Embedded) -> PathBuf {
    let mut segments = std::fs::read_dir(disk(store).dir.wal()).expect("it is listed").flatten();
    segments.next().expect("the log has a segment").path()
}

#[tokio::test(start_paused = true)]
async fn a_damaged_log_is_replaced() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let store = with_a_value(dir.path(), Settings::default()).await;
    damage_value(&only_segment(&store));
    assert!(store.scrub().await.expect("the pass ends"));
    assert_starts_again(&store).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_log_is_replaced_without_fsync() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let config =
        Config { data_dir: Some(dir.path().to_owned()), fsync: false, ..Config::default() };
    let store = Embedded::open(config).await.expect("the store opens");
    store.put(put("a", VALUE.len())).await.expect("a put is accepted");
    damage_value(&only_segment(&store));
    assert!(store.scrub().await.expect("the pass ends"));
    assert_starts_again(&store).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_segment_without_entries_is_replaced() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let store = with_a_value(dir.path(), Settings::default()).await;
    // In its header, and in its first record.
    for offset in [8, 64] {
        take_snapshot(&store).await;
        overwrite(&only_segment(&store), offset);
        assert!(store.scrub().await.expect("the pass ends"));
    }
    assert_starts_again(&store).await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_segment_is_replaced() {
    let (dir, _in_line) = (crate::scratch::in_memory(), InLine::begin(WORK_TAKES));
    let store = with_a_value(dir.path(), Settings::default()).await;
    std::fs::remove_file(only_segment(&store)).expect("it is removed");
    assert!(store.scrub().await.expect("the pass ends"));
    assert_starts_again(&store).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_lacks_a_damaged_entry_gets_a_snapshot() {
    let mut cluster = TestCluster::prepare(3, Transport::Memory(Default::default()), true).await;
    for member in &mut cluster.members {
        // No entry stays in memory.
        member.config.memory_budget = base::memory::Budget::from_bytes(0);
    }
    cluster.open_all().await;
    let behind = cluster.follower().await;
    cluster.stop(behind).await;
    let leader = Arc::clone(cluster.store(cluster.leader().await));
    for (key, length) in [("a", VALUE.len()), ("b", 1)] {
        leader.put(put(key, length)).await.expect("a put is accepted");
    }
    damage_value(&only_segment(&leader));
    cluster.open(behind).await.expect("the member starts");
    until("the member catches up", || cluster.store(behind).current_revision() == 3).await;
    assert!(has_good_snapshot(cluster.store(behind)) && leader.failed().borrow().is_none());
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn damage_beside_an_entry_that_is_sent_starts_a_scrub() {
    let mut cluster = TestCluster::prepare(3, Transport::Memory(Default::default()), true).await;
    for member in &mut cluster.members {
        member.config.memory_budget = base::memory::Budget::from_bytes(0);
        member.config.maintenance.scrub_interval = Duration::ZERO;
    }
    cluster.open_all().await;
    let behind = cluster.follower().await;
    let leader = Arc::clone(cluster.store(cluster.leader().await));
    leader.put(put("a", VALUE.len())).await.expect("a put is accepted");
    until("the member has the value", || cluster.store(behind).current_revision() == 2).await;
    cluster.stop(behind).await;
    for key in ["b", "c"] {
        leader.put(put(key, 1)).await.expect("a put is accepted");
    }
    damage_value(&only_segment(&leader));
    assert!(!has_good_snapshot(&leader));
    cluster.open(behind).await.expect("the member starts");
    until("the log is replaced", || has_good_snapshot(&leader)).await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_silent_or_lacks_the_entry_is_no_successor() {
    let mut cluster = TestCluster::start(3, Transport::Memory(Default::default()), true).await;
    let (number, behind) = (cluster.leader().await, cluster.follower().await);
    let leader = Arc::clone(cluster.store(number));
    cluster.stop(behind).await;
    leader.put(put("a", 1)).await.expect("a put is accepted");
    let index = leader.published.applied_index();
    until("a successor", || leader.has_successor_with(index)).await;
    assert!(!leader.has_successor_with(index + 1));
    cluster.stop(3 - number - behind).await;
    until("no successor", || !leader.has_successor_with(index)).await;
    cluster.stop_all().await;
}
