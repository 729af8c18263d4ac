//! The task that keeps a member's standing among its peers: it asks for their [reports](super::report) while
//! something is open, and acts on the [verdict](super::admission).
//!
//! ```text
//!  blank ──admitted──► votes, takes entries ──applies one──► draws its directory id, notes its peers'
//!    └─ forgotten, outsider ─► ends                             └─ no leader, and an outsider ─► ends
//! ```
//!
//! Admission is not saved: a member that is still blank at its next start asks again.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::StreamExt;
use openraft::async_runtime::watch::WatchReceiver;
use store_proto::peer as pb;
use store_state::failpoint;
use tokio::sync::Notify;
use tonic::Status;

use super::admission::{Origin, Subject, Verdict};
use super::bootstrap::{founders, other_initial_members};
use super::directories::{BLANK, Known};
use super::leaderless::Leaderless;
use super::report::{Report, ask_each, voters_among};
use crate::Embedded;
use crate::failure::Failure;
use crate::raft::types::term_of;
use crate::tracked::spawn_until;

/// The pause between two surveys begins with a heartbeat, and doubles up to so many election timeouts. A peer
/// that is down is asked at that rate for as long as its directory is unknown.
const LONGEST_PAUSE_ELECTIONS: u32 = 5;
/// Timeout of a report: a connection's own, and as much for the answer.
const REPORT_TIMEOUT: Duration = store_client::CONNECT_TIMEOUT.saturating_mul(2);

/// The admission of a blank member, for this process.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    /// Set once admitted: the least term and index of a candidate's log.
    floor: OnceLock<(u64, u64)>,
    /// Notified when a call was refused. Its caller runs, so another survey may settle the matter.
    refused: Notify,
    /// The members of the last leader with this cluster id that was refused, with their peer URLs.
    pub(super) callers: ArcSwap<BTreeMap<u64, Vec<String>>>,
}

impl Embedded {
    /// True if this member has applied a leader's entry. The first membership and a restored state have term 0.
    pub(crate) fn has_history(&self) -> bool {
        *self.published.applied_term().borrow() > 0
    }

    /// True if this member has no leader's entry, applied or not.
    pub(crate) fn is_blank(&self) -> bool {
        !self.has_history() && self.log.last().is_none_or(|last| term_of(&last) == 0)
    }

    /// True if this member is blank, and was not restored either.
    pub(crate) fn is_empty(&self) -> bool {
        self.is_blank() && self.origin() == Origin::Empty
    }

    pub(crate) fn is_admitted(&self) -> bool {
        !self.is_blank() || self.admission.floor.get().is_some() || failpoint!(BlankMemberVotes)
    }

    /// Refuses entries and snapshots until this member is admitted, and while no other can lead.
    pub(crate) fn check_admitted(&self) -> Result<(), Status> {
        if self.is_only_voter() {
            return Err(Status::failed_precondition("the member is the only voter of its history"));
        }
        if self.is_admitted() {
            return Ok(());
        }
        self.admission.refused.notify_one();
        Err(Status::unavailable(
            "the member has no log, and waits for the others to confirm that it is new",
        ))
    }

    /// Refuses a ballot that a blank member must not answer.
    pub(crate) fn check_ballot(&self, ballot: &pb::Ballot) -> Result<(), Status> {
        let last = ballot.last.map_or((0, 0), |last| (last.term, last.index));
        // Only blank members vote for such a candidate, and a majority of them founds a cluster anyway.
        if last != (0, 0) {
            self.check_admitted()?;
        }
        if self.is_blank() && self.admission.floor.get().is_some_and(|floor| last < *floor) {
            return Err(Status::unavailable(
                "the member has no log, and knows of a longer one than the candidate's",
            ));
        }
        Ok(())
    }

    /// True once a restart would find that this member has a log. Until then it must not publish its name.
    pub(crate) async fn has_durable_history(&self) -> bool {
        self.has_history() && self.log.sync().await.is_ok()
    }

    pub(crate) fn start_standing(self: &Arc<Self>) {
        let store = Arc::downgrade(self);
        let mut changes = self.raft.server_metrics();
        let mut leadership = self.leadership();
        let mut applied_term = self.published.applied_term();
        let admission = Arc::clone(&self.admission);
        let shortest = self.config.cluster.heartbeat_interval;
        let longest = shortest.max(LONGEST_PAUSE_ELECTIONS * self.config.cluster.election_timeout);
        let keeping = async move {
            let mut pause = shortest;
            loop {
                let Some(store) = store.upgrade() else { return };
                let is_open = store.keep_standing().await;
                drop(store);
                if is_open {
                    // However often it is woken.
                    tokio::time::sleep(shortest).await;
                }
                pause = tokio::select! {
                    () = tokio::time::sleep(pause - shortest), if is_open => (2 * pause).min(longest),
                    () = admission.refused.notified() => shortest,
                    Ok(()) = leadership.changed() => shortest,
                    Ok(()) = applied_term.changed() => shortest,
                    changed = changes.changed() => if changed.is_ok() { shortest } else { return },
                };
            }
        };
        spawn_until(&self.tasks, &self.stop, keeping);
    }

