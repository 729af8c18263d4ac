//! Tests of the messages that reads, writes and renewals take. The clock is paused, so no heartbeat
//! comes between the requests of a test.

use futures::StreamExt;
use futures::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;
use store_proto::peer as pb;
use store_proto::peer::append_response::Outcome;

use super::cluster_test::get;
use super::memory::{Counts, Memory};
use super::testing::{TestCluster, Transport, until};
use crate::testing::put;
use crate::{Embedded, Store};

const REQUESTS: usize = 20;
const TTL: i64 = 600;

/// A cluster whose members have all applied the key `a`, with its leader and a follower.
async fn start(members: usize, memory: &Memory) -> (TestCluster, usize, usize) {
    let cluster = TestCluster::start(members, Transport::Memory(memory.clone()), false).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    cluster.store(leader).put(put("a", "1")).await.expect("the put is taken");
    let index = cluster.store(leader).published.applied_index();
    let settled = |number| {
        let store = cluster.store(number);
        store.published.applied_index() >= index && store.leader().is_some()
    };
    until("all members have the put", || (0..members).all(settled)).await;
    (cluster, leader, follower)
}

async fn read_often(store: &Embedded) {
    for _ in 0..REQUESTS {
        assert_eq!(get(store, "a").await.as_deref(), Some("1"));
    }
}

fn term(store: &Embedded) -> u64 {
    store.raft.metrics().borrow_watched().current_term
}

#[tokio::test(start_paused = true)]
async fn a_read_asks_only_a_quorum() {
    for (members, needed) in [(3, 1), (5, 2)] {
        let memory = Memory::default();
        let (mut cluster, leader, follower) = start(members, &memory).await;
        // The first round asks all.
        read_often(cluster.store(leader)).await;
        memory.take_counts();
        read_often(cluster.store(leader)).await;
        let counts = memory.take_counts();
        assert_eq!((counts.confirmations, counts.appends), (needed * REQUESTS, 0));

        read_often(cluster.store(follower)).await;
        let Counts { questions, confirmations, .. } = memory.take_counts();
        let beyond_the_two = if members == 3 { 0 } else { needed * REQUESTS };
        assert_eq!((questions, confirmations), (REQUESTS, beyond_the_two));
        cluster.stop_all().await;
    }
}

#[tokio::test(start_paused = true)]
async fn reads_go_on_without_any_one_voter() {
    let memory = Memory::default();
    let (mut cluster, leader, _) = start(3, &memory).await;
    for lost in [1, 2, 1] {
        let url = &cluster.members[(leader + lost) % 3].url;
        memory.cut(url);
        read_often(cluster.store(leader)).await;
        memory.heal(url);
    }
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_commit_reaches_followers_without_an_answer() {
    let memory = Memory::default();
    let (mut cluster, leader, _) = start(3, &memory).await;
    let write = async || {
        cluster.store(leader).put(put("b", "2")).await.expect("the put is taken");
        let index = cluster.store(leader).published.applied_index();
        for number in 0..3 {
            cluster.store(number).published.applied(index).await;
        }
    };
    // After this, no heartbeat is under way.
    write().await;
    memory.take_counts();
    for _ in 0..REQUESTS {
        write().await;
    }
    let Counts { appends, notices, responses, .. } = memory.take_counts();
    assert_eq!((appends, notices, responses), (2 * REQUESTS, 2 * REQUESTS, 2 * REQUESTS));
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn renewals_share_their_messages() {
    for (memory, questions) in [(Memory::default(), 1), (Memory::of_first_release(), 1 + REQUESTS)]
    {
        let (mut cluster, _, follower) = start(3, &memory).await;
        let store = cluster.store(follower);
        let ids = 1..=REQUESTS as i64;
        for id in ids.clone().step_by(2) {
            store.lease_grant(id, TTL + id).await.expect("the lease is granted");
        }
        memory.take_counts();
        for renewed in join_all(ids.map(|id| store.lease_keep_alive(id))).await {
            let renewed = renewed.expect("the renewal is answered");
            assert_eq!(renewed.ttl, if renewed.id % 2 == 1 { TTL + renewed.id } else { 0 });
        }
        assert_eq!(memory.take_counts().questions, questions);
        cluster.stop_all().await;
    }
}

#[tokio::test(start_paused = true)]
async fn members_of_the_first_release_take_part_in_reads_and_writes() {
    let memory = Memory::of_first_release();
    let (mut cluster, _, _) = start(3, &memory).await;
    for number in 0..3 {
        let value = number.to_string();
        cluster.store(number).put(put("b", &value)).await.expect("the put is taken");
        for reader in 0..3 {
            assert_eq!(get(cluster.store(reader), "b").await.as_ref(), Some(&value));
        }
    }
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_quorum_answers_no_read_and_renews_nothing() {
    let memory = Memory::default();
    let (mut cluster, leader, follower) = start(3, &memory).await;
    let store = cluster.store(leader);
    store.lease_grant(1, TTL).await.expect("the lease is granted");
    read_often(store).await;
    memory.cut(&cluster.members[leader].url);
    assert!(store.is_leader(), "it has not noticed yet");
    let (read, later_term, unknown_term, stranger, batch, renewal) = tokio::join!(
        store.linearize(),
        store.read_index_for(cluster.id(follower), term(store) + 1),
        store.read_index_for(cluster.id(follower), 0),
        store.read_index_for(0, term(store)),
        store.renew_batch_as_leader(&[1]),
        store.lease_keep_alive(1),
    );
    assert!(read.is_err() && batch.is_err() && renewal.is_err());
    assert!(later_term.is_err() && unknown_term.is_err() && stranger.is_err());
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_member_confirms_no_leader_of_an_earlier_term() {
    let (mut cluster, leader, follower) = start(3, &Memory::default()).await;
    let present = term(cluster.store(leader));
    let requests = [present, present - 1, present].map(|term| pb::AppendRequest {
        vote: Some(pb::Vote { term, voted_for: cluster.id(leader), committed: true }),
        is_confirmation: true,
        ..Default::default()
    });
    let link = cluster.store(leader).links.to(cluster.id(follower), &[]);
    let responses = link.peer.append(link.caller, futures::stream::iter(requests).boxed()).await;
    let mut responses = responses.expect("the stream opens");
    let mut next = async || responses.next().await.and_then(|response| response.ok()?.outcome);
    assert!(matches!(next().await, Some(Outcome::Matched(_))));
    assert!(matches!(next().await, Some(Outcome::HigherVote(vote)) if vote.term == present));
    assert_eq!(next().await, None, "a refusal ends the stream");
    cluster.stop_all().await;
}
