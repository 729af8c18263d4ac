//! Membership changes, executed by the leader one at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use store_proto::peer as pb;
use store_proto::peer::answer::Answer;
use store_proto::peer::change_members::Change;
use store_proto::peer::question::Question;
use tokio::time::Instant;

use super::Refusal;
use super::rules::{self, Limits, View};
use crate::Embedded;
use crate::Error;
use crate::raft::types::{MemberNode, Membership, StoredMembership, forced_at, index_of};

/// Pause while Raft is busy with an earlier change.
const BUSY_PAUSE: Duration = Duration::from_millis(20);
/// Number and timeout of the removal notices to a removed member.
const REMOVAL_NOTICES: usize = 3;
const REMOVAL_NOTICE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a member may take to show that it is there before a change that depends on it.
const HEALTH_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

type Members = ChangeMembers<u64, MemberNode>;

/// State of the cluster as the leader knows it.
struct ClusterState {
    membership: Arc<StoredMembership>,
    matched: BTreeMap<u64, Option<u64>>,
    last: u64,
}

/// Counts a change in progress until dropped.
struct Changing<'a>(&'a Embedded);

impl Drop for Changing<'_> {
    fn drop(&mut self) {
        self.0.changing.fetch_sub(1, Ordering::SeqCst);
        // A member that is alone again gets no other event that updates its leadership.
        self.0.look();
    }
}

impl Embedded {
    /// Reads the state from Raft's metrics, which lag a little.
    fn cluster_state(&self) -> ClusterState {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = metrics.replication.iter().flatten();
        ClusterState {
            membership: Arc::clone(&metrics.membership_config),
            matched: matched
                .map(|(id, matched)| (*id, matched.as_ref().map(|log_id| log_id.index)))
                .collect(),
            last: metrics.last_log_index.unwrap_or(0),
        }
    }

    /// The other members of `membership` that answer now.
    ///
    /// Raft's heartbeats alone would not do: for a while after a member has died, its last answer
    /// still counts.
    async fn answering(&self, membership: &Membership) -> BTreeSet<u64> {
        let identity = self.published.identity;
        let others = membership.nodes().map(|(id, _)| *id).filter(|id| *id != identity.member_id);
        // One that was forced to go on alone still answers, but gives no vote.
        let others = others.filter(|id| !self.links.is_refused_by(*id));
        let asking = others.map(|id| async move {
            let question = Question::Members(pb::Members {});
            let answer = self.links.ask(id, question, HEALTH_CHECK_TIMEOUT).await.ok()?;
            match answer.answer? {
                Answer::Members(members) if members.cluster_id == identity.cluster_id => {
                    // A blank directory may listen at its address.
                    let takes_part =
                        |standing: pb::Standing| standing.member_id == id && standing.is_admitted;
                    members.standing.is_some_and(takes_part).then_some(id)
                }
                _ => None,
            }
        });
        futures::future::join_all(asking).await.into_iter().flatten().collect()
    }

    /// Makes a change, if this member leads and the rules allow it. Returns the log index at which
    /// it takes effect.
    pub(crate) async fn change_members_here(
        &self,
        change: pb::ChangeMembers,
    ) -> Result<u64, Error> {
        let start = Instant::now();
        let change = change.change.ok_or(Error::Membership(Refusal::NotFound))?;
        let making = self.make_change(change, start);
        let outcome = tokio::time::timeout_at(start + self.request_timeout(), making).await;
        outcome.unwrap_or_else(|_| Err(self.timed_out(start)))
    }

