//! Tests of members whose value file is damaged while they run.

use std::path::{Path, PathBuf};

use super::lost::DISARMED_FOR;
use crate::peer::testing::{TestCluster, Transport, until};
use crate::testing::values::*;
use crate::*;

fn directory(store: &Embedded) -> PathBuf {
    store.config.data_dir.clone().expect("the member has files")
}

fn cut(path: &Path) {
    std::fs::write(path, "").expect("the file is cut");
}

fn cut_values(store: &Embedded) {
    cut(&directory(store).join("sled/values"));
}

/// Leaves the member no copy of any large value.
async fn destroy_copies(store: &Embedded) {
    store.defragment().await.expect("the log is purged");
    store.disk.iter().flat_map(|disk| disk.snapshots.paths()).for_each(|path| cut(&path));
    cut_values(store);
}

fn repaired(store: &Embedded) -> Vec<(&'static str, u64)> {
    store.published.values.usage().repaired.into_iter().filter(|(_, count)| *count > 0).collect()
}

fn has_alarm(store: &Embedded) -> bool {
    store.published.state.load().side.alarms.any(AlarmKind::Corrupt)
}

/// Replaces value 1 of key `a` by value 9.
fn swap() -> Txn {
    let (range, target) = (KeyRange::single("a"), CompareTarget::Value(value(1, 1000)));
    let put = PutRequest { key: "a".into(), value: value(9, 1000), ..PutRequest::default() };
    Txn {
        compare: vec![Compare { range, result: CompareResult::Equal, target }],
        success: vec![RequestOp::Put(put)],
        failure: Vec::new(),
    }
}

#[tokio::test]
async fn one_read_repairs_a_cut_file_from_the_snapshot_and_the_log() {
    let home = Home::new();
    let store = home.open().await;
    put(&store, "a", 1).await;
    store.defragment().await.expect("the log is purged");
    put(&store, "a", 2).await;
    put(&store, "b", 3).await;
    cut_values(&store);
    assert_eq!(get(&store, "b", 0).await, value(3, 1000));
    assert_eq!(repaired(&store), [("log", 2), ("snapshot", 1)]);
    assert_eq!(get(&store, "a", 2).await, value(1, 1000));
    assert_eq!(get(&store, "a", 0).await, value(2, 1000));
    assert_eq!(store.published.values.usage().damaged, 3);
    store.shutdown().await;
}

