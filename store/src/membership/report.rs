//! A member's report on itself and its cluster: the answer to the question `Members`.
//!
//! Any member gives one, without a quorum and to any caller with a peer's certificate.

use std::time::Duration;

use futures::stream::FuturesUnordered;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use tonic::Status;

use super::directories::BLANK;
use crate::peer::wire::{self, expect_answer};
use crate::peer::{CallerIdentity, Network};
use crate::{Embedded, Member};

/// The answer of the member that listens at `urls`.
#[derive(Clone, Debug)]
pub(super) struct Report {
    pub urls: Vec<String>,
    pub answer: pb::MembersAnswer,
}

/// The sign in a member list that a member has run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Published {
    Name,
    /// For restored members, which have their names from the beginning.
    ClientUrls,
}

impl Published {
    fn shows_in(self, member: &pb::KnownMember) -> bool {
        match self {
            Self::Name => !member.name.is_empty(),
            Self::ClientUrls => !member.client_urls.is_empty(),
        }
    }
}

impl Report {
    /// True if this is the answer at one of `urls`.
    pub fn is_from(&self, urls: &[String]) -> bool {
        self.urls.iter().any(|url| urls.contains(url))
    }

    /// The members by the reporter's log, committed or not. 0.2.0 tells only those that it has applied.
    pub fn logged(&self) -> &[pb::KnownMember] {
        self.answer.standing.as_ref().map_or(&self.answer.members, |standing| &standing.logged)
    }

    pub fn voters(&self) -> impl Iterator<Item = &pb::KnownMember> {
        voters_among(self.logged())
    }

    /// Term and index of the reporter's last entry.
    pub fn last(&self) -> (u64, u64) {
        let last = self.answer.standing.as_ref().and_then(|standing| standing.last);
        last.map_or((0, 0), |last| (last.term, last.index))
    }

    /// True if the reporter has applied a leader's entry.
    pub fn has_history(&self, published: Published) -> bool {
        match &self.answer.standing {
            Some(standing) => standing.has_history,
            None => self.answer.members.iter().any(|member| published.shows_in(member)),
        }
    }

    /// The directory that the reporter knows behind the member `id`, which may be itself.
    pub fn directory_of(&self, id: u64) -> Option<u64> {
        let member = self.logged().iter().find(|member| member.id == id)?;
        Some(member.directory).filter(|directory| *directory != BLANK)
    }

    /// True if the reporter knows that the member `id` has had a log.
    pub fn has_seen_run(&self, id: u64, published: Published) -> bool {
        // Its removal may be logged and not yet applied.
        let mut members = self.logged().iter().chain(&self.answer.members);
        self.directory_of(id).is_some()
            || members.any(|member| member.id == id && published.shows_in(member))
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
    Ok(Report { urls: urls.to_vec(), answer: expect_answer!(answer, Members)? })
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
        let listed = |member: Member| pb::KnownMember {
            is_joining: logged.get_node(&member.id).is_some_and(|node| node.joining),
            directory: if member.id == identity.member_id {
                directories.own().unwrap_or(BLANK)
            } else {
                directories.of_peer(member.id).unwrap_or(BLANK)
            },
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
                membership_index: applied.log_id().as_ref().map_or(0, |log_id| log_id.index),
                leader: self.leader().unwrap_or(0),
            }),
        }
    }
}
