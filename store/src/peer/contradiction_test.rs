//! Tests of members whose committed entries contradict a leader's.

use futures::StreamExt;
use openraft::EntryPayload;
use store_proto::peer as pb;

use super::cluster_test::get;
use super::testing::{TestCluster, until};
use super::wire;
use crate::raft::entries::Log;
use crate::raft::types::{Entry, LogId, Vote, log_id, term_of};
use crate::testing::put;
use crate::{Embedded, Failure, KeyRange, RangeRequest, Store, WatchRequest};

/// A cluster of three that have applied the same entries.
struct Settled {
    cluster: TestCluster,
    leader: usize,
    follower: usize,
    vote: Vote,
    last: LogId,
}

impl Settled {
    async fn start() -> Self {
        let cluster = TestCluster::in_memory(3).await;
        let leader = cluster.leader().await;
        let follower = cluster.follower().await;
        cluster.store(leader).put(put("order", "paid")).await.expect("the put is taken");
        let vote = cluster.store(leader).log.vote().expect("it has voted");
        let last = cluster.store(leader).log.last().expect("it has a log");
        let has_applied = |number| cluster.store(number).published.applied_index() >= last.index;
        until("equal members", || (0..3).all(has_applied)).await;
        Self { cluster, leader, follower, vote, last }
    }

    fn follower(&self) -> &Embedded {
        self.cluster.store(self.follower)
    }

    /// True if the follower answers `request`, which comes from the leader's address.
    async fn is_answered(&self, request: pb::AppendRequest) -> bool {
        let link = self.cluster.store(self.leader).links.to(self.cluster.id(self.follower), &[]);
        let responses =
            link.peer.append(link.caller, futures::stream::iter([request]).boxed()).await;
        responses.expect("the stream opens").next().await.is_some_and(|response| response.is_ok())
    }

    async fn assert_follower_has_ended(mut self) {
        assert_eq!(*self.follower().failed().borrow(), Some(Failure::Outsider));
        assert!(self.follower().linearize().await.is_err());
        assert_eq!(get(self.cluster.store(self.leader), "order").await.as_deref(), Some("paid"));
        self.cluster.stop_all().await;
    }
}

