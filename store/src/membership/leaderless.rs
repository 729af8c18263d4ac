//! Decides from the other members' reports if a member with a log, and without a leader, has to end.

use store_proto::peer as pb;

use super::admission::{Subject, serving_quorum};
use super::directories::Known;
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
        (self.subject.is_outvoted(&apart) || self.is_replaced(reports)).then_some(Failure::Outsider)
    }

    /// True if a later quorum serves, and lists another member at this one's peer URLs. Only so can a minority that was
    /// forced to go on alone end this member.
    fn is_replaced(&self, reports: &[Report]) -> bool {
        let quorum = serving_quorum(reports, self.subject.identity.cluster_id);
        let Some(quorum) = quorum.filter(|report| self.has_gone_on(report)) else { return false };
        let own = self.own.logged.iter().find(|member| member.id == self.own.member_id);
        let has_successor = own.is_some_and(|own| {
            quorum.logged().iter().any(|member| member.peer_urls == own.peer_urls)
        });
        // After a forced start each side may have dropped the other, and seem later. Only one without a quorum gives way.
        let is_left = quorum.logged().iter().any(|member| self.own.former.contains(&member.id));
        let with_me: Vec<&Report> =
            reports.iter().filter(|report| report.lists(self.own.member_id)).collect();
        has_successor && !(is_left && self.subject.has_quorum_with(&with_me))
    }

    /// True if the reporter votes in a later membership without this member.
    fn has_gone_on(&self, report: &Report) -> bool {
        let me = self.own.member_id;
        // One that joins replays the memberships from before it was added.
        let is_joining = !self.lists(me) || !report.is_of_voter();
        !is_joining && !report.lists(me) && self.is_later(report)
    }

    /// True if the reporter is no copy from this member's past.
    ///
    /// Indexes show that only within one history. A member that was forced to go on alone may have missed changes, but it has
    /// dropped members that this one still lists. No earlier state has, since no id is used twice.
    fn is_later(&self, report: &Report) -> bool {
        report.standing.membership_index > self.own.membership_index
            || report.standing.former.iter().any(|id| self.lists(*id))
    }

    fn lists(&self, id: u64) -> bool {
        self.own.logged.iter().any(|member| member.id == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::admission::tests::{IDENTITY, reports, voters};
    use crate::membership::directories::BLANK;

    const INDEX: u64 = 7;
    const EARLIER: u64 = INDEX - 1;
    const LATER: u64 = INDEX + 1;

    /// The verdict on member 1 of three, which has also met a former member 9.
    fn judge(is_learner: bool, reports: &[Report]) -> Option<Failure> {
        let own = pb::Standing {
            member_id: 1,
            logged: voters(3),
            membership_index: INDEX,
            former: vec![9],
            ..Default::default()
        };
        let subject = Subject { identity: IDENTITY, voters: &own.logged[is_learner.into()..] };
        let known = Known { own: 10, peers: [(2, 20), (3, 30), (9, 90)].into() };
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

    #[test]
    fn a_member_ends_only_if_the_others_are_later_and_leave_it_no_quorum_or_no_place() {
        let (removed, outsider) = (Some(Failure::Removed), Some(Failure::Outsider));
        // The ids that the others have at the three addresses, where 0 is none, and the id that they have dropped.
        for (ids, index, former, expected) in [
            ([1, 5, 6], LATER, 2, &None),
            ([0, 2, 3], LATER, 1, &removed),
            ([0, 2, 6], LATER, 1, &removed),
            ([0, 5, 6], LATER, 1, &outsider),
            ([4, 5, 6], EARLIER, 1, &outsider),
            // Member 2 was forced to go on alone, and may have missed changes or all of this member's life.
            ([0, 2, 0], LATER, 1, &None),
            ([4, 2, 0], LATER, 8, &outsider),
            ([4, 2, 0], EARLIER, 1, &outsider),
            ([4, 2, 0], EARLIER, 3, &outsider),
            // Old copies, from before this member and from the time of a join that has failed.
            ([0, 2, 3], EARLIER, 9, &None),
            ([4, 2, 0], EARLIER, 9, &None),
            ([4, 5, 0], EARLIER, 8, &None),
            ([0, 5, 6], EARLIER, 8, &None),
        ] {
            let mut reports = reports(if ids[2] == 0 { "h-" } else { "hh" });
            for (at, report) in reports.iter_mut().enumerate() {
                let standing = &mut report.standing;
                standing.logged.iter_mut().zip(ids).for_each(|(member, id)| member.id = id);
                standing.logged[0].is_joining = ids[0] == 4;
                standing.logged.retain(|member| member.id != 0);
                standing.member_id = ids[at + 1];
                standing.leader = ids[1];
                standing.membership_index = index;
                standing.former = vec![former];
            }
            assert_eq!(&judge(false, &reports), expected, "{ids:?} {index} {former}");
            if ids[2] != 0 {
                assert_eq!(&judge(true, &reports), expected, "a learner, {ids:?} {index}");
            }
        }
    }

    #[test]
    fn a_member_that_this_one_has_dropped_ends_it_only_without_a_quorum() {
        let mut reports = reports("h-");
        let mut dropped = reports[0].clone();
        dropped.urls = vec!["m9".into()];
        let mut logged = voters(9);
        logged.retain(|member| [1, 9].contains(&member.id));
        logged[0] = pb::KnownMember { id: 4, is_joining: true, ..logged[0].clone() };
        dropped.standing =
            pb::Standing { member_id: 9, leader: 9, logged, former: vec![1], ..dropped.standing };
        reports.push(dropped);
        assert_eq!(judge(false, &reports), None);
        assert_eq!(judge(false, &reports[1..]), Some(Failure::Outsider));
    }
}
