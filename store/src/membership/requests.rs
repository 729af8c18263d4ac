//! Membership requests on any member: forwarded to the leader if necessary, and answered from this
//! member's applied state.

use std::time::Duration;

use base::task::BoxFuture;
use store_proto::peer as pb;
use store_proto::peer::change_members::Change;
use store_proto::peer::question::Question;
use tokio::time::Instant;

use super::Refusal;
use super::{ids, rules};
use crate::Error;
use crate::peer::wire::expect_answer;
use crate::raft::types::{MemberNode, Membership, index_of};
use crate::{Embedded, Leadership, Member};

/// Pause before the next attempt after a supposed leader refused.
const NOT_LEADER_PAUSE: Duration = Duration::from_millis(50);

pub(super) fn members_of(membership: &Membership) -> Vec<Member> {
    let member = |(id, node): (&u64, &MemberNode)| Member {
        id: *id,
        name: node.name.clone(),
        peer_urls: node.peer_urls.clone(),
        client_urls: node.client_urls.clone(),
        is_learner: super::is_learner(membership, *id) || node.joining && !node.name.is_empty(),
    };
    membership.nodes().map(member).collect()
}

impl Embedded {
    /// The members as this one has applied them.
    pub fn known_members(&self) -> Vec<Member> {
        members_of(self.published.membership.load().membership())
    }

    /// The log index of the membership that this member has applied.
    pub(crate) fn membership_index(&self) -> u64 {
        index_of(&self.published.membership.load())
    }

    /// The last membership in this member's log, committed or not.
    pub(super) fn logged(&self) -> Membership {
        let (_, logged) = self.log.last_membership();
        logged.unwrap_or_else(|| self.published.membership.load().membership().clone())
    }

    /// The members by this member's log, committed or not.
    pub fn logged_members(&self) -> Vec<Member> {
        members_of(&self.logged())
    }

    /// The voters among them; `None` during a change of voters. Final after [`Embedded::shutdown`].
    pub fn logged_voters(&self) -> Option<Vec<u64>> {
        let membership = self.logged();
        (membership.get_joint_config().len() == 1).then(|| membership.voter_ids().collect())
    }

    pub fn member_id(&self) -> u64 {
        self.published.identity.member_id
    }

    /// True once this member has learnt of its removal from the cluster.
    pub fn is_removed(&self) -> bool {
        *self.links.removed().borrow()
    }

    /// True if `data_dir` belongs to a member already, so that opening it neither founds nor joins.
    pub fn exists_in(data_dir: &std::path::Path) -> bool {
        crate::data_dir::DataDir::is_known(data_dir)
    }

    /// Adds a member. Returns it and the new member list. It must start with
    /// `--initial-cluster-state existing`.
    pub async fn member_add(
        &self,
        peer_urls: &[String],
        is_learner: bool,
    ) -> Result<(Member, Vec<Member>), Error> {
        let peer_urls = rules::peer_urls(peer_urls)?;
        let id = ids::member_id(&peer_urls, "", Some(ids::unix_millis() / 1000));
        let add = pb::AddMember { id, peer_urls: peer_urls.clone(), is_learner };
        let members = self.change_members(Change::Add(add)).await?;
        let added = Member { id, peer_urls, is_learner, ..Member::default() };
        Ok((added, members))
    }

    /// Removes a member, which then stops by itself.
    pub async fn member_remove(&self, id: u64) -> Result<Vec<Member>, Error> {
        self.change_members(Change::Remove(id)).await
    }

    /// Changes a member's peer URLs.
    pub async fn member_update(&self, id: u64, peer_urls: &[String]) -> Result<Vec<Member>, Error> {
        let update = pb::UpdateMember { id, peer_urls: peer_urls.to_vec() };
        self.change_members(Change::Update(update)).await
    }

    /// Promotes a learner that is in sync to a voter.
    pub async fn member_promote(&self, id: u64) -> Result<Vec<Member>, Error> {
        self.change_members(Change::Promote(id)).await
    }

