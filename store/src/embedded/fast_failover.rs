//! Fast failover: the replacement of a leader without Raft's random wait.
//!
//! When a process ends, its kernel closes its connections and refuses new ones. Followers notice
//! the first and probe for the second:
//!
//! ```text
//!  appends end ─► does its port refuse? ─no─► nothing: it runs, or its state is unknown
//!                        │yes
//!                        └─► this member gives up its lease ─► waits its turn ─► asks for pre-votes
//! ```
//!
//! This is no proof, and need not be one. The follower only gives up its leader lease early, which
//! keeps members from voting while their leader is healthy; no read relies on it. A pre-vote
//! changes no state, and is granted only by members whose own lease has ended: a single mistaken
//! member disturbs nobody, and a majority that cannot reach its leader is right to elect another.
//!
//! An unreachable or paused leader refuses no connections. Its followers ask after the shortest
//! election timeout ([`tuning`](crate::raft::tuning)). Raft's own timer is mostly near the longest:
//! a member keeps its random time until it stands, so the short ones are used up.
//!
//! Members take turns in the order of their ids, so that they do not split the vote.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::TransferLeaderRequest;

use super::Embedded;
use crate::maintenance;
use crate::raft::tuning::shortest_election_timeout;
use crate::raft::types::Vote;
use crate::tracked::{spawn_tracked, spawn_until};

/// Attempts to connect, and the pause between them: an ending process may close its connections
/// shortly before its port.
const PROBES: usize = 5;
const PROBE_PAUSE: Duration = Duration::from_millis(10);

/// Pre-vote rounds of each member before it falls back to Raft's election timeout. Other members
/// may notice later, and a member with a shorter log gets no votes.
const ROUNDS: u32 = 3;

/// Turns before the first member asks, in which the other members notice the same.
const FIRST_TURN: f64 = 0.5;

/// The time at which member `me` asks in `round`, in turns since it began to doubt its leader.
fn turn(me: u64, others: &[u64], round: u32) -> f64 {
    let rank = others.iter().filter(|other| **other < me).count();
    let total = others.len() + 1;
    FIRST_TURN + rank as f64 + f64::from(round) * total as f64
}

impl Embedded {
    /// Starts the tasks that watch the leader.
    pub(super) fn start_fast_failover(self: &Arc<Self>) {
        // Without pre-votes, an election would disturb a running leader.
        if self.config.cluster.pre_vote {
            self.watch_for_end();
            self.watch_for_silence();
        }
    }

    /// Starts the task that detects a leader that sends nothing.
    fn watch_for_silence(self: &Arc<Self>) {
        let cluster = &self.config.cluster;
        let patience = shortest_election_timeout(cluster)
            .saturating_sub(cluster.heartbeat_interval.mul_f64(FIRST_TURN));
        let (mut leadership, contact) = (self.leadership.subscribe(), self.contact());
        let store = Arc::downgrade(self);
        let watching = async move {
            loop {
                let following = leadership.wait_for(|now| now.leader.is_some() && !now.leads);
                let Ok(Some(leader)) = following.await.map(|now| now.leader) else { return };
                let heard = contact.last_append(leader);
                let silence = heard.map_or(Duration::ZERO, |at| at.elapsed());
                tokio::time::sleep(patience.saturating_sub(silence)).await;
                let is_silent = || contact.last_append(leader) == heard;
                if !is_silent() {
                    continue;
                }
                if let Some(store) = store.upgrade()
                    && let Some(vote) = store.follows(leader)
                {
                    store.take_turns(leader, vote, is_silent).await;
                }
                // Raft's own timer goes on with this leader, and the next is not due sooner.
                tokio::time::sleep(patience).await;
            }
        };
        spawn_until(&self.tasks, &self.stop, watching);
    }