#[tokio::test]
async fn a_snapshot_gets_the_value_that_was_written() {
    let home = Home::new();
    let store = home.open().await;
    put(&store, "a", 1).await;
    damage(&home.file, 500);
    store.defragment().await.expect("a snapshot replaces the log");
    damage(&home.file, 500);
    assert_eq!(get(&store, "a", 0).await, value(1, 1000));
    assert_eq!(repaired(&store), [("log", 1), ("snapshot", 1)]);
    store.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_lost_value_fails_its_requests_and_raises_the_alarm_until_it_is_replaced() {
    let home = Home::new();
    let store = home.open().await;
    put(&store, "a", 1).await;
    destroy_copies(&store).await;
    put(&store, "b", 2).await;
    assert!(matches!(store.txn(swap()).await, Err(Error::Damaged(_))));
    until("the alarm", || has_alarm(&store)).await;
    assert_eq!(handle(&store, "a").read(), Err(Damaged::Lost));
    assert_eq!(get(&store, "b", 0).await, value(2, 1000));
    let mut backup = store.snapshot().await.expect("a backup begins");
    while backup.next().await.expect("it ends with an error").is_ok() {}

    disarm(&store).await;
    put(&store, "a", 3).await;
    store.compact(store.current_revision()).await.expect("the store compacts");
    store.defragment().await.expect("a whole snapshot is written");
    assert_eq!(store.published.values.usage().lost, 1);
    store.shutdown().await;
    let store = home.open().await;
    assert_eq!(get(&store, "a", 0).await, value(3, 1000));
    assert!(!has_alarm(&store));
    store.shutdown().await;
}

/// A member that has lost the value of `a`, and whose alarm is disarmed.
async fn with_a_loss() -> TestCluster {
    let cluster = TestCluster::start(1, Transport::Memory(Default::default()), true).await;
    let store = cluster.store(0);
    put(store, "a", 1).await;
    destroy_copies(store).await;
    assert!(handle(store, "a").read().is_err());
    until("the alarm", || has_alarm(store)).await;
    disarm(store).await;
    cluster
}

async fn disarm(store: &Embedded) {
    let member_id = store.published.identity.member_id;
    store.disarm(Alarm { kind: AlarmKind::Corrupt, member_id }).await.expect("it is disarmed");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_needs_a_lost_value_changes_nothing() {
    let mut cluster = with_a_loss().await;
    let store = cluster.store(0);
    let (lost, revision) = (Some(Error::Damaged(Damaged::Lost)), store.current_revision());
    let of = |key: &'static str| PutRequest { key: key.into(), ..PutRequest::default() };
    let keeping = PutRequest { ignore_value: true, ..of("a") };
    let returning = PutRequest { prev_kv: true, ..of("a") };
    let delete = DeleteRangeRequest { range: KeyRange::prefix("a"), prev_kv: true };
    let read = RangeRequest { range: KeyRange::single("a"), ..RangeRequest::default() };
    assert_eq!(store.put(keeping.clone()).await.err(), lost);
    assert_eq!(store.put(returning.clone()).await.err(), lost);
    assert_eq!(store.delete_range(delete.clone()).await.err(), lost);
    let beside = |op| Txn {
        compare: Vec::new(),
        success: vec![RequestOp::Put(of("b")), op],
        failure: Vec::new(),
    };
    for op in [
        RequestOp::Put(keeping),
        RequestOp::Put(returning),
        RequestOp::DeleteRange(delete),
        RequestOp::Range(read.clone()),
    ] {
        assert_eq!(store.txn(beside(op)).await.err(), lost);
    }
    assert_eq!(store.defragment().await.err(), lost);
    assert_eq!(store.current_revision(), revision);
    let keys = RangeRequest { keys_only: true, ..read };
    store.txn(beside(RequestOp::Range(keys))).await.expect("it needs no value");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn the_alarm_returns_for_as_long_as_the_history_has_a_lost_value() {
    let mut cluster = with_a_loss().await;
    let store = cluster.store(0);
    put(store, "a", 2).await;
    tokio::time::sleep(DISARMED_FOR / 2).await;
    assert!(!has_alarm(store));
    tokio::time::sleep(DISARMED_FOR).await;
    assert!(has_alarm(store));
    disarm(store).await;
    store.compact(store.current_revision()).await.expect("the store compacts");
    tokio::time::sleep(2 * DISARMED_FOR).await;
    assert!(!has_alarm(store));
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_compacted_value_without_a_copy_is_no_loss() {
    let home = Home::new();
    let store = home.open().await;
    put(&store, "a", 1).await;
    let held = handle(&store, "a");
    put(&store, "a", 2).await;
    store.compact(store.current_revision()).await.expect("the store compacts");
    store.raft.trigger().snapshot().await.expect("Raft runs");
    until("the purge", || store.log.purged_index().is_some()).await;
    cut_values(&store);
    assert_eq!(held.read(), Err(Damaged::Repairing));
    let (wanted, state) = (store.published.values.unrepaired(), store.published.state.load_full());
    assert_eq!(wanted.digests().len(), 1);
    assert!(wanted.give_up(state.records()).is_empty());
    store.shutdown().await;
}

async fn a_follower_compares_the_copy_of_a_peer(transport: Transport) {
    let mut cluster = TestCluster::start(3, transport, true).await;
    let (leader, follower) =
        (cluster.store(cluster.leader().await), cluster.store(cluster.follower().await));
    put(follower, "a", 1).await;
    destroy_copies(follower).await;
    assert!(leader.txn(swap()).await.expect("the swap is accepted").succeeded);
    assert_eq!(get(follower, "a", 0).await, value(9, 1000));
    assert_eq!(repaired(follower), [("peer", 1)]);
    assert!(!has_alarm(follower));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_thread_waits_for_the_copy_of_a_peer() {
    a_follower_compares_the_copy_of_a_peer(Transport::Sockets).await;
}

#[tokio::test(start_paused = true)]
async fn a_task_waits_for_the_copy_of_a_peer() {
    a_follower_compares_the_copy_of_a_peer(Transport::Memory(Default::default())).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_without_a_quorum_gives_nothing_up() {
    let mut cluster = TestCluster::start(3, Transport::Memory(Default::default()), true).await;
    put(cluster.store(0), "a", 1).await;
    assert_eq!(get(cluster.store(1), "a", 0).await, value(1, 1000));
    destroy_copies(cluster.store(0)).await;
    cluster.stop(1).await;
    cluster.stop(2).await;
    let held = handle(cluster.store(0), "a");
    for _ in 0..3 {
        assert_eq!(held.read(), Err(Damaged::Repairing));
        tokio::time::sleep(std::time::Duration::from_secs(60)).await;
    }
    cluster.open(1).await.expect("the member starts");
    until("the repair", || held.read() == Ok(value(1, 1000))).await;
    assert!(!has_alarm(cluster.store(0)));
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_damaged_log_gives_the_copies_that_are_whole() {
    let home = Home::new();
    let store = home.open().await;
    for (key, number) in [("a", 1), ("b", 2), ("c", 3)] {
        put(&store, key, number).await;
    }
    let segment = std::fs::read_dir(home.dir.path().join("wal"))
        .expect("it is listed")
        .flatten()
        .find_map(|file| {
            let bytes = std::fs::read(file.path()).ok()?;
            Some((file.path(), bytes.windows(8).position(|window| window == b"<000001>")?))
        });
    let (segment, offset) = segment.expect("the log has the value");
    damage(&segment, offset as u64);
    damage(&home.file, 1500);
    assert_eq!(get(&store, "b", 0).await, value(2, 1000));
    store.shutdown().await;
}
