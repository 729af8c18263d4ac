//! The one rule for a directory that returns: a member that learns of a quorum with another history sets its store
//! aside, and joins as a new member.
//!
//! It may learn that from reports, from refusals, from contradicting entries or, if it knows no peer, from a leader's call.
//! Each of these only ends the member. [`Embedded::rejoin`] then asks that quorum, and alone touches the files.

use std::sync::Arc;

use base::task::BoxFuture;
use store_proto::peer as pb;
use store_state::failpoint;

use super::admission::serving_quorum;
use super::directories::BLANK;
use super::report::{Report, voters_among};
use crate::data_dir::io_error;
use crate::peer::CallerIdentity;
use crate::set_aside::{self, Place};
use crate::{Embedded, Failure, OpenError, work};

impl Embedded {
    /// True if no other member can lead in this member's history.
    pub fn is_only_voter(&self) -> bool {
        let me = self.member_id();
        self.published.membership.load().voter_ids().eq([me])
            && self.logged_voters().is_some_and(|voters| voters == [me])
    }

    /// Notes whom to ask, and ends a wiped founder, or a copy from before the others joined, that their leader calls.
    ///
    /// Members that it has removed, or has left by a forced start or a restore, may have a leader too, and end nothing.
    pub(crate) fn note_refused_leader(&self, leader: &CallerIdentity) {
        if leader.cluster_id != self.published.identity.cluster_id || self.is_displaced() {
            return;
        }
        let theirs = leader.members.clone().unwrap_or_default();
        self.admission.callers.store(Arc::clone(&theirs));
        let own = self.report().standing.unwrap_or_default();
        // A leader that has removed itself names no membership.
        if leader.membership == u64::MAX
            || leader.forced_at < own.forced_at
            || theirs.keys().chain([&leader.from]).any(|id| own.former.contains(id))
            || failpoint!(LoneMemberGoesOn)
        {
            return;
        }
        // Nobody else can lead in the future of an only voter.
        let is_later =
            (leader.forced_at, leader.membership) >= (own.forced_at, own.membership_index);
        // More voters would go on without this one.
        let is_needed = voters_among(&own.logged).count() <= 2;
        let is_apart = !own
            .logged
            .iter()
            .any(|peer| peer.id != own.member_id && theirs.contains_key(&peer.id));
        let is_grown_copy = is_needed && is_apart && self.has_older_peers(leader, &own);
        if is_later && self.is_only_voter() || is_grown_copy {
            self.end_with(Failure::Outsider);
        }
    }

    /// True if this member's id had the `leader`'s members as peers before it got its present, different ones. Indexes do
    /// not tell that, since both histories have gone on.
    fn has_older_peers(&self, leader: &CallerIdentity, own: &pb::Standing) -> bool {
        let peers = own.logged.iter().filter(|member| member.id != own.member_id);
        // A founder draws its directory's id when it gets its first peer.
        let directory = self.links.directories.own();
        let directory = directory.map(|id| if id == BLANK { u64::MAX } else { id });
        let oldest_peer = peers.map(|peer| peer.directory).filter(|id| *id != BLANK).min();
        // With its first membership it has got no peers, and a restore is not dated yet.
        own.has_history
            && own.membership_index > 0
            && leader.to == own.member_id
            && leader
                .to_directory
                .zip(leader.directory)
                .is_some_and(|(met, leading)| (Some(met), Some(leading)) < (directory, oldest_peer))
    }

    /// The peer URLs of the other members.
    pub(super) fn peer_urls(&self) -> Vec<Vec<String>> {
        let others = self.logged_members().into_iter().filter(|peer| peer.id != self.member_id());
        others.map(|peer| peer.peer_urls).collect()
    }