#[test]
fn an_entry_contradicts_if_no_log_has_it_with_the_committed_ones() {
    let mut log = Log::default();
    log.purge(log_id(2, 4));
    for id in [log_id(2, 5), log_id(4, 6), log_id(4, 7), log_id(5, 8)] {
        log.append(Entry { log_id: id, payload: EntryPayload::Blank }).expect("it follows");
    }
    log.committed = Some(log_id(2, 5));
    let contradicts = |id: LogId| log.contradicts(7, std::iter::once(id));
    for id in [log_id(1, 3), log_id(2, 4), log_id(2, 5), log_id(4, 7), log_id(4, 8), log_id(6, 8)] {
        assert!(!contradicts(id), "{id}");
    }
    for id in [log_id(3, 3), log_id(1, 4), log_id(3, 5), log_id(2, 6), log_id(6, 7), log_id(3, 9)] {
        assert!(contradicts(id), "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn each_part_of_an_append_ends_a_member_that_it_contradicts() {
    for part in ["previous", "commit", "notice", "entry", "checksum", "content"] {
        let settled = Settled::start().await;
        let last = wire::put_log_id(&settled.last);
        let other = pb::LogId { term: last.term + 1, ..last };
        let blank = |id: pb::LogId| pb::Entry {
            term: id.term,
            index: id.index,
            payload: Some(pb::entry::Payload::Blank(pb::Blank {})),
        };
        let heartbeat = pb::AppendRequest {
            vote: Some(wire::put_vote(&settled.vote)),
            previous: Some(last),
            ..Default::default()
        };
        assert!(settled.is_answered(heartbeat.clone()).await);
        let before = Some(pb::LogId { index: last.index - 1, ..last });
        let request = match part {
            "previous" => pb::AppendRequest { previous: Some(other), ..heartbeat },
            "commit" => pb::AppendRequest { commit: Some(other), ..heartbeat },
            "notice" => pb::AppendRequest { commit: Some(other), is_notice: true, ..heartbeat },
            "entry" => {
                pb::AppendRequest { previous: before, entries: vec![blank(other)], ..heartbeat }
            }
            "checksum" => pb::AppendRequest { previous_checksum: 1, ..heartbeat },
            _ => pb::AppendRequest { previous: before, entries: vec![blank(last)], ..heartbeat },
        };
        assert!(!settled.is_answered(request).await, "{part}");
        settled.assert_follower_has_ended().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_beyond_the_log_commits_no_later_entry() {
    let mut settled = Settled::start().await;
    let last = wire::put_log_id(&settled.last);
    let beyond = pb::LogId { index: last.index + 9, ..last };
    for previous in [None, Some(last), Some(beyond)] {
        let vote = Some(wire::put_vote(&settled.vote));
        let heartbeat =
            pb::AppendRequest { vote, previous, commit: Some(beyond), ..Default::default() };
        assert!(settled.is_answered(heartbeat).await);
        let known =
            settled.follower().raft.with_raft_state(|state| state.cluster_committed().copied());
        assert_eq!(known.await.expect("Raft runs"), Some(settled.last), "{previous:?}");
    }
    settled.cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_ends_a_member_that_it_contradicts() {
    let settled = Settled::start().await;
    let follower = settled.follower();
    follower.check_snapshot(settled.vote, Some(settled.last)).await.expect("it agrees");
    let shorter = log_id(term_of(&settled.last) + 1, settled.last.index - 1);
    assert!(follower.check_snapshot(settled.vote, Some(shorter)).await.is_err());
    settled.assert_follower_has_ended().await;
}

#[tokio::test(start_paused = true)]
async fn no_read_index_of_another_history_is_served() {
    let settled = Settled::start().await;
    let follower = settled.follower();
    let index = settled.last.index;
    follower.check_read_index(settled.vote, index, index).await.expect("it agrees");
    let next = Vote::new_committed(term_of(&settled.last) + 1, settled.vote.leader_id.voted_for);
    assert!(
        follower.check_read_index(next, index, index).await.is_err(),
        "it has no entry of that term"
    );
    assert!(follower.check_read_index(settled.vote, index - 1, index).await.is_err());
    settled.assert_follower_has_ended().await;
}

#[tokio::test(start_paused = true)]
async fn a_contradicted_member_serves_nothing_while_no_history_has_a_quorum() {
    let mut settled = Settled::start().await;
    let follower = settled.follower;
    for other in (0..3).filter(|other| *other != follower) {
        settled.cluster.kill(other).await;
    }
    let store = settled.follower();
    let range = KeyRange::single("order");
    let read = RangeRequest { range: range.clone(), serializable: true, ..RangeRequest::default() };
    store.range(read.clone()).await.expect("it needs no quorum");
    let other = log_id(term_of(&settled.last) + 1, settled.last.index);
    assert!(store.check_snapshot(settled.vote, Some(other)).await.is_err());
    assert_eq!(*store.failed().borrow(), None);
    assert!(store.range(read).await.is_err());
    assert!(store.watch(WatchRequest { range, ..WatchRequest::default() }).await.is_err());
    settled.cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_majority_is_refused_and_ends_nobody() {
    // A second leader of the same term, and one of a later term with a shorter log.
    for later in [0, 3] {
        let mut settled = Settled::start().await;
        let term = term_of(&settled.last) + later;
        let vote = Some(pb::Vote { term, voted_for: 7, committed: true });
        let commit = Some(pb::LogId { term, index: settled.last.index });
        let heartbeat = pb::AppendRequest { vote, commit, ..Default::default() };
        assert!(!settled.is_answered(heartbeat).await);
        let confirmation = pb::AppendRequest { vote, is_confirmation: true, ..Default::default() };
        assert!(!settled.is_answered(confirmation).await);
        assert_eq!(settled.follower().log.vote(), Some(settled.vote));
        settled.follower().regain_served_state().await.expect("its own history has a quorum");
        settled.cluster.stop_all().await;
    }
}
