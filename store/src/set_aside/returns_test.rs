//! Tests of directories that return to a cluster which has gone on.

use std::path::{Path, PathBuf};

use super::{NOTE, Place, UNFINISHED, begin, list, move_store};
use crate::data_dir::HISTORY_FILES;
use crate::membership::lost_disk_test::{
    dir, failure, idle, on_disk, restore_member, until_acquainted, wipe,
};
use crate::peer::CallerIdentity;
use crate::peer::cluster_test::get;
use crate::peer::memory::Memory;
use crate::peer::testing::{TIMEOUT, TestCluster, Transport, until};
use crate::snapshot::SnapshotFormat;
use crate::snapshot::snapshot_test::{put, save_as};
use crate::{Config, Embedded, Failure, InitialState, Store};

async fn alone() -> TestCluster {
    TestCluster::start(1, Transport::Memory(Memory::default()), true).await
}

/// Adds and starts a member, whose flags name all the others.
async fn grow(cluster: &mut TestCluster) {
    grow_beside(cluster, &Vec::from_iter(0..cluster.members.len())).await;
}

/// Adds and starts a member whose flags name `peers`. Returns its number, once they know its directory.
async fn grow_beside(cluster: &mut TestCluster, peers: &[usize]) -> usize {
    let named = peers.iter().map(|peer| cluster.members[*peer].named()).collect();
    let number = cluster.add_place(named);
    let urls = [cluster.members[number].url.clone()];
    cluster.store(peers[0]).member_add(&urls, false).await.expect("it is added");
    cluster.open(number).await.expect("it opens");
    cluster.members[number].ready().await;
    idle(cluster).await;
    number
}

/// Stops a member, and exchanges its directory for `other`, which need not exist.
async fn exchange(cluster: &mut TestCluster, number: usize, other: &Path) {
    cluster.stop(number).await;
    let own = dir(cluster, number);
    let between = own.with_extension("between");
    std::fs::rename(&own, &between).expect("it is moved");
    base::file::optional(std::fs::rename(other, &own)).expect("it is moved");
    std::fs::rename(&between, other).expect("it is moved");
}

async fn copy_of(cluster: &mut TestCluster, number: usize) -> PathBuf {
    cluster.stop(number).await;
    let copy = dir(cluster, number).with_extension("copy");
    let mut command = std::process::Command::new("cp");
    assert!(command.arg("-a").arg(dir(cluster, number)).arg(&copy).status().expect("cp").success());
    cluster.open_all().await;
    copy
}

/// Does what the process of a member does when that ends. True if it serves again.
async fn rejoin(cluster: &mut TestCluster, number: usize) -> bool {
    failure(cluster, number).await;
    let ended = cluster.store(number).clone();
    cluster.stop(number).await;
    let rejoining = tokio::time::timeout(TIMEOUT, ended.rejoin());
    let rejoins = rejoining.await.expect("there is a quorum").expect("the files can be moved");
    if rejoins {
        cluster.open_all().await;
        assert_ne!(cluster.id(number), ended.member_id());
    }
    rejoins
}