    /// Those, and the ones at other addresses that the last refused leader has named.
    pub(super) fn peers_and_callers(&self) -> Vec<Vec<String>> {
        let mut peers = self.peer_urls();
        let known = [peers.concat(), self.config.peer_urls.clone()].concat();
        let callers = self.admission.callers.load_full();
        let further = callers.values().filter(|urls| !urls.iter().any(|url| known.contains(url)));
        peers.extend(further.cloned());
        peers
    }

    /// Sets the store aside if this member has ended on another history, and the quorum of that history has a member
    /// at this one's peer URLs. Call it after [`Embedded::shutdown`]; after `true`, open the member again.
    ///
    /// Waits for that quorum without a limit. A member that was removed, and not replaced, keeps its files and stays out.
    /// So does one that meets a cluster that was restored or created anew: two of three members that start without their
    /// disks create an empty one, which would displace the real stores in turn.
    pub fn rejoin(&self) -> BoxFuture<'_, Result<bool, OpenError>> {
        Box::pin(async move {
            let is_given_up = self.is_displaced()
                && !self.is_empty()
                && !self.config.cluster.force_new
                && !failpoint!(ReplacedMemberStaysOut);
            let Some(dir) = self.config.data_dir.clone().filter(|_| is_given_up) else {
                return Ok(false);
            };
            let Some(place) = self.find_place().await else { return Ok(false) };
            let failed = io_error("set aside the store in", &dir);
            let moving = work::blocking(move || set_aside::move_for(&dir, &place));
            let kept = moving.await.map_err(failed)??;
            tracing::warn!(
                "the other members have gone on with another history, and this one joins them under a new ID. Its \
                 former store is in {}, and may have writes that they lack",
                kept.display()
            );
            Ok(true)
        })
    }

    /// True if this member has ended, or is about to, because others go on without it.
    pub fn is_displaced(&self) -> bool {
        self.is_removed() || *self.failed().borrow() == Some(Failure::Outsider)
    }

    async fn find_place(&self) -> Option<Place> {
        let mut own = self.config.peer_urls.clone();
        let as_logged =
            self.logged_members().into_iter().find(|member| member.id == self.member_id());
        own.extend(as_logged.into_iter().flat_map(|member| member.peer_urls));
        let is_here = |urls: &[String]| urls.iter().any(|url| own.contains(url));
        let mut peers = self.peers_and_callers();
        peers.retain(|urls| !is_here(urls));
        let is_place = |member: &&pb::KnownMember| {
            is_here(&member.peer_urls)
                && (member.name.is_empty() || member.name == self.config.name)
                && !(self.is_removed() && member.id == self.member_id())
        };
        let known = self.links.directories.known().unwrap_or_default();
        let identity = self.published.identity;
        let is_ours = |report: &Report| report.cluster_id == identity.cluster_id;
        let suffice =
            |reports: &[Report]| serving_quorum(reports, identity.cluster_id).is_some_and(is_ours);
        loop {
            let mut reports = self.survey(peers.clone(), &suffice).await;
            // Another cluster may have got the address of a former peer.
            if reports.iter().any(is_ours) {
                reports.retain(is_ours);
            }
            if reports.iter().any(|report| known.is_founded_apart(identity, report)) {
                return None;
            }
            if let Some(report) = serving_quorum(&reports, identity.cluster_id) {
                let own = report.logged().iter().find(is_place)?.peer_urls.clone();
                let all = report.logged().iter().map(|member| member.peer_urls.clone());
                return Some(Place { peers: all.filter(|urls| *urls != own).collect(), own });
            }
            let mut listed = reports.iter().flat_map(Report::logged);
            if self.is_removed() && !listed.any(|member| is_place(&member)) {
                return None;
            }
            if self.links.refusals.allows("rejoin").is_some() {
                tracing::warn!(
                    "other members have another history than this data directory. This one serves nothing, and joins them \
                     once they have a quorum. If they have one, upgrade their leader and restart this member. To go on with \
                     its data instead, stop them for good, and restart it or force a new cluster"
                );
            }
            tokio::time::sleep(self.config.cluster.election_timeout).await;
        }
    }
}
