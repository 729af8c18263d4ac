//! Tests of fast failover: leaders whose process has ended, and followers that wrongly think so.

use super::memory::Memory;
use super::testing::{TestCluster, Transport, eventually};
use crate::testing::put;
use crate::{Embedded, Store};

/// Turns off elections by timeout.
fn stop_the_clocks(cluster: &TestCluster) {
    for member in &cluster.members {
        let store = member.store.as_ref().expect("the member is up");
        store.raft.runtime_config().elect(false);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_process_has_ended_is_replaced_at_once() {
    let mut cluster = TestCluster::start(3, Transport::Sockets, false).await;
    let leader = cluster.leader().await;
    stop_the_clocks(&cluster);
    cluster.kill(leader).await;
    let follower = cluster.follower().await;
    cluster.store(follower).put(put("after", "1")).await.expect("the put is taken");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_single_mistaken_follower_causes_no_election() {
    let mut cluster = TestCluster::in_memory(3).await;
    let (leader, mistaken) = (cluster.leader().await, cluster.follower().await);
    let before = *cluster.store(leader).leadership().borrow();
    stop_the_clocks(&cluster);
    let id = cluster.id(leader);
    let store = cluster.store(mistaken);
    let vote = store.follows(id).expect("the follower follows");
    store.replace_leader(id, vote).await;
    for number in 0..3 {
        cluster.store(number).put(put("still", "1")).await.expect("the put is taken");
    }
    let after = |store: &Embedded| *store.leadership().borrow();
    assert_eq!(after(cluster.store(leader)), before);
    let followed = after(cluster.store(mistaken));
    assert_eq!((followed.leader, followed.term), (before.leader, before.term));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_leader_is_replaced_after_the_election_timeout() {
    let memory = Memory::default();
    let mut cluster = TestCluster::start(3, Transport::Memory(memory.clone()), false).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    let id = cluster.id(leader);
    memory.cut(&cluster.members[leader].url);
    let peer = cluster.store(follower).links.to(id, &[]).peer;
    assert!(!peer.refuses().await);
    eventually("another leader", || {
        cluster.store(follower).leader().filter(|leader| *leader != id)
    })
    .await;
    memory.heal(&cluster.members[leader].url);
    cluster.stop_all().await;
}
