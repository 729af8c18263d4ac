//! Leader tracking: the leader as known to this member. Raft's timers run only if there are
//! other members.
//!
//! Raft remembers its leader until it hears of another, so a partitioned member would have a leader
//! for ever. Here a leader counts only while its messages arrive, and this member counts as the
//! leader only while a quorum answers it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::{RaftMetrics, RaftServerMetrics};
use openraft::{Instant as _, ServerState};
use tokio::sync::watch;
use tokio::time::Instant;

use super::Embedded;
use crate::raft::tuning::{leader_lease, longest_election_timeout};
use crate::raft::types::{StoredMembership, TypeConfig, index_of};
use crate::tracked::spawn_tracked;

/// Leader checks per election timeout, in a cluster of several members.
const CHECKS_PER_ELECTION_TIMEOUT: u32 = 4;

/// The leader as this member sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// `None` without a leader, or without contact to it.
    pub leader: Option<u64>,
    pub term: u64,
    /// True if this member is the leader.
    pub leads: bool,
}

/// Input of [`evaluate`].
#[derive(Clone, Copy, Debug)]
struct Facts {
    me: u64,
    term: u64,
    /// The leader that Raft knows.
    leader: Option<u64>,
    alone: bool,
    /// Time since a quorum last confirmed this member as the leader.
    confirmed: Option<Duration>,
    /// Time since the last message of the leader.
    heard: Option<Duration>,
    /// A leader that is silent for longer does not count.
    timeout: Duration,
    /// A leader that was not confirmed by a quorum for longer accepts no writes.
    lease: Duration,
}

fn evaluate(facts: Facts) -> Leadership {
    let Facts { me, term, leader, alone, confirmed, heard, timeout, lease } = facts;
    let well = if leader == Some(me) {
        alone || confirmed.is_some_and(|silence| silence <= lease)
    } else {
        heard.is_some_and(|silence| silence <= timeout)
    };
    let leader = leader.filter(|_| well);
    Leadership { leader, term, leads: leader == Some(me) }
}

/// True if this is the only member.
pub(super) fn is_alone(membership: &StoredMembership, me: u64) -> bool {
    membership.nodes().map(|(id, _)| *id).eq([me]) && membership.voter_ids().eq([me])
}

/// True if this is the only voter. There may be learners.
fn has_the_only_vote(membership: &StoredMembership, me: u64) -> bool {
    membership.voter_ids().eq([me])
}

/// True if `all` lacks a change of `server`. Raft sends the full metrics last, so a task that the
/// server metrics wake can still find the old ones.
fn lags(all: &RaftMetrics<TypeConfig>, server: &RaftServerMetrics<TypeConfig>) -> bool {
    (all.vote, all.state, all.current_leader) != (server.vote, server.state, server.current_leader)
        || all.membership_config != server.membership_config
        || all.committed_membership_config != server.committed_membership_config
}

impl Embedded {
    /// Updates the published leadership from Raft's state and the clock. Returns true if it is
    /// about to change: Raft knows a leader that has not sent anything yet.
    pub(crate) fn look(&self) -> bool {
        let me = self.published.identity.member_id;
        let metrics = self.raft.metrics();
        let (mut facts, effective, committed) = {
            let metrics = metrics.borrow_watched();
            let facts = Facts {
                me,
                term: metrics.current_term,
                leader: metrics.current_leader.filter(|leader| {
                    // A leader that is stepping down still holds its own vote.
                    *leader != me || metrics.state == ServerState::Leader
                }),
                alone: false,
                confirmed: metrics.last_quorum_acked.map(|acked| acked.elapsed()),
                heard: None,
                timeout: longest_election_timeout(&self.config.cluster),
                lease: leader_lease(&self.config.cluster),
            };
            let effective = Arc::clone(&metrics.membership_config);
            (facts, effective, Arc::clone(&metrics.committed_membership_config))
        };
        self.links.follow(Arc::clone(&effective));
        self.observe_membership(&effective, &committed);
        facts.alone = is_alone(&effective, me) && is_alone(&committed, me);
        if has_the_only_vote(&effective, me) && has_the_only_vote(&committed, me) {
            // Its own vote is a quorum, whether learners answer or not.
            facts.confirmed = Some(Duration::ZERO);
        }
        facts.heard = facts.leader.and_then(|leader| self.contact.time_since_append(leader));
        self.set_timers(!facts.alone);
        let now = evaluate(facts);
        self.published.note_term(now.term);
        self.published.leads.store(now.leads, Ordering::SeqCst);
        // Based on the state after the last change.
        let shown = index_of(&effective);
        let settled = self.changing.load(Ordering::SeqCst) == 0
            && shown >= self.changed.load(Ordering::SeqCst);
        if facts.alone && now.leads && settled {
            self.published.alone.store(true, Ordering::SeqCst);
        } else if !facts.alone {
            self.published.alone.store(false, Ordering::SeqCst);
        }
        self.leadership.send_if_modified(|known| {
            let changed = *known != now;
            if now.leader.is_some() && (known.leader, known.term) != (now.leader, now.term) {
                crate::meters::count(&self.published.meters.leader_changes);
                *self.led_since.lock().expect("no code panics while it holds this") =
                    Some(Instant::now());
            }
            *known = now;
            changed
        });
        facts.leader.is_some() && now.leader.is_none()
    }

