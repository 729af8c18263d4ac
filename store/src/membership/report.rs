//! A member's report on itself and its cluster: the answer to the question `Members`.
//!
//! Any member gives one, without a quorum and to any caller with a peer's certificate.

use std::time::Duration;

use futures::stream::FuturesUnordered;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use tonic::Status;

use super::admission::Origin;
use super::directories::BLANK;
use crate::peer::wire::{self, expect_answer};
use crate::peer::{CallerIdentity, Network};
use crate::raft::types::{forced_at, index_of};
use crate::{Embedded, Member};

/// The answer of the member that listens at `urls`.
#[derive(Clone, Debug)]
pub(super) struct Report {
    pub urls: Vec<String>,
    pub cluster_id: u64,
    /// The members that the reporter has applied.
    pub applied: Vec<pb::KnownMember>,
    pub standing: pb::Standing,
}

impl Report {
    /// The members by the reporter's log, committed or not.
    pub fn logged(&self) -> &[pb::KnownMember] {
        &self.standing.logged
    }

    pub fn voters(&self) -> impl Iterator<Item = &pb::KnownMember> {
        voters_among(self.logged())
    }

    pub fn lists(&self, id: u64) -> bool {
        self.logged().iter().any(|member| member.id == id)
    }

    pub fn is_of_voter(&self) -> bool {
        self.voters().any(|voter| voter.id == self.standing.member_id)
    }

    pub fn leader(&self) -> Option<u64> {
        Some(self.standing.leader).filter(|leader| *leader != 0)
    }

    /// Term and index of the reporter's last entry.
    pub fn last(&self) -> (u64, u64) {
        self.standing.last.map_or((0, 0), |last| (last.term, last.index))
    }

    /// The directory that the reporter knows behind the member `id`, which may be itself.
    pub fn directory_of(&self, id: u64) -> Option<u64> {
        let member = self.logged().iter().find(|member| member.id == id)?;
        Some(member.directory).filter(|directory| *directory != BLANK)
    }

    /// True if the reporter knows that the member `id` has had a log.
    pub fn has_seen_run(&self, id: u64, origin: Origin) -> bool {
        // Its removal may be logged and not yet applied.
        let mut members = self.logged().iter().chain(&self.applied);
        self.directory_of(id).is_some()
            || members.any(|member| member.id == id && origin.shows_run(member))
    }
}

pub(super) fn voters_among(members: &[pb::KnownMember]) -> impl Iterator<Item = &pb::KnownMember> {
    members.iter().filter(|member| !member.is_learner && !member.is_joining)
}

/// Asks the member at `urls` over a new connection.
pub(super) async fn ask(
    network: &dyn Network,
    urls: &[String],
    timeout: Duration,
) -> Result<Report, Status> {
    let peer = network.peer(urls);
    let asking =
        peer.ask(CallerIdentity::ANONYMOUS, wire::question(Question::Members(pb::Members {})));
    let answer = tokio::time::timeout(timeout, asking).await;
    let answer = answer.map_err(|_| Status::deadline_exceeded("the member does not answer"))??;
    let pb::MembersAnswer { cluster_id, members, standing, .. } = expect_answer!(answer, Members)?;
    let standing =
        standing.ok_or_else(|| Status::unimplemented("the member is older than 0.3.0"))?;
    Ok(Report { urls: urls.to_vec(), cluster_id, applied: members, standing })
}

/// Asks several members at once. The outcomes come as they arrive, each failure with its URLs.
pub(super) fn ask_each(
    network: &dyn Network,
    members: Vec<Vec<String>>,
    timeout: Duration,
) -> FuturesUnordered<impl Future<Output = Result<Report, (Vec<String>, Status)>>> {
    let ask_one = move |urls: Vec<String>| async move {
        let outcome = ask(network, &urls, timeout).await;
        outcome.map_err(|status| (urls, status))
    };
    members.into_iter().map(ask_one).collect()
}

impl Embedded {
    /// This member's own report.
    pub(crate) fn report(&self) -> pb::MembersAnswer {
        let identity = self.published.identity;
        let applied = self.published.membership.load();
        let (last, logged) = self.log.last_membership();
        let logged = logged.as_ref().unwrap_or(applied.membership());
        let directories = &self.links.directories;
        let me = identity.member_id;
        let directory_of = |id| if id == me { directories.own() } else { directories.of_peer(id) };
        let listed = |member: Member| pb::KnownMember {
            is_joining: logged.get_node(&member.id).is_some_and(|node| node.joining),
            directory: directory_of(member.id).unwrap_or(BLANK),
            id: member.id,
            name: member.name,
            peer_urls: member.peer_urls,
            client_urls: member.client_urls,
            is_learner: member.is_learner,
        };
        let list =
            |membership| super::requests::members_of(membership).into_iter().map(listed).collect();
        pb::MembersAnswer {
            cluster_id: identity.cluster_id,
            storage_version: crate::peer::STORAGE_VERSION,
            members: list(applied.membership()),
            standing: Some(pb::Standing {
                member_id: identity.member_id,
                has_history: self.has_history(),
                is_admitted: self.is_admitted(),
                last: last.as_ref().map(wire::put_log_id),
                logged: list(logged),
                membership_index: index_of(&applied),
                leader: self.leader().unwrap_or(0),
                former: directories.former(logged),
                forced_at: forced_at(logged),
            }),
        }
    }
}
