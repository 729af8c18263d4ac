//! Tests of membership changes at run time, and of restarted members.

use std::sync::Arc;

use super::cluster_test::get;
use super::memory::Memory;
use super::testing::{TIMEOUT, TestCluster, Transport, eventually, until};
use crate::config::InitialMember;
use crate::membership::Refusal;
use crate::testing::put;
use crate::{Embedded, Error, OpenError, Store};

fn memory() -> Transport {
    Transport::Memory(Memory::default())
}

fn named(cluster: &TestCluster) -> Vec<InitialMember> {
    cluster.members.iter().map(|member| member.named()).collect()
}

/// Adds a member to the cluster and starts it.
async fn join(cluster: &mut TestCluster, via: usize, learner: bool) -> usize {
    let number = cluster.add_place(named(cluster));
    let url = cluster.members[number].url.clone();
    let added = cluster.store(via).member_add(&[url], learner).await;
    let (member, _) = added.expect("the member is added");
    cluster.open(number).await.expect("the member opens");
    cluster.members[number].ready().await;
    assert_eq!(cluster.id(number), member.id);
    number
}

fn voters(store: &Embedded) -> usize {
    store.published.membership.load().voter_ids().count()
}

#[track_caller]
fn assert_refused<T>(outcome: Result<T, Error>, refusal: Refusal) {
    assert_eq!(outcome.map(drop), Err(Error::Membership(refusal)));
}

async fn failure(store: &Arc<Embedded>) -> String {
    let mut failed = store.failed();
    let failed = failed.wait_for(Option::is_some);
    let failed = tokio::time::timeout(TIMEOUT, failed).await.expect("the member fails");
    failed.expect("the member is there").as_ref().expect("it has failed").to_string()
}