    /// Starts or stops Raft's timers.
    fn set_timers(&self, on: bool) {
        if self.ticking.swap(on, Ordering::Relaxed) == on {
            return;
        }
        let settings = self.raft.runtime_config();
        settings.heartbeat(on);
        settings.elect(on);
        settings.tick(on);
    }

    /// Keeps the leadership up to date while the member runs: on each change of Raft's state and,
    /// in a cluster of several members, at intervals.
    pub(super) fn start_leader_tracking(self: &Arc<Self>) {
        let pause = self.config.cluster.election_timeout / CHECKS_PER_ELECTION_TIMEOUT;
        let mut changes = self.raft.server_metrics();
        let mut all = self.raft.metrics();
        let store = Arc::downgrade(self);
        let stop = self.stop.clone();
        spawn_tracked(&self.tasks, async move {
            loop {
                let is_behind = lags(&all.borrow_watched(), &changes.borrow_watched());
                let Some((alone, soon, pause)) = store.upgrade().map(|store| {
                    let soon = store.look() || is_behind;
                    store.promote_joined_members();
                    let alone = !store.ticking.load(Ordering::Relaxed);
                    let heartbeat = store.config.cluster.heartbeat_interval;
                    (alone, soon, if soon { heartbeat.min(pause) } else { pause })
                }) else {
                    return;
                };
                tokio::select! {
                    () = stop.cancelled() => return,
                    changed = changes.changed() => if changed.is_err() { return },
                    // The full metrics are about to catch up, or a new leader to hear from its quorum.
                    changed = all.changed(), if soon => if changed.is_err() { return },
                    () = tokio::time::sleep(pause), if !alone => {}
                }
            }
        });
    }

    /// The current leadership, and its changes.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    /// The leader's id; `None` without a leader, or without contact to it.
    pub fn leader(&self) -> Option<u64> {
        self.leadership.borrow().leader
    }

    /// True if this member leads, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.published.leads.load(Ordering::SeqCst)
    }

    /// The other voter with the longest log, as far as this leader knows.
    pub(crate) fn successor(&self) -> Option<u64> {
        let me = self.published.identity.member_id;
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let voters: Vec<u64> = metrics.membership_config.voter_ids().collect();
        let replicas = metrics.replication.iter().flatten();
        let others = replicas.filter(|(id, _)| **id != me && voters.contains(id));
        others.max_by_key(|(_, matched)| **matched).map(|(id, _)| *id)
    }

    /// True if the [successor](Self::successor) has the entry `index`, and answers.
    pub(crate) fn has_successor_with(&self, index: u64) -> bool {
        let Some(id) = self.successor() else { return false };
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = metrics.replication.as_ref().and_then(|replicas| *replicas.get(&id)?);
        let answered = metrics.heartbeat.as_ref().and_then(|answers| *answers.get(&id)?);
        matched.is_some_and(|matched| matched.index >= index)
            && answered.is_some_and(|at| at.elapsed() < self.config.cluster.election_timeout)
    }

    /// True if this member is a learner: it has the data, but no vote. It serves callers in this
    /// process as a follower does; only etcd's services refuse theirs.
    pub fn is_learner(&self) -> bool {
        let membership = self.published.membership.load();
        crate::membership::is_learner(membership.membership(), self.published.identity.member_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(2);
    const LEASE: Duration = Duration::from_secs(1);
    const BETWEEN: Option<Duration> = Some(Duration::from_millis(1500));
    const QUICK: Option<Duration> = Some(Duration::from_millis(5));
    const SLOW: Option<Duration> = Some(Duration::from_secs(3));

    #[test]
    fn a_leader_counts_while_it_has_contact() {
        let facts = Facts {
            me: 1,
            term: 7,
            leader: None,
            alone: false,
            confirmed: None,
            heard: None,
            timeout: TIMEOUT,
            lease: LEASE,
        };
        let me = Facts { leader: Some(1), ..facts };
        let other = Facts { leader: Some(2), ..facts };
        let cases = [
            (facts, None),
            (Facts { alone: true, ..me }, Some(1)),
            (me, None),
            (Facts { confirmed: QUICK, ..me }, Some(1)),
            (Facts { confirmed: SLOW, ..me }, None),
            (Facts { confirmed: BETWEEN, ..me }, None),
            // Messages of other members do not confirm this leader.
            (Facts { heard: QUICK, ..me }, None),
            (other, None),
            (Facts { heard: QUICK, ..other }, Some(2)),
            (Facts { heard: BETWEEN, ..other }, Some(2)),
            (Facts { heard: SLOW, ..other }, None),
            (Facts { confirmed: QUICK, ..other }, None),
        ];
        for (facts, leader) in cases {
            let expected = Leadership { leader, term: 7, leads: leader == Some(1) };
            assert_eq!(evaluate(facts), expected, "{facts:?}");
        }
    }
}
