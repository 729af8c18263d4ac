//! Tests of members whose data directories are lost.

use std::path::{Path, PathBuf};

use crate::peer::cluster_test::get;
use crate::peer::memory::Memory;
use crate::peer::testing::{TestCluster, Transport, eventually, until};
use crate::snapshot::snapshot_test::{put, save_as};
use crate::snapshot::{RestoreOptions, SnapshotFormat, restore};
use crate::{Failure, InitialState, OpenError};

pub(crate) async fn on_disk() -> TestCluster {
    TestCluster::start(3, Transport::Memory(Memory::default()), true).await
}

pub(crate) fn dir(cluster: &TestCluster, number: usize) -> PathBuf {
    cluster.members[number].config.data_dir.clone().expect("the member has files")
}

pub(crate) fn wipe(cluster: &TestCluster, number: usize) {
    std::fs::remove_dir_all(dir(cluster, number)).expect("it is removed");
}

pub(crate) async fn failure(cluster: &TestCluster, number: usize) -> Failure {
    eventually("a failure", || cluster.store(number).failed().borrow().clone()).await
}

/// Lets many election timeouts pass on the paused clock.
pub(crate) async fn idle(cluster: &TestCluster) {
    tokio::time::sleep(40 * cluster.members[0].config.cluster.election_timeout).await;
}

pub(crate) async fn until_acquainted(cluster: &TestCluster) {
    let knows_both = |number| {
        cluster.store(number).links.directories.known().is_some_and(|known| known.peers.len() == 2)
    };
    until("known directories", || (0..3).all(knows_both)).await;
}

pub(crate) fn restore_member(cluster: &TestCluster, number: usize, file: &Path) {
    let config = &cluster.members[number].config;
    let options = RestoreOptions {
        name: config.name.clone(),
        peer_urls: config.peer_urls.clone(),
        initial_cluster: config.cluster.initial.clone(),
        ..RestoreOptions::default()
    };
    wipe(cluster, number);
    restore(file, dir(cluster, number), options, &|_| {}).expect("it is restored");
}

#[tokio::test(start_paused = true)]
async fn a_wiped_member_elects_no_member_that_has_missed_its_whole_life() {
    for state in [InitialState::New, InitialState::Existing] {
        let mut cluster = TestCluster::prepare(3, Transport::Memory(Memory::default()), true).await;
        for number in [0, 2] {
            cluster.open(number).await.expect("it opens");
        }
        for number in [0, 2] {
            cluster.members[number].ready().await;
        }
        // 1 starts late, while 2 still answers, but gets no entry to 2 any more.
        cluster.open(1).await.expect("it opens");
        until("admission", || cluster.store(1).is_admitted()).await;
        cluster.kill(2).await;
        cluster.members[1].ready().await;
        put(cluster.store(0), "order", "paid").await;
        cluster.kill(0).await;
        cluster.kill(1).await;
        wipe(&cluster, 1);

        cluster.members[1].config.cluster.state = state;
        if state == InitialState::New {
            cluster.open(1).await.expect("nobody knows better yet");
        }
        cluster.open(2).await.expect("it opens");
        if state == InitialState::Existing {
            cluster.open(1).await.expect("it is listed without a name");
        }
        idle(&cluster).await;
        assert_eq!(cluster.store(2).leader(), None, "{state:?}");

        cluster.open(0).await.expect("it opens");
        assert_eq!(failure(&cluster, 1).await, Failure::Forgotten(cluster.id(1)));
        // It leaves nothing in the way of the start that its message advises.
        cluster.stop(1).await;
        cluster.members[1].config.cluster.state = InitialState::Existing;
        cluster.open_all().await;
        for number in 0..3 {
            assert_eq!(get(cluster.store(number), "order").await, Some("paid".into()), "{state:?}");
        }
        cluster.stop_all().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_running_members_flags_replaces_nothing() {
    let mut cluster = on_disk().await;
    let twin = cluster.add_place(Vec::new());
    let (data_dir, id) = (dir(&cluster, twin), cluster.id(1));
    cluster.members[twin].config = cluster.members[1].config.clone();
    cluster.members[twin].config.data_dir = Some(data_dir);
    cluster.members[twin].config.cluster.state = InitialState::Existing;
    if cluster.store(1).is_leader() {
        cluster.store(1).move_leader(cluster.id(0)).await.expect("it hands over");
    }
    let refusal = cluster.open(twin).await.expect_err("it is refused").to_string();
    assert!(refusal.contains("runs at this member's peer URLs"), "{refusal}");
    assert!(cluster.store(0).known_members().iter().any(|member| member.id == id));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn members_of_different_snapshots_form_no_cluster() {
    let files = crate::scratch::in_memory();
    let mut cluster = on_disk().await;
    for name in ["0", "1", "2"] {
        put(cluster.store(0), "config", name).await;
        save_as(cluster.store(0), &files.path().join(name), SnapshotFormat::Coracle).await;
    }
    cluster.stop_all().await;
    for number in 0..3 {
        restore_member(&cluster, number, &files.path().join(number.to_string()));
        cluster.open(number).await.expect("it opens");
    }
    idle(&cluster).await;
    assert!((0..3).all(|number| cluster.store(number).is_blank()));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_without_its_log_does_not_start_and_one_without_its_notes_rebuilds_them() {
    let mut cluster = on_disk().await;
    until_acquainted(&cluster).await;
    let known = cluster.store(1).links.directories.known();
    cluster.stop(1).await;
    std::fs::write(dir(&cluster, 1).join("directories.json"), "damaged").expect("it is written");
    cluster.open_all().await;
    until("the same ids", || cluster.store(1).links.directories.known() == known).await;

    cluster.stop(1).await;
    std::fs::remove_dir_all(dir(&cluster, 1).join("wal")).expect("it is removed");
    let refused = cluster.open(1).await;
    assert!(matches!(refused, Err(OpenError::LostLog { .. })), "{refused:?}");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_killed_member_without_a_quorum_serves_no_older_state() {
    let mut cluster = on_disk().await;
    put(cluster.store(0), "a", "1").await;
    assert_eq!(get(cluster.store(0), "a").await, Some("1".into()));
    for number in 0..3 {
        cluster.kill(number).await;
    }
    cluster.open(0).await.expect("it opens");
    cluster
        .store(0)
        .regain_served_state()
        .await
        .expect_err("its log does not tell the last commit");
    cluster.store(0).best_snapshot(SnapshotFormat::Etcd).await.expect("it needs no quorum");
    cluster.open_all().await;
    cluster.store(0).regain_served_state().await.expect("a quorum tells it");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_founder_that_was_replaced_before_can_lose_its_disk_again() {
    let mut cluster = on_disk().await;
    for state in [InitialState::Existing, InitialState::New] {
        cluster.kill(1).await;
        wipe(&cluster, 1);
        cluster.members[1].config.cluster.state = state;
        cluster.open(1).await.expect("it opens");
        idle(&cluster).await;
    }
    // Its flags give it the id that was removed.
    assert!(cluster.store(1).failed().borrow().is_some());
    cluster.stop(1).await;
    cluster.members[1].config.cluster.state = InitialState::Existing;
    cluster.open_all().await;
    cluster.stop_all().await;
}