    async fn make_change(&self, change: Change, start: Instant) -> Result<u64, Error> {
        let _one_at_a_time = self.changes.lock().await;
        if !self.is_leader() {
            return Err(Error::Membership(Refusal::NotLeader));
        }
        // Reads must stop relying on being the only member before another one can exist.
        self.changing.fetch_add(1, Ordering::SeqCst);
        let _changing = Changing(self);
        self.published.alone.store(false, Ordering::SeqCst);
        loop {
            let mut known = self.cluster_state();
            // The effective membership, which the metrics may not show yet.
            let effective =
                self.raft.with_raft_state(|state| Arc::clone(state.membership_state.effective()));
            known.membership = effective.await.map_err(|fatal| self.fail(fatal.to_string()))?;
            let me = self.published.identity.member_id;
            let strict = self.config.cluster.strict_reconfig;
            let connected = match &change {
                Change::Add(_) | Change::Remove(_) if strict => {
                    self.answering(known.membership.membership()).await
                }
                Change::Replace(_) => self.answering(known.membership.membership()).await,
                _ => BTreeSet::new(),
            };
            let limits = Limits { strict, max_learners: self.config.cluster.max_learners };
            let interval = self.config.cluster.health_interval;
            let is_unsteady = |id: &u64| self.links.time_without_failure(*id) < interval;
            let unsteady = connected.iter().copied().filter(is_unsteady).collect();
            let membership = known.membership.membership();
            let view = View { membership, me, connected, unsteady, limits };
            let dated = self.date_restore(&known.membership);
            let is_dating = dated.is_some();
            let Some(members) = dated.map(Members::SetNodes).or(decide(&change, &view, &known)?)
            else {
                return Ok(index_of(&known.membership));
            };
            let removed = match &change {
                Change::Remove(id) if *id != me => Some(self.links.to(*id, &[])),
                _ => None,
            };
            match self.raft.change_membership(members, false).await {
                Ok(_) if is_dating => {}
                Ok(response) => {
                    self.changed.fetch_max(response.log_id.index, Ordering::SeqCst);
                    if let (Some(link), Change::Remove(_)) = (removed, &change) {
                        self.tell_removed(link, response.log_id.index);
                    }
                    return Ok(response.log_id.index);
                }
                Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                    ChangeMembershipError::InProgress(_)
                    | ChangeMembershipError::UncommittedLeaderLog(_),
                ))) => tokio::time::sleep(BUSY_PAUSE).await,
                Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => {
                    return Err(Error::Membership(Refusal::NotLeader));
                }
                Err(RaftError::APIError(error)) => {
                    tracing::warn!(%error, "a change of members has an unknown outcome");
                    return Err(self.timed_out(start));
                }
                Err(RaftError::Fatal(fatal)) => return Err(self.fail(fatal.to_string())),
            }
        }
    }

    /// Notifies a member of its removal. If it is down, it learns it when it starts again and asks
    /// for votes.
    fn tell_removed(&self, link: crate::peer::Link, index: u64) {
        base::task::spawn(async move {
            for _ in 0..REMOVAL_NOTICES {
                let question = Question::Removed(pb::Removed { index });
                let asking =
                    link.peer.ask(link.caller.clone(), crate::peer::wire::question(question));
                match tokio::time::timeout(REMOVAL_NOTICE_TIMEOUT, asking).await {
                    Ok(Ok(_)) => return,
                    Ok(Err(_)) => tokio::time::sleep(REMOVAL_NOTICE_TIMEOUT).await,
                    Err(_) => {}
                }
            }
        });
    }

    /// Promotes joining members that are in sync to voters.
    pub(crate) fn promote_joined_members(self: &Arc<Self>) {
        if !self.is_leader() {
            return;
        }
        let known = self.cluster_state();
        let joined = known.membership.nodes().find(|(id, node)| {
            let matched = known.matched.get(id).copied().flatten();
            node.joining && rules::has_joined(matched, known.last)
        });
        let Some((id, _)) = joined else { return };
        let (id, store) = (*id, Arc::clone(self));
        if self.promoting.swap(true, Ordering::SeqCst) {
            return;
        }
        base::task::spawn(async move {
            let change = pb::ChangeMembers { change: Some(Change::Promote(id)) };
            match store.change_members_here(change).await {
                Ok(_) => tracing::info!(member = format_args!("{id:x}"), "a member has joined"),
                Err(error) => tracing::warn!(%error, "a member that is in sync cannot join yet"),
            }
            store.promoting.store(false, Ordering::SeqCst);
        });
    }
}

/// The change to request from Raft; `None` if there is nothing to change.
fn decide(
    change: &Change,
    view: &View<'_>,
    known: &ClusterState,
) -> Result<Option<Members>, Refusal> {
    let node = |id: &u64| view.membership.get_node(id).cloned();
    let addition = |id: u64, peer_urls: Vec<String>, is_learner: bool| {
        let forced_at = forced_at(view.membership);
        let node = MemberNode { peer_urls, joining: !is_learner, forced_at, ..Default::default() };
        Members::AddNodes([(id, node)].into())
    };
    Ok(Some(match change {
        Change::Add(pb::AddMember { id, peer_urls, is_learner }) => {
            rules::may_add(view, *id, peer_urls, *is_learner)?;
            addition(*id, peer_urls.clone(), *is_learner)
        }
        Change::Remove(id) => {
            rules::may_remove(view, *id)?;
            node(id).ok_or(Refusal::NotFound)?;
            removal(view.membership, *id)
        }
        Change::Replace(pb::ReplaceMember { lost, id }) => {
            // An earlier attempt has replaced it.
            let Some(former) = node(lost) else { return Ok(None) };
            rules::may_replace(view, *lost, *id)?;
            let addition = addition(*id, former.peer_urls, view.is_learner(*lost));
            Members::Batch(vec![removal(view.membership, *lost), addition])
        }
        Change::Update(pb::UpdateMember { id, peer_urls }) => {
            rules::may_update(view, *id, peer_urls)?;
            let node = node(id).ok_or(Refusal::NotFound)?;
            let node = MemberNode { peer_urls: peer_urls.clone(), ..node };
            Members::SetNodes([(*id, node)].into())
        }
        Change::Promote(id) => {
            let node = node(id).ok_or(Refusal::NotFound)?;
            if !node.joining {
                let matched = known.matched.get(id).copied().flatten();
                rules::may_promote(view, *id, matched, known.last)?;
            } else if is_voter(view.membership, *id) {
                return Ok(None);
            }
            let node = MemberNode { joining: false, ..node };
            Members::Batch(vec![
                Members::SetNodes([(*id, node)].into()),
                Members::AddVoterIds([*id].into()),
            ])
        }
        Change::Publish(pb::PublishMember { id, name, client_urls }) => {
            let before = node(id).ok_or(Refusal::NotFound)?;
            let node = MemberNode {
                name: name.clone(),
                client_urls: client_urls.clone(),
                ..before.clone()
            };
            if node == before {
                return Ok(None);
            }
            Members::SetNodes([(*id, node)].into())
        }
    }))
}

fn removal(membership: &Membership, id: u64) -> Members {
    if is_voter(membership, id) {
        Members::RemoveVoters([id].into())
    } else {
        Members::RemoveNodes([id].into())
    }
}

fn is_voter(membership: &Membership, id: u64) -> bool {
    membership.voter_ids().any(|voter| voter == id)
}