#[tokio::test(start_paused = true)]
async fn one_member_grows_to_three_and_back() {
    let mut cluster = TestCluster::start(1, memory(), false).await;
    cluster.store(0).put(put("a", "1")).await.expect("the put is taken");
    for count in 2..=3 {
        let number = join(&mut cluster, 0, false).await;
        until("the new member votes", || voters(cluster.store(0)) == count).await;
        assert_eq!(get(cluster.store(number), "a").await.as_deref(), Some("1"));
        cluster.store(number).put(put("a", "1")).await.expect("the put is taken");
    }
    // The first removes itself, whether it leads or not; the second is removed by another.
    let (first, gone) = (cluster.id(0), cluster.store(0).clone());
    let left = cluster.store(0).member_remove(first).await.expect("the member is removed");
    assert_eq!(left.len(), 2);
    assert!(failure(&gone).await.contains("permanently removed"));
    assert_eq!(gone.put(put("a", "2")).await, Err(Error::Stopped));
    cluster.store(2).put(put("b", "1")).await.expect("the put is taken");
    cluster.stop(0).await;
    let second = cluster.id(1);
    let gone = cluster.store(1).clone();
    let left = cluster.store(2).member_remove(second).await.expect("the member is removed");
    assert_eq!(left.len(), 1);
    assert!(failure(&gone).await.contains("permanently removed"));
    cluster.stop(1).await;
    cluster.store(2).put(put("b", "2")).await.expect("the put is taken");
    let alone = &cluster.store(2).published.alone;
    until("one member is alone", || alone.load(std::sync::atomic::Ordering::SeqCst)).await;
    assert_eq!(get(cluster.store(2), "b").await.as_deref(), Some("2"));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_learner_serves_its_own_process_and_is_promoted() {
    let mut cluster = TestCluster::start(1, memory(), false).await;
    let learner = join(&mut cluster, 0, true).await;
    let id = cluster.id(learner);
    cluster.store(0).put(put("a", "1")).await.expect("the put is taken");
    let store = cluster.store(learner);
    store.linearize().await.expect("the leader tells its index");
    assert_eq!(store.current_revision(), 2);
    store.put(put("a", "2")).await.expect("the put is forwarded");
    assert_eq!(store.current_revision(), 3);
    store.lease_grant(7, 100).await.expect("a lease is granted");
    assert_eq!(store.lease_keep_alive(7).await.map(|lease| lease.ttl), Ok(100));
    assert!(cluster.store(learner).status().await.expect("status is told").is_learner);
    let second = ["http://nowhere:1".to_owned()];
    assert_refused(cluster.store(0).member_add(&second, true).await, Refusal::TooManyLearners);
    let members = cluster.store(0).member_promote(id).await.expect("the learner is promoted");
    assert!(members.iter().all(|member| !member.is_learner));
    assert_refused(cluster.store(0).member_promote(id).await, Refusal::NotLearner);
    until("the learner votes", || voters(cluster.store(learner)) == 2).await;
    cluster.store(learner).put(put("a", "3")).await.expect("the put is taken");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn adding_a_member_that_never_starts_takes_no_quorum() {
    let mut cluster = TestCluster::start(1, memory(), false).await;
    let url = ["http://never:2380".to_owned()];
    let (added, members) =
        cluster.store(0).member_add(&url, false).await.expect("the member is added");
    assert_eq!(members.len(), 2);
    assert!(members.iter().all(|member| !member.is_learner));
    cluster.store(0).put(put("a", "1")).await.expect("the put is taken");
    assert_refused(cluster.store(0).member_add(&url, false).await, Refusal::NotEnoughStarted);
    cluster.store(0).member_remove(added.id).await.expect("the member is removed");
    assert_refused(cluster.store(0).member_remove(added.id).await, Refusal::NotFound);
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn leadership_is_transferred_to_the_named_member() {
    let mut cluster = TestCluster::in_memory(3).await;
    for _ in 0..3 {
        let leader = cluster.leader().await;
        let to = (leader + 1) % 3;
        let id = cluster.id(to);
        cluster.store(leader).move_leader(id).await.expect("leadership moves");
        assert_eq!(cluster.leader().await, to);
        cluster.store(leader).put(put("a", "1")).await.expect("the put is taken");
    }
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    let id = cluster.id(follower);
    assert_refused(cluster.store(follower).move_leader(id).await, Refusal::NotLeader);
    assert_refused(cluster.store(leader).move_leader(1).await, Refusal::BadTransferee);
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn entries_kept_for_lagging_members_go_without_a_further_snapshot() {
    const KEPT: u64 = 20;
    let mut cluster = TestCluster::prepare(3, memory(), true).await;
    for member in &mut cluster.members {
        member.config.maintenance.snapshot_catchup_entries = KEPT;
    }
    cluster.open_all().await;
    let store = cluster.store(cluster.leader().await).clone();
    let write = async |count| {
        for _ in 0..count {
            store.put(put("key", "value")).await.expect("the put is taken");
        }
    };
    write(2 * KEPT).await;
    let snapshot = store.published.applied_index();
    store.raft.trigger().snapshot().await.expect("the core runs");
    assert_eq!(eventually("the purge", || store.log.purged_index()).await, snapshot - KEPT);

    write(KEPT - 1).await;
    tokio::time::sleep(TIMEOUT).await;
    assert_eq!(store.log.purged_index(), Some(snapshot - KEPT));
    write(1).await;
    until("the purge of the rest", || store.log.purged_index() == Some(snapshot)).await;
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_lagging_member_gets_a_snapshot_during_writes() {
    catch_up_by_snapshot(memory()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lagging_member_gets_a_snapshot_over_sockets() {
    catch_up_by_snapshot(Transport::Sockets).await;
}

async fn catch_up_by_snapshot(wires: Transport) {
    let mut cluster = TestCluster::start(3, wires, true).await;
    let laggard = cluster.follower().await;
    cluster.kill(laggard).await;
    let leader = cluster.leader().await;
    let writer = cluster.store(leader).clone();
    for number in 0..50 {
        let value = "x".repeat(1000);
        writer.put(put(&format!("k{number}"), &value)).await.expect("the put is taken");
    }
    // Purges the entries that the lagging member lacks.
    let applied = writer.published.applied_index();
    writer.raft.trigger().snapshot().await.expect("the core runs");
    eventually("the snapshot", || {
        let metrics = writer.raft.metrics();
        let taken = openraft::async_runtime::watch::WatchReceiver::borrow_watched(&metrics)
            .snapshot
            .as_ref()
            .map_or(0, |at| at.index);
        (taken >= applied).then_some(())
    })
    .await;
    writer.raft.trigger().purge_log(applied).await.expect("the core runs");
    let writing = tokio::spawn({
        let writer = writer.clone();
        async move {
            for number in 0..200 {
                let put = put(&format!("w{number}"), "y");
                writer.put(put).await.expect("the put is taken");
            }
        }
    });
    cluster.open(laggard).await.expect("the member opens");
    cluster.members[laggard].ready().await;
    writing.await.expect("all is written");
    assert_eq!(get(cluster.store(laggard), "w199").await.as_deref(), Some("y"));
    assert_eq!(get(cluster.store(laggard), "k49").await.map(|value| value.len()), Some(1000));
    let (here, there) = (writer.hash_kv(0).await, cluster.store(laggard).hash_kv(0).await);
    assert_eq!(here.map(|hash| hash.hash), there.map(|hash| hash.hash));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_members_restart_with_what_they_had() {
    let mut cluster = TestCluster::start(3, Transport::Sockets, true).await;
    for number in 0..3 {
        let key = format!("k{number}");
        cluster.store(number).put(put(&key, "1")).await.expect("the put is taken");
    }
    let ids: Vec<u64> = (0..3).map(|number| cluster.id(number)).collect();
    for number in 0..3 {
        cluster.kill(number).await;
    }
    cluster.open_all().await;
    for (number, id) in ids.into_iter().enumerate() {
        assert_eq!(cluster.id(number), id);
        for key in ["k0", "k1", "k2"] {
            assert_eq!(get(cluster.store(number), key).await.as_deref(), Some("1"));
        }
    }
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn force_new_cluster_continues_with_one_member() {
    let mut cluster = TestCluster::start(3, memory(), true).await;
    cluster.store(0).put(put("a", "1")).await.expect("the put is taken");
    assert_eq!(get(cluster.store(1), "a").await.as_deref(), Some("1"));
    let id = cluster.id(1);
    cluster.stop_all().await;
    cluster.members[1].config.cluster.force_new = true;
    cluster.open(1).await.expect("the member opens");
    let store = cluster.store(1).clone();
    assert_eq!(get(&store, "a").await.as_deref(), Some("1"));
    store.put(put("a", "2")).await.expect("the put is taken");
    let members = store.member_list(true).await.expect("members are listed");
    assert_eq!(members.iter().map(|member| member.id).collect::<Vec<_>>(), [id]);
    drop(store);
    // Also without the flag, and after a crash.
    cluster.kill(1).await;
    cluster.members[1].config.cluster.force_new = false;
    cluster.open(1).await.expect("the member opens");
    assert_eq!(get(cluster.store(1), "a").await.as_deref(), Some("2"));
    cluster.stop_all().await;
}

/// The paused clock also stands still, and the test with it, if the refused leader retries without a pause.
#[tokio::test(start_paused = true)]
async fn a_member_that_is_forced_to_go_on_alone_ends_no_majority() {
    let mut cluster = TestCluster::start(3, memory(), true).await;
    let stale = cluster.follower().await;
    let id = cluster.id(stale);
    // A linearizable read: it has the last membership.
    get(cluster.store(stale), "late").await;
    cluster.stop(stale).await;
    let leader = cluster.leader().await;
    let other = 3 - stale - leader;
    let store = Arc::clone(cluster.store(leader));
    store.put(put("late", "1")).await.expect("the put is taken");
    cluster.members[stale].config.cluster.force_new = true;
    cluster.open(stale).await.expect("the member opens");
    until("the leader is refused", || store.links.is_refused_by(id)).await;
    assert!(!store.is_removed());
    assert_eq!(get(cluster.store(other), "late").await.as_deref(), Some("1"));
    assert_refused(store.member_remove(cluster.id(other)).await, Refusal::Unhealthy);
    cluster.stop(stale).await;
    assert_eq!(store.member_remove(id).await.map(|left| left.len()), Ok(2));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_was_removed_while_away_learns_it() {
    let mut cluster = TestCluster::start(3, memory(), true).await;
    let away = cluster.follower().await;
    let id = cluster.id(away);
    cluster.stop(away).await;
    let leader = cluster.leader().await;
    cluster.store(leader).member_remove(id).await.expect("the member is removed");
    cluster.open(away).await.expect("the member opens");
    assert!(failure(cluster.store(away)).await.contains("permanently removed"));
    cluster.stop_all().await;
}

/// Of three members one has just died: without the other follower there would be no quorum.
#[tokio::test(start_paused = true)]
async fn a_member_that_the_quorum_needs_cannot_be_removed() {
    let mut cluster = TestCluster::start(3, memory(), false).await;
    let leader = cluster.leader().await;
    let followers: Vec<usize> = (0..3).filter(|number| *number != leader).collect();
    let (dead, needed) = (cluster.id(followers[0]), cluster.id(followers[1]));
    cluster.kill(followers[0]).await;
    let store = Arc::clone(cluster.store(followers[1]));
    let unhealthy = Err(Error::Membership(Refusal::Unhealthy));
    assert_eq!(store.member_remove(needed).await.map(drop), unhealthy);
    let url = ["http://another:2380".to_owned()];
    assert_eq!(store.member_add(&url, false).await.map(drop), unhealthy);
    store.put(put("a", "1")).await.expect("writes go on");
    let left = store.member_remove(dead).await.expect("the dead member is removed");
    assert_eq!(left.len(), 2);
    store.put(put("a", "2")).await.expect("writes go on");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn joining_without_having_been_added_is_refused() {
    let mut cluster = TestCluster::in_memory(1).await;
    let number = cluster.add_place(named(&cluster));
    let refused = cluster.open(number).await;
    let Err(OpenError::Cluster { reason }) = refused else { panic!("{refused:?}") };
    assert!(reason.ends_with("member count is unequal"), "{reason}");
    cluster.members.truncate(1);
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_lost_its_data_cannot_bootstrap_again() {
    let mut cluster = TestCluster::in_memory(3).await;
    let lost = cluster.follower().await;
    cluster.kill(lost).await;
    let refused = cluster.open(lost).await;
    let reason = refused.expect_err("it is refused").to_string();
    assert!(reason.ends_with("has already been bootstrapped"), "{reason}");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_gets_other_addresses() {
    let mut cluster = TestCluster::in_memory(3).await;
    let moved = cluster.follower().await;
    let id = cluster.id(moved);
    let url = "http://elsewhere:2380".to_owned();
    let Transport::Memory(memory) = cluster.wires.clone() else { unreachable!("in memory") };
    let taken = cluster.members[(moved + 1) % 3].url.clone();
    assert_refused(cluster.store(moved).member_update(id, &[taken]).await, Refusal::PeerUrlExists);
    assert_refused(
        cluster.store(moved).member_update(1, std::slice::from_ref(&url)).await,
        Refusal::NotFound,
    );
    memory.add(&url, cluster.store(moved));
    let members = cluster.store(moved).member_update(id, std::slice::from_ref(&url)).await;
    let members = members.expect("the member is updated");
    assert!(members.iter().any(|member| member.id == id && member.peer_urls == [url.clone()]));
    memory.remove(&cluster.members[moved].url);
    let leader = cluster.leader().await;
    cluster.store(leader).put(put("a", "1")).await.expect("the put is taken");
    assert_eq!(get(cluster.store(moved), "a").await.as_deref(), Some("1"));
    cluster.stop_all().await;
}
