//! Tests of fast failover: leaders that have ended or are silent, and followers that wrongly think so.

use std::time::Duration;

use super::memory::Memory;
use super::testing::{TIMEOUT, TestCluster, Transport, eventually};
use crate::testing::put;
use crate::{Embedded, Store};

/// Turns off the elections by Raft's own timer.
fn stop_the_clocks(cluster: &TestCluster) {
    for member in &cluster.members {
        let store = member.store.as_ref().expect("the member is up");
        store.raft.runtime_config().elect(false);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_process_has_ended_is_replaced_at_once() {
    let mut cluster = TestCluster::prepare(3, Transport::Sockets, false).await;
    for member in &mut cluster.members {
        member.config.cluster.election_timeout = 10 * TIMEOUT;
    }
    cluster.open_all().await;
    let leader = cluster.leader().await;
    cluster.kill(leader).await;
    let follower = cluster.follower().await;
    let putting = tokio::time::timeout(TIMEOUT, cluster.store(follower).put(put("after", "1")));
    putting.await.expect("the put is answered").expect("the put is taken");
    // A leader that stops in order waits an election timeout for a successor, and the last has none.
    for number in 0..3 {
        cluster.kill(number).await;
    }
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

/// The clock is simulated, and Raft's own timer is off.
#[tokio::test(start_paused = true)]
async fn a_silent_leader_is_replaced_after_the_shortest_timeout_and_not_before() {
    for (silence, is_replaced) in [(1100, false), (1200, true)] {
        let mut cluster = TestCluster::with_default_timing(3).await;
        let Transport::Memory(memory) = cluster.wires.clone() else { unreachable!("in memory") };
        stop_the_clocks(&cluster);
        let (leader, follower) = (cluster.leader().await, cluster.follower().await);
        let term = || cluster.store(follower).leadership().borrow().term;
        let before = term();
        cluster.store(leader).put(put("heard", "1")).await.expect("the put is taken");
        memory.cut(&cluster.members[leader].url);
        tokio::time::sleep(Duration::from_millis(silence)).await;
        assert_eq!(term() > before, is_replaced, "after {silence} ms");
        memory.heal(&cluster.members[leader].url);
        cluster.stop_all().await;
    }
}