/// Reads a store that was set aside, as its operator would.
async fn kept_value(store: &Path, key: &str) -> Option<String> {
    let mut config = Config { data_dir: Some(store.to_owned()), ..Config::default() };
    config.cluster.force_new = true;
    let store = Embedded::open(config).await.expect("it is whole");
    let value = get(&store, key).await;
    store.shutdown().await;
    value
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_was_away_for_one_start_serves_again_each_time() {
    let mut cluster = on_disk().await;
    let disk = dir(&cluster, 2).with_extension("disk");
    cluster.members[2].config.cluster.state = InitialState::Existing;
    for round in ["1", "2"] {
        put(cluster.store(2), "round", round).await;
        exchange(&mut cluster, 2, &disk).await;
        cluster.open(2).await.expect("it opens");
        if round == "2" {
            assert!(rejoin(&mut cluster, 2).await);
        }
        cluster.open_all().await;
        put(cluster.store(0), "later", round).await;
        exchange(&mut cluster, 2, &disk).await;
        cluster.open(2).await.expect("it opens");
        assert!(rejoin(&mut cluster, 2).await);
        assert_eq!(get(cluster.store(2), "later").await.as_deref(), Some(round));
        let voters = cluster.store(2).logged_members();
        assert!(voters.len() == 3 && voters.iter().all(|member| !member.is_learner));
    }
    cluster.stop_all().await;
    let kept = list(&dir(&cluster, 2));
    assert_eq!(kept.len(), 2);
    for (store, round) in kept.iter().zip(["1", "2"]) {
        assert_eq!(kept_value(store, "round").await.as_deref(), Some(round));
    }
}

#[tokio::test(start_paused = true)]
async fn a_removed_member_stays_out_until_it_is_added() {
    let mut cluster = on_disk().await;
    cluster.store(0).member_remove(cluster.id(2)).await.expect("it is removed");
    assert!(!rejoin(&mut cluster, 2).await);
    cluster.open(2).await.expect("it opens");
    assert!(!rejoin(&mut cluster, 2).await);
    assert!(list(&dir(&cluster, 2)).is_empty());

    let urls = [cluster.members[2].url.clone()];
    let (added, _) = cluster.store(0).member_add(&urls, false).await.expect("it is added");
    cluster.open(2).await.expect("it opens");
    assert!(rejoin(&mut cluster, 2).await);
    assert_eq!(cluster.id(2), added.id);
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_lone_founder_gives_way_to_its_cluster_whatever_its_id_and_its_log() {
    let mut cluster = alone().await;
    put(cluster.store(0), "early", "1").await;
    cluster.store(0).defragment().await.expect("the log is purged");
    let copy = copy_of(&mut cluster, 0).await;
    grow(&mut cluster).await;
    grow(&mut cluster).await;
    put(cluster.store(0), "order", "paid").await;
    // First it is wiped, and so has another id in the cluster by the time that the copy returns.
    for returning in [copy.with_extension("empty"), copy] {
        exchange(&mut cluster, 0, &returning).await;
        cluster.open(0).await.expect("it has nobody to ask");
        assert_eq!(failure(&cluster, 0).await, Failure::Outsider);
        assert!(cluster.store(0).put(crate::testing::put("stray", "1")).await.is_err());
        assert!(rejoin(&mut cluster, 0).await);
        assert_eq!(get(cluster.store(0), "order").await.as_deref(), Some("paid"));
    }
    cluster.stop_all().await;
    assert_eq!(kept_value(&list(&dir(&cluster, 0))[0], "early").await.as_deref(), Some("1"));
}

/// The founder runs on its copy from before members 1 and 2, which are stopped and have the key `order`.
async fn founder_on_an_early_copy() -> TestCluster {
    let mut cluster = alone().await;
    let copy = copy_of(&mut cluster, 0).await;
    grow(&mut cluster).await;
    grow(&mut cluster).await;
    until_acquainted(&cluster).await;
    put(cluster.store(0), "order", "paid").await;
    idle(&cluster).await;
    cluster.stop_all().await;
    exchange(&mut cluster, 0, &copy).await;
    cluster.open(0).await.expect("it has nobody to ask");
    // More entries than the others have, so that its later memberships have the higher indexes.
    for _ in 0..100 {
        put(cluster.store(0), "stray", "1").await;
    }
    cluster
}

#[tokio::test(start_paused = true)]
async fn a_founders_early_copy_gives_way_though_a_member_was_added_to_it() {
    for has_started in [true, false] {
        let mut cluster = founder_on_an_early_copy().await;
        if has_started {
            grow_beside(&mut cluster, &[0]).await;
        } else {
            let urls = ["http://elsewhere:2380".to_owned()];
            cluster.store(0).member_add(&urls, false).await.expect("it is added");
        }
        for number in [1, 2] {
            cluster.open(number).await.expect("it opens");
        }
        assert!(rejoin(&mut cluster, 0).await);
        assert_eq!(get(cluster.store(0), "order").await.as_deref(), Some("paid"));
        if has_started {
            assert!(cluster.store(3).put(crate::testing::put("stray", "2")).await.is_err());
        }
        cluster.stop_all().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_founders_copy_from_the_time_of_a_join_gives_way() {
    let mut cluster = alone().await;
    let second = cluster.add_place(vec![cluster.members[0].named()]);
    let urls = [cluster.members[second].url.clone()];
    let (learner, _) = cluster.store(0).member_add(&urls, true).await.expect("it is added");
    // The learner starts once the founder has applied its log again.
    let place = cluster.members.remove(second);
    let copy = copy_of(&mut cluster, 0).await;
    cluster.members.push(place);
    cluster.open_all().await;
    idle(&cluster).await;
    cluster.store(0).member_promote(learner.id).await.expect("it is in sync");
    grow(&mut cluster).await;
    exchange(&mut cluster, 0, &copy).await;
    cluster.open(0).await.expect("it opens");
    assert!(rejoin(&mut cluster, 0).await);
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_pair_ignores_the_younger_leader_of_its_founders_copy() {
    let mut cluster = alone().await;
    let copy = copy_of(&mut cluster, 0).await;
    grow_beside(&mut cluster, &[0]).await;
    cluster.stop(1).await;
    exchange(&mut cluster, 0, &copy).await;
    cluster.open(0).await.expect("it has nobody to ask");
    grow_beside(&mut cluster, &[0]).await;
    grow_beside(&mut cluster, &[0, 2]).await;
    exchange(&mut cluster, 0, &copy).await;
    for number in [0, 1] {
        cluster.open(number).await.expect("it opens");
    }
    idle(&cluster).await;
    put(cluster.store(0), "own", "1").await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_founders_early_copy_that_was_forced_keeps_its_writes() {
    let mut cluster = founder_on_an_early_copy().await;
    cluster.stop(0).await;
    cluster.members[0].config.cluster.force_new = true;
    cluster.open_all().await;
    idle(&cluster).await;
    put(cluster.store(0), "own", "1").await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_forced_member_without_a_quorum_ignores_former_peers_that_have_added_it_again() {
    let mut cluster = on_disk().await;
    until_acquainted(&cluster).await;
    let forced = cluster.id(0);
    cluster.stop(0).await;
    let leader = cluster.store(cluster.leader().await).clone();
    for _ in 0..100 {
        put(&leader, "later", "1").await;
    }
    leader.member_remove(forced).await.expect("it is removed");
    cluster.members[0].config.cluster.force_new = true;
    cluster.open(0).await.expect("it opens");
    let peer = grow_beside(&mut cluster, &[0]).await;
    cluster.stop(peer).await;
    leader.member_add(&[cluster.members[0].url.clone()], false).await.expect("it is added");
    drop(leader);
    cluster.stop(0).await;
    cluster.members[0].config.cluster.force_new = false;
    cluster.open(0).await.expect("it opens");
    idle(&cluster).await;
    assert!(!cluster.store(0).is_displaced());
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_quorum_stops_a_lone_member_and_moves_nothing() {
    let mut cluster = alone().await;
    let copy = copy_of(&mut cluster, 0).await;
    grow(&mut cluster).await;
    cluster.store(0).move_leader(cluster.id(1)).await.expect("it hands over");
    exchange(&mut cluster, 0, &copy).await;
    cluster.open(0).await.expect("it has nobody to ask");
    assert_eq!(failure(&cluster, 0).await, Failure::Outsider);
    let ended = cluster.store(0).clone();
    cluster.stop(0).await;
    tokio::time::timeout(TIMEOUT, ended.rejoin()).await.expect_err("it waits");
    assert!(list(&dir(&cluster, 0)).is_empty());
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_forced_member_keeps_its_writes_whatever_its_former_peers_do() {
    let mut cluster = on_disk().await;
    let id = cluster.id(0);
    let own = cluster.members[0].url.clone();
    cluster.stop(0).await;
    let leader = cluster.store(cluster.leader().await).clone();
    // The others get the later membership, and so do not pass for removed ones.
    for url in ["http://elsewhere:2380", &own].repeat(3) {
        leader.member_update(id, &[url.to_owned()]).await.expect("it is updated");
    }
    for force_new in [true, false] {
        cluster.members[0].config.cluster.force_new = force_new;
        cluster.open(0).await.expect("it opens");
        idle(&cluster).await;
        put(cluster.store(0), "own", "1").await;
        cluster.stop(0).await;
    }
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_restored_alone_ignores_the_heirs_of_the_same_snapshot() {
    let mut cluster = alone().await;
    let file = dir(&cluster, 0).with_extension("db");
    save_as(cluster.store(0), &file, SnapshotFormat::Coracle).await;
    for peers in [2, 0] {
        cluster.stop(0).await;
        restore_member(&cluster, 0, &file);
        cluster.open(0).await.expect("it opens");
        for _ in 0..peers {
            grow(&mut cluster).await;
        }
    }
    idle(&cluster).await;
    put(cluster.store(0), "own", "1").await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_pair_ignores_the_heirs_of_the_same_snapshot_also_when_it_has_shrunk() {
    let mut cluster = TestCluster::start(2, Transport::Memory(Memory::default()), true).await;
    let file = dir(&cluster, 0).with_extension("db");
    save_as(cluster.store(0), &file, SnapshotFormat::Coracle).await;
    let restore_pair = async |cluster: &mut TestCluster| {
        for number in [0, 1] {
            cluster.stop(number).await;
            restore_member(cluster, number, &file);
        }
        for number in [0, 1] {
            cluster.open(number).await.expect("it opens");
        }
        idle(cluster).await;
    };
    restore_pair(&mut cluster).await;
    // The heirs get the higher indexes, keep a quorum without the pair, and list only member 0 of it.
    for _ in 0..100 {
        put(cluster.store(0), "heirs", "1").await;
    }
    grow(&mut cluster).await;
    grow(&mut cluster).await;
    cluster.store(0).member_remove(cluster.id(1)).await.expect("it is removed");
    idle(&cluster).await;

    restore_pair(&mut cluster).await;
    put(cluster.store(0), "own", "1").await;
    cluster.store(0).member_remove(cluster.id(1)).await.expect("it is removed");
    idle(&cluster).await;
    put(cluster.store(0), "own", "2").await;
    assert_eq!(get(cluster.store(0), "heirs").await, None);
    put(cluster.store(2), "heirs", "2").await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_member_can_be_forced_at_its_first_start() {
    for size in [1, 3] {
        let mut cluster =
            TestCluster::start(size, Transport::Memory(Memory::default()), true).await;
        let file = dir(&cluster, 0).with_extension("db");
        put(cluster.store(0), "config", "good").await;
        save_as(cluster.store(0), &file, SnapshotFormat::Coracle).await;
        cluster.stop_all().await;
        restore_member(&cluster, 0, &file);
        for force_new in [true, false] {
            cluster.members[0].config.cluster.force_new = force_new;
            cluster.open(0).await.expect("it opens");
            assert_eq!(get(cluster.store(0), "config").await.as_deref(), Some("good"));
            cluster.stop(0).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_member_that_was_forced_ignores_the_others_when_they_start_after_all() {
    let mut cluster = on_disk().await;
    let file = dir(&cluster, 0).with_extension("db");
    save_as(cluster.store(0), &file, SnapshotFormat::Coracle).await;
    cluster.stop_all().await;
    for number in [2, 1, 0] {
        restore_member(&cluster, number, &file);
    }
    cluster.members[0].config.cluster.force_new = true;
    cluster.open(0).await.expect("it opens");
    put(cluster.store(0), "own", "1").await;
    for number in [1, 2] {
        cluster.open(number).await.expect("it opens");
    }
    idle(&cluster).await;
    put(cluster.store(0), "own", "2").await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_former_peer_of_a_forced_member_joins_with_its_old_directory_once_it_is_added() {
    for missed in ["nothing", "updates", "its removal"] {
        let mut cluster = on_disk().await;
        until_acquainted(&cluster).await;
        let forced = cluster.id(0);
        let own = cluster.members[0].url.clone();
        cluster.stop(0).await;
        let leader = cluster.store(cluster.leader().await).clone();
        if missed != "nothing" {
            for url in ["http://elsewhere:2380", &own].repeat(6) {
                leader.member_update(forced, &[url.to_owned()]).await.expect("it is updated");
            }
        }
        if missed == "its removal" {
            leader.member_remove(forced).await.expect("it is removed");
        }
        drop(leader);
        idle(&cluster).await;
        cluster.stop_all().await;
        cluster.members[0].config.cluster.force_new = true;
        cluster.open(0).await.expect("it opens");
        put(cluster.store(0), "own", "1").await;
        cluster.open(1).await.expect("it opens");
        idle(&cluster).await;
        assert!(!cluster.store(1).is_displaced(), "{missed}");

        let urls = [cluster.members[1].url.clone()];
        let (added, _) = cluster.store(0).member_add(&urls, false).await.expect("it is added");
        assert_eq!(failure(&cluster, 1).await, Failure::Outsider, "{missed}");
        let ended = cluster.store(1).clone();
        cluster.stop(1).await;
        assert!(ended.rejoin().await.expect("the files can be moved"), "{missed}");
        cluster.open(1).await.expect("it opens");
        cluster.members[1].ready().await;
        assert_eq!(cluster.id(1), added.id);
        assert_eq!(get(cluster.store(1), "own").await.as_deref(), Some("1"));
        cluster.stop_all().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_missed_its_removal_and_the_replacement_of_a_peer_ends() {
    let mut cluster = on_disk().await;
    until_acquainted(&cluster).await;
    let removed = cluster.id(2);
    cluster.stop(2).await;
    cluster.leader().await;
    cluster.store(0).member_remove(removed).await.expect("it is removed");
    // A third voter, so that the others keep a quorum while member 1 is replaced.
    let fourth = grow_beside(&mut cluster, &[0, 1]).await;
    cluster.stop(1).await;
    wipe(&cluster, 1);
    cluster.members[1].config.cluster.initial =
        cluster.members[fourth].config.cluster.initial.clone();
    cluster.members[1].config.cluster.state = InitialState::Existing;
    cluster.open(1).await.expect("it opens");
    cluster.members[1].ready().await;

    cluster.open(2).await.expect("it opens");
    assert_eq!(failure(&cluster, 2).await, Failure::Removed);
    assert!(!rejoin(&mut cluster, 2).await);
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_missed_its_removal_and_that_of_a_peer_ends() {
    let mut cluster = on_disk().await;
    until_acquainted(&cluster).await;
    let removed = [cluster.id(2), cluster.id(1)];
    cluster.stop(2).await;
    cluster.leader().await;
    for id in removed {
        cluster.store(0).member_remove(id).await.expect("it is removed");
        idle(&cluster).await;
    }
    cluster.stop(1).await;
    grow_beside(&mut cluster, &[0]).await;
    cluster.open(2).await.expect("it opens");
    assert_eq!(failure(&cluster, 2).await, Failure::Removed);
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn an_old_member_stays_out_of_a_restored_cluster_and_a_late_restore_joins_it() {
    let mut cluster = on_disk().await;
    let file = dir(&cluster, 0).with_extension("db");
    put(cluster.store(0), "config", "good").await;
    save_as(cluster.store(0), &file, SnapshotFormat::Coracle).await;
    until_acquainted(&cluster).await;
    put(cluster.store(0), "config", "broken").await;
    for number in [0, 1] {
        cluster.stop(number).await;
        restore_member(&cluster, number, &file);
        cluster.open(number).await.expect("it opens");
    }
    assert!(!rejoin(&mut cluster, 2).await);
    assert!(list(&dir(&cluster, 2)).is_empty());

    // The second empty start replaces the member that the snapshot names.
    cluster.members[2].config.cluster.state = InitialState::Existing;
    for _ in 0..2 {
        wipe(&cluster, 2);
        cluster.open_all().await;
        cluster.stop(2).await;
    }
    restore_member(&cluster, 2, &file);
    cluster.open(2).await.expect("it opens");
    assert!(rejoin(&mut cluster, 2).await);
    assert_eq!(get(cluster.store(2), "config").await.as_deref(), Some("good"));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_start_finishes_a_move_that_was_cut_off_also_with_the_log_on_another_disk() {
    let logs = tempfile::tempdir().expect("a directory");
    let mut cluster = TestCluster::prepare(3, Transport::Memory(Memory::default()), true).await;
    cluster.members[2].config.wal_dir = Some(logs.path().to_owned());
    cluster.open_all().await;
    let own = dir(&cluster, 2);
    for moved in 0..=HISTORY_FILES.len() {
        put(cluster.store(2), "round", &moved.to_string()).await;
        cluster.stop(2).await;
        let urls = |number: usize| vec![cluster.members[number].url.clone()];
        begin(&own, &Place { own: urls(2), peers: vec![urls(0), urls(1)] }).expect("it begins");
        for name in &HISTORY_FILES[..moved] {
            let renamed = std::fs::rename(own.join(name), own.join(UNFINISHED).join(name));
            base::file::optional(renamed).expect("it is moved");
        }
        cluster.open_all().await;
        assert!(own.join("wal").is_symlink() && !own.join(NOTE).exists());
        assert_eq!(kept_value(&list(&own)[moved], "round").await, Some(moved.to_string()));
    }
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_is_listed_as_a_learner_until_it_votes_and_is_not_ready_before() {
    let mut cluster = on_disk().await;
    let lost = cluster.follower().await;
    cluster.kill(lost).await;
    wipe(&cluster, lost);
    let leader = cluster.store(cluster.leader().await).clone();
    // Holds the promotion back.
    leader.promoting.store(true, std::sync::atomic::Ordering::SeqCst);
    cluster.members[lost].config.cluster.state = InitialState::Existing;
    cluster.open(lost).await.expect("it opens");
    let has_learner = || leader.known_members().iter().any(|member| member.is_learner);
    until("a learner", has_learner).await;
    idle(&cluster).await;
    assert!(!*cluster.store(lost).ready().borrow());
    leader.promoting.store(false, std::sync::atomic::Ordering::SeqCst);
    cluster.open_all().await;
    assert!(!has_learner());
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_directory_from_before_a_restore_is_refused_also_if_it_came_from_the_same_snapshot() {
    let files = crate::scratch::in_memory();
    let file = files.path().join("backup");
    let mut cluster = on_disk().await;
    put(cluster.store(0), "config", "good").await;
    save_as(cluster.store(0), &file, SnapshotFormat::Coracle).await;
    for round in 0..2 {
        until_acquainted(&cluster).await;
        put(cluster.store(0), "config", "broken").await;
        cluster.stop_all().await;
        // The old member runs first, and sees the others restored one by one.
        cluster.open(2).await.expect("it opens");
        for number in [0, 1] {
            restore_member(&cluster, number, &file);
            cluster.open(number).await.expect("it opens");
            idle(&cluster).await;
        }
        assert_eq!(failure(&cluster, 2).await, Failure::Outsider, "round {round}");
        cluster.stop(2).await;
        restore_member(&cluster, 2, &file);
        cluster.open_all().await;
        for number in 0..3 {
            assert_eq!(
                get(cluster.store(number), "config").await,
                Some("good".into()),
                "round {round}"
            );
        }
    }

    // One member is restored again beside its running cluster, and has so forgotten its log.
    until_acquainted(&cluster).await;
    cluster.stop(1).await;
    restore_member(&cluster, 1, &file);
    cluster.open(1).await.expect("it opens");
    idle(&cluster).await;
    assert!(cluster.store(1).is_blank() && !*cluster.store(1).ready().borrow());
    cluster.stop_all().await;
}

#[test]
fn a_store_with_a_linked_part_is_refused_before_anything_moves() {
    let store = crate::scratch::in_memory();
    std::fs::write(store.path().join("member.json"), "").expect("it is written");
    std::os::unix::fs::symlink("../elsewhere", store.path().join("snap")).expect("it is made");
    let refusal = move_store(store.path()).expect_err("it would be torn").to_string();
    assert!(refusal.contains("snap is a link"), "{refusal}");
    assert!(store.path().join("member.json").exists() && !store.path().join(NOTE).exists());
}

#[tokio::test(start_paused = true)]
async fn a_lone_member_ignores_a_leader_of_its_own_past() {
    let mut cluster = alone().await;
    let store = cluster.store(0).clone();
    for port in 1..3 {
        let urls = [format!("http://elsewhere:{port}")];
        store.member_update(store.member_id(), &urls).await.expect("it is updated");
    }
    let own = store.links.to(1, &[]).caller;
    for (membership, ends) in [(1, false), (1000, true)] {
        store.note_refused_leader(&CallerIdentity { from: 1, membership, ..own.clone() });
        assert_eq!(store.is_displaced(), ends);
    }
    cluster.stop_all().await;
}