    /// Starts the task that detects the end of the leader's process.
    fn watch_for_end(self: &Arc<Self>) {
        let mut stream_ends = self.contact.stream_ends();
        let store = Arc::downgrade(self);
        let stop = self.stop.clone();
        spawn_tracked(&self.tasks, async move {
            loop {
                tokio::select! {
                    () = stop.cancelled() => return,
                    ended = stream_ends.changed() => if ended.is_err() { return },
                }
                let Some(leader) = *stream_ends.borrow_and_update() else { continue };
                let Some(store) = store.upgrade() else { return };
                let failing_over = async {
                    if let Some(vote) = store.follows(leader)
                        && store.process_has_ended(leader).await
                    {
                        store.replace_leader(leader, vote).await;
                    }
                };
                tokio::select! {
                    () = stop.cancelled() => return,
                    () = failing_over => {}
                }
            }
        });
    }

    /// The vote by which this member follows `leader`; `None` if it does not, or is no voter.
    pub(crate) fn follows(&self, leader: u64) -> Option<Vote> {
        let me = self.published.identity.member_id;
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let votes = metrics.membership_config.voter_ids().any(|id| id == me);
        let follows = metrics.current_leader == Some(leader) && leader != me && votes;
        follows.then_some(metrics.vote)
    }

    /// True if the address of `leader` refuses connections and nothing arrived from it meanwhile.
    async fn process_has_ended(&self, leader: u64) -> bool {
        let last_append = self.contact.last_append(leader);
        let peer = self.links.to(leader, &[]).peer;
        for _ in 0..PROBES {
            if peer.refuses().await {
                return self.contact.last_append(leader) == last_append;
            }
            tokio::time::sleep(PROBE_PAUSE).await;
        }
        false
    }

    /// Gives up the lease of `leader`, which led by `vote`, and asks for pre-votes at this member's
    /// turns until there is a new leader.
    pub(crate) async fn replace_leader(&self, leader: u64, vote: Vote) {
        tracing::info!(leader = format_args!("{leader:x}"), "the leader's process has ended");
        // The message of a leader that shuts down in order. It is addressed to the leader itself,
        // so that no successor is imposed.
        let transfer = TransferLeaderRequest::new(vote, leader, None);
        if self.raft.handle_transfer_leader(transfer).await.is_err() {
            return; // The core has ended, and has logged why.
        }
        self.take_turns(leader, vote, || true).await;
    }

    /// Asks for pre-votes at this member's turns, while it follows `leader` by `vote` and that `is_gone`.
    async fn take_turns(&self, leader: u64, vote: Vote, is_gone: impl Fn() -> bool) {
        let me = self.published.identity.member_id;
        let others: Vec<u64> = {
            let membership =
                Arc::clone(&self.raft.server_metrics().borrow_watched().membership_config);
            membership.voter_ids().filter(|id| ![me, leader].contains(id)).collect()
        };
        // About one round trip, as etcd recommends for the heartbeat interval.
        let length = self.config.cluster.heartbeat_interval;
        let began = tokio::time::Instant::now();
        for round in 0..ROUNDS {
            tokio::time::sleep_until(began + length.mul_f64(turn(me, &others, round))).await;
            let is_wanted = is_gone() && self.follows(leader).as_ref() == Some(&vote);
            if !is_wanted || maintenance::disk_stalls(self) {
                return;
            }
            if self.raft.trigger().elect(true).await.is_err() {
                return; // The core has ended, and has logged why.
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_members_have_the_same_turn() {
        let members = [3, 7, 9, 12];
        let mut turns = Vec::new();
        for me in members {
            let others: Vec<u64> = members.into_iter().filter(|other| *other != me).collect();
            turns.extend((0..ROUNDS).map(|round| turn(me, &others, round)));
        }
        turns.sort_by(f64::total_cmp);
        assert_eq!(turns.first(), Some(&0.5));
        assert!(turns.windows(2).all(|pair| pair[1] - pair[0] >= 1.0), "{turns:?}");
    }
}