    /// The member list; `linearizable` waits until this member has applied every change
    /// acknowledged before.
    pub fn member_list(&self, linearizable: bool) -> BoxFuture<'_, Result<Vec<Member>, Error>> {
        Box::pin(async move {
            self.check_running()?;
            if linearizable {
                self.linearize().await?;
            }
            Ok(self.known_members())
        })
    }

    /// Transfers leadership to another voter. Only the leader accepts this, as in etcd.
    pub fn move_leader(&self, to: u64) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.check_running()?;
            if !self.is_leader() {
                return Err(Refusal::NotLeader.into());
            }
            let members = self.known_members();
            if !members.iter().any(|member| member.id == to && !member.is_learner) {
                return Err(Refusal::BadTransferee.into());
            }
            let mut leadership = self.leadership();
            let trigger = async {
                // Repeated, because a transfer to a lagging member has no effect.
                loop {
                    if self.is_leader() && self.raft.trigger().transfer_leader(to).await.is_err() {
                        return;
                    }
                    tokio::time::sleep(self.config.cluster.election_timeout).await;
                }
            };
            tokio::select! {
                led = leadership.wait_for(|now| now.leader == Some(to)) => {
                    led.map(drop).map_err(|_| Error::Stopped)
                }
                () = trigger => Err(Error::Stopped),
                () = tokio::time::sleep(self.request_timeout()) => Err(Refusal::TransferTimedOut.into()),
            }
        })
    }

    /// Returns once a member that was added as a voter has its vote.
    pub(crate) async fn until_promoted(&self) {
        let is_joining = || {
            let applied = self.published.membership.load();
            applied.membership().get_node(&self.member_id()).is_some_and(|node| node.joining)
        };
        while is_joining() {
            tokio::time::sleep(self.config.cluster.heartbeat_interval).await;
        }
    }

    /// Publishes this member's name and client URLs, unless the cluster knows them.
    pub(crate) async fn publish(&self) -> Result<(), Error> {
        let id = self.published.identity.member_id;
        let known = self.known_members().into_iter().find(|member| member.id == id);
        let (name, client_urls) = (self.config.name.clone(), self.config.client_urls.clone());
        if known.is_some_and(|known| known.name == name && known.client_urls == client_urls) {
            return Ok(());
        }
        let publish = pb::PublishMember { id, name, client_urls };
        self.change_members(Change::Publish(publish)).await.map(drop)
    }

    /// Has the leader make a change. Returns the member list once this member has applied it.
    fn change_members(&self, change: Change) -> BoxFuture<'_, Result<Vec<Member>, Error>> {
        Box::pin(async move {
            self.check_running()?;
            let (start, stopping) = (Instant::now(), self.stopping());
            let me = self.published.identity.member_id;
            let changing = async {
                let leaves = change == Change::Remove(me);
                let index = self.change_members_somewhere(change).await?;
                if leaves {
                    // A removed member never receives the entry of its own removal.
                    let others = self.known_members().into_iter().filter(|member| member.id != me);
                    return Ok(others.collect());
                }
                self.published.applied(index).await;
                Ok(self.known_members())
            };
            tokio::select! {
                outcome = tokio::time::timeout_at(start + self.request_timeout(), changing) => {
                    outcome.unwrap_or_else(|_| Err(self.timed_out(start)))
                }
                () = stopping.cancelled() => Err(Error::Stopped),
            }
        })
    }

    async fn change_members_somewhere(&self, change: Change) -> Result<u64, Error> {
        let change = pb::ChangeMembers { change: Some(change) };
        loop {
            let Leadership { leader: Some(leader), leads, .. } = self.wait_for_leader().await?
            else {
                continue;
            };
            let outcome = if leads {
                self.change_members_here(change.clone()).await
            } else {
                let question = Question::ChangeMembers(change.clone());
                let answer = self.links.ask(leader, question, self.request_timeout()).await;
                let answer = answer.and_then(|answer| expect_answer!(answer, ChangeMembers));
                answer.map(|answer| answer.index).map_err(crate::remote::from_status)
            };
            match outcome {
                // Refused without effect, so another member can be asked.
                Err(Error::Membership(Refusal::NotLeader)) => {
                    tokio::time::sleep(NOT_LEADER_PAUSE).await;
                }
                outcome => return outcome,
            }
        }
    }
}
