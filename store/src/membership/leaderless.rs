//! Decides from the other members' reports if a member with a log, and without a leader, has to end.

use store_proto::peer as pb;

use super::admission::{Subject, serving_quorum};
use super::directories::{FIRST_DATED, Known};
use super::report::Report;
use crate::Failure;

/// A member that finds no leader. The others may be down, be old copies from its own past, or have gone on without it.
/// Only the last ends it.
pub(super) struct Leaderless<'a> {
    pub subject: &'a Subject<'a>,
    /// Its own report.
    pub own: &'a pb::Standing,
    pub known: &'a Known,
}

impl Leaderless<'_> {
    pub fn judge(&self, reports: &[Report]) -> Option<Failure> {
        let identity = self.subject.identity;
        let (mut apart, ours): (Vec<&Report>, Vec<&Report>) =
            reports.iter().partition(|report| self.known.is_foreign(identity, report));
        let without_me: Vec<&Report> =
            ours.into_iter().filter(|report| self.has_gone_on(report)).collect();
        // Strangers alone may be a cluster that was created anew, which has removed nobody.
        let has_peer = without_me.iter().any(|report| self.lists(report.standing.member_id));
        if has_peer && self.subject.is_outvoted(&without_me) {
            return Some(Failure::Removed);
        }
        apart.extend(without_me);
        if self.subject.is_outvoted(&apart) {
            return Some(Failure::Outsider);
        }
        let quorum = serving_quorum(reports, identity.cluster_id);
        self.fate_in(quorum.filter(|report| self.has_gone_on(report))?, reports)
    }

    /// The fate of this member in a later `quorum` that serves, though its own voters might still meet.
    fn fate_in(&self, quorum: &Report, reports: &[Report]) -> Option<Failure> {
        let me = self.own.member_id;
        // A forced start drops members without the consent of a majority, and a directory of 0.3.0 may have no note of one.
        let has_removed_me = |report: &Report| {
            report.standing.former.contains(&me)
                && report.standing.forced_at == self.own.forced_at
                && report.directory_of(report.standing.member_id) >= Some(FIRST_DATED)
        };
        // Those that have joined since have never met this member.
        let mut members = reports.iter().filter(|report| quorum.lists(report.standing.member_id));
        if members.any(has_removed_me) {
            return Some(Failure::Removed);
        }
        let own = self.own.logged.iter().find(|member| member.id == me)?;
        let has_successor = quorum.logged().iter().any(|member| member.peer_urls == own.peer_urls);
        has_successor.then_some(Failure::Outsider)
    }

    /// True if the reporter votes in a later membership without this member.
    fn has_gone_on(&self, report: &Report) -> bool {
        let me = self.own.member_id;
        // One that joins replays the memberships from before it was added.
        let is_joining = !self.lists(me) || !report.is_of_voter();
        !is_joining && !report.lists(me) && self.is_later(report)
    }

    /// True if the reporter is no copy from this member's past, and of no history that a forced start has left.
    fn is_later(&self, report: &Report) -> bool {
        let position = |standing: &pb::Standing| (standing.forced_at, standing.membership_index);
        position(&report.standing) > position(self.own)
    }

    fn lists(&self, id: u64) -> bool {
        self.own.logged.iter().any(|member| member.id == id)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::membership::admission::tests::{IDENTITY, reports, voters};
    use crate::membership::directories::BLANK;

    const INDEX: u64 = 7;
    const EARLIER: u64 = INDEX - 1;
    const LATER: u64 = INDEX + 1;
    const FORCED_AT: u64 = 100;

    /// The verdict on member 1 of three.
    fn judge(is_learner: bool, reports: &[Report]) -> Option<Failure> {
        judge_with([(2, 20), (3, 30)].into(), is_learner, reports)
    }

    fn judge_with(
        peers: BTreeMap<u64, u64>,
        is_learner: bool,
        reports: &[Report],
    ) -> Option<Failure> {
        let own = pb::Standing {
            member_id: 1,
            logged: voters(3),
            membership_index: INDEX,
            forced_at: Some(FORCED_AT),
            ..Default::default()
        };
        let subject = Subject { identity: IDENTITY, voters: &own.logged[is_learner.into()..] };
        let known = Known { own: 10, peers };
        Leaderless { subject: &subject, own: &own, known: &known }.judge(reports)
    }

    #[test]
    fn only_a_quorum_with_another_history_ends_a_member() {
        for (letters, directories, expected) in [
            ("hh", [20, 30], None),
            ("hh", [21, 30], None),
            ("hh", [21, 31], Some(Failure::Outsider)),
            // Wiped, and no cluster yet.
            ("bb", [BLANK, BLANK], None),
            ("f-", [21, 31], None),
            ("ff", [BLANK, BLANK], Some(Failure::Outsider)),
        ] {
            let mut reports = reports(letters);
            for (at, report) in reports.iter_mut().enumerate() {
                report.standing.logged[at + 1].directory = directories[at];
            }
            assert_eq!(judge(false, &reports), expected, "{letters} {directories:?}");
        }
    }

    /// The reports of others who have these `ids` at the three addresses, where 0 is none, and have dropped the rest.
    fn reports_of(ids: [u64; 3], index: u64, forced_at: u64) -> Vec<Report> {
        let mut reports = reports(if ids[2] == 0 { "h-" } else { "hh" });
        for (at, report) in reports.iter_mut().enumerate() {
            let standing = &mut report.standing;
            standing.logged.iter_mut().zip(ids).for_each(|(member, id)| member.id = id);
            standing.logged[0].is_joining = ids[0] == 4;
            standing.logged.retain(|member| member.id != 0);
            standing.member_id = ids[at + 1];
            standing.leader = ids[1];
            standing.membership_index = index;
            standing.forced_at = Some(forced_at);
            standing.former = (1..=3).filter(|id| !ids.contains(id)).collect();
        }
        reports
    }

    #[test]
    fn a_member_ends_only_if_the_others_are_later_and_have_removed_outvoted_or_replaced_it() {
        let (removed, outsider) = (Some(Failure::Removed), Some(Failure::Outsider));
        for (ids, index, forced_at, expected) in [
            ([1, 5, 6], LATER, FORCED_AT, &None),
            ([0, 2, 3], LATER, FORCED_AT, &removed),
            ([0, 2, 6], LATER, FORCED_AT, &removed),
            ([0, 5, 6], LATER, FORCED_AT, &outsider),
            // Member 2 was forced to go on alone, and may have missed changes.
            ([0, 2, 0], LATER, FORCED_AT + 1, &None),
            ([4, 2, 0], LATER, FORCED_AT + 1, &outsider),
            ([4, 2, 0], EARLIER, FORCED_AT + 1, &outsider),
            ([4, 5, 6], EARLIER, FORCED_AT + 1, &outsider),
            // The history that this one was forced to leave.
            ([0, 2, 3], LATER, FORCED_AT - 1, &None),
            ([4, 5, 6], LATER, FORCED_AT - 1, &None),
            // Old copies, from before this member and from the time of a join that has failed.
            ([0, 2, 3], EARLIER, FORCED_AT, &None),
            ([4, 2, 0], EARLIER, FORCED_AT, &None),
            ([0, 5, 6], EARLIER, FORCED_AT, &None),
        ] {
            let reports = reports_of(ids, index, forced_at);
            assert_eq!(&judge(false, &reports), expected, "{ids:?} {index} {forced_at}");
            if ids[2] != 0 {
                assert_eq!(&judge(true, &reports), expected, "a learner, {ids:?} {index}");
            }
        }
    }

    #[test]
    fn one_former_peer_tells_a_removal_unless_it_may_have_been_forced() {
        for (directory, forced_at, expected) in [
            (FIRST_DATED, FORCED_AT, Some(Failure::Removed)),
            (FIRST_DATED, FORCED_AT + 1, None),
            (20, FORCED_AT, None),
        ] {
            let mut reports = reports_of([0, 2, 0], LATER, forced_at);
            reports[0].standing.logged[0].directory = directory;
            assert_eq!(judge_with([(2, directory)].into(), false, &reports), expected);
        }
    }

    #[test]
    fn a_successor_counts_only_in_a_quorum_that_serves() {
        let mut reports = reports_of([4, 2, 0], LATER, FORCED_AT + 1);
        reports[0].standing.leader = 0;
        assert_eq!(judge(false, &reports), None);
    }
}