    /// One step. Returns true if another is due without a change of the cluster.
    async fn keep_standing(&self) -> bool {
        let own = self.report().standing.unwrap_or_default();
        let (peers, voters) = if own.logged.is_empty() {
            (other_initial_members(&self.config), founders(&self.config, self.published.identity))
        } else {
            (self.peer_urls(), voters_among(&own.logged).cloned().collect())
        };
        if peers.is_empty() {
            self.admission.floor.get_or_init(|| (0, 0));
            return false;
        }
        let subject = Subject { identity: self.published.identity, voters: &voters };
        if !self.is_admitted() {
            self.seek_admission(&subject, peers).await;
            return !self.is_admitted();
        }
        if !self.has_history() {
            return false;
        }
        let kept = self.keep_directories(&subject, &own, peers).await;
        kept.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot note the members' data directories");
            true
        })
    }

    async fn seek_admission(&self, subject: &Subject<'_>, peers: Vec<Vec<String>>) {
        let origin = self.origin();
        let judge = |reports: &[Report]| subject.judge_blank(origin, reports);
        let is_admitted = |reports: &[Report]| matches!(judge(reports), Verdict::Admitted { .. });
        let reports = self.survey(peers, &is_admitted).await;
        let failure = match judge(&reports) {
            Verdict::Admitted { floor } => {
                self.admission.floor.get_or_init(|| floor);
                return;
            }
            Verdict::Wait => None,
            Verdict::Forgotten => Some(Failure::Forgotten(subject.identity.member_id)),
            Verdict::Outsider => Some(Failure::Outsider),
        };
        let may_log = |topic| self.links.refusals.allows(topic).is_some();
        match failure {
            // It may have been elected meanwhile.
            _ if !self.is_blank() => {}
            Some(failure) if origin == Origin::Empty => self.end_with(failure),
            // Members may be restored one by one, while the others still run.
            Some(_) if may_log("outsider") => tracing::error!(
                "{}. If the others are still to be restored from the same snapshot, this member waits for them",
                Failure::Outsider
            ),
            None if !reports.is_empty() && may_log("admission") => tracing::warn!(
                answers = reports.len(),
                "this member has no log yet, and does not vote until enough other members confirm that it has lost none"
            ),
            Some(_) | None => {}
        }
    }

    pub(super) fn origin(&self) -> Origin {
        match self.log.purged_index() {
            None => Origin::Empty,
            Some(0) => Origin::Restored,
            Some(_) => Origin::Converted,
        }
    }

    /// Draws this directory's id, and notes those of the peers. Returns true if one is still unknown, or there is
    /// no leader.
    async fn keep_directories(
        &self,
        subject: &Subject<'_>,
        own: &pb::Standing,
        mut peers: Vec<Vec<String>>,
    ) -> std::io::Result<bool> {
        let members = &own.logged;
        let directories = &self.links.directories;
        let me = subject.identity.member_id;
        if directories.own() == Some(BLANK) {
            // A power loss must not leave the id without the log for which it stands.
            self.log.sync().await?;
            directories.save(Known::drawn()).await?;
        }
        let is_open = || {
            let is_unknown = |member: &pb::KnownMember| {
                member.id != me && directories.of_peer(member.id).is_none()
            };
            self.leader().is_none() || members.iter().any(is_unknown)
        };
        if !is_open() {
            return Ok(false);
        }
        if self.leader().is_none() {
            peers = self.peers_and_callers();
        }
        let reports = self.survey(peers, &|_| false).await;
        let Some(mut known) = directories.known().or_else(|| told_by_peers(subject, &reports))
        else {
            return Ok(true);
        };
        // The member may have caught up during the survey.
        let is_current = own.membership_index == self.membership_index();
        if self.leader().is_none()
            && is_current
            && let Some(failure) = (Leaderless { subject, own, known: &known }).judge(&reports)
            && !failpoint!(OldDirectoryAccepted)
        {
            if failure == Failure::Removed {
                self.links.note_removed();
            } else {
                self.end_with(failure);
            }
            return Ok(false);
        }
        for report in &reports {
            let id = report.standing.member_id;
            if let Some(directory) = report.directory_of(id)
                && members.iter().any(|member| member.id == id && id != me)
                && !known.is_foreign(subject.identity, report)
            {
                known.peers.insert(id, directory);
            }
        }
        directories.save(known).await?;
        Ok(is_open())
    }

    /// Asks `peers`, and the further members that those of this cluster name, until the reports `suffice`.
    pub(super) async fn survey(
        &self,
        mut peers: Vec<Vec<String>>,
        suffice: &(dyn Fn(&[Report]) -> bool + Sync),
    ) -> Vec<Report> {
        let identity = self.published.identity;
        let mut asked = self.config.peer_urls.clone();
        let mut reports = Vec::new();
        while !peers.is_empty() {
            asked.extend(peers.iter().flatten().cloned());
            let mut outcomes =
                ask_each(self.links.network(), std::mem::take(&mut peers), REPORT_TIMEOUT);
            while let Some(outcome) = outcomes.next().await {
                let Ok(report) = outcome else { continue };
                let named = report.logged().iter().filter(|member| {
                    report.cluster_id == identity.cluster_id
                        && member.id != identity.member_id
                        && !member.peer_urls.iter().any(|url| asked.contains(url))
                        && !peers.contains(&member.peer_urls)
                });
                let further: Vec<Vec<String>> =
                    named.map(|member| member.peer_urls.clone()).collect();
                peers.extend(further);
                reports.push(report);
                if suffice(&reports) {
                    return reports;
                }
            }
        }
        reports
    }
}

/// The start of a new file in place of a damaged one: the id by which a peer knows this directory.
fn told_by_peers(subject: &Subject<'_>, reports: &[Report]) -> Option<Known> {
    let mut ours = reports.iter().filter(|report| report.cluster_id == subject.identity.cluster_id);
    let own = ours.find_map(|report| report.directory_of(subject.identity.member_id))?;
    Some(Known { own, ..Known::default() })
}
