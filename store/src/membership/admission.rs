//! Decides from the other members' reports if a blank member belongs to its cluster. The decision is a pure function.
//!
//! A *blank* member has no leader's entry: it is new, restored, or has lost its disk, and cannot tell which.
//! If it had lost its disk, its vote could elect a member that lacks acknowledged writes. So it takes no part
//! until the reports rule that out. Silence is no consent.

use store_proto::peer as pb;

use super::directories::Known;
use super::report::Report;
use crate::mvcc::Identity;

/// The state in which a blank member begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Empty,
    /// A snapshot, which is the same on all members with this cluster id.
    Restored,
    /// etcd's directory as 0.3.0 has converted it. etcd's members may have stopped at different entries.
    Converted,
}

impl Origin {
    /// True if `member` of a list has run. Restored members have their names from the beginning.
    pub fn shows_run(self, member: &pb::KnownMember) -> bool {
        if self == Self::Empty { !member.name.is_empty() } else { !member.client_urls.is_empty() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The reports decide nothing yet.
    Wait,
    /// The member may vote, for candidates whose log reaches this term and index.
    Admitted { floor: (u64, u64) },
    /// The member has had a log under its id, and has lost it.
    Forgotten,
    /// The others have a quorum with another history.
    Outsider,
}

/// A member as it knows itself.
#[derive(Debug)]
pub(super) struct Subject<'a> {
    pub identity: Identity,
    /// The voters by its own log; none if it is joining.
    pub voters: &'a [pb::KnownMember],
}

impl Subject<'_> {
    /// The verdict on a blank member.
    pub fn judge_blank(&self, origin: Origin, reports: &[Report]) -> Verdict {
        let me = self.identity.member_id;
        let (ours, foreign): (Vec<&Report>, Vec<&Report>) =
            reports.iter().partition(|report| report.cluster_id == self.identity.cluster_id);
        let (with_history, without): (Vec<&Report>, Vec<&Report>) =
            ours.iter().partition(|report| report.standing.has_history);
        let has_run = ours.iter().any(|report| report.has_seen_run(me, origin));

        // The same snapshot may have been restored before, and a member of that time may still run.
        if has_run && origin == Origin::Empty {
            return Verdict::Forgotten;
        }
        if self.has_quorum_with(&without) && !self.voters.is_empty() && origin != Origin::Converted
        {
            return Verdict::Admitted { floor: (0, 0) };
        }
        if has_run {
            return if self.is_outvoted(&with_history) {
                Verdict::Forgotten
            } else {
                Verdict::Wait
            };
        }
        if self.is_outvoted(&foreign) {
            return Verdict::Outsider;
        }

        // A member is ready only once a quorum has its name. Another quorum without it, or all the
        // others, include a member that would know.
        let newest = with_history.iter().max_by_key(|report| report.last());
        let voters: Vec<pb::KnownMember> = newest
            .map_or_else(|| self.voters.to_vec(), |report| report.voters().cloned().collect());
        let has_quorum = self.count(&voters, &with_history) > voters.len() / 2;
        let others = voters.iter().filter(|voter| voter.id != me).count();
        if has_quorum || !voters.is_empty() && self.count(&voters, &ours) == others {
            // It may have acknowledged entries before it was ready, as etcd's members have before they
            // stopped. The furthest reporter has those.
            let floor = ours.iter().map(|report| report.last()).max().unwrap_or_default();
            return Verdict::Admitted { floor };
        }
        Verdict::Wait
    }

    /// True if those `reports` that have a history leave this member's voters no quorum, and have one themselves.
    pub fn is_outvoted(&self, reports: &[&Report]) -> bool {
        let running: Vec<&Report> =
            reports.iter().copied().filter(|report| report.standing.has_history).collect();
        let has_quorum = running.iter().any(|report| has_quorum(report, &running));
        let left = self.voters.len() - self.count(self.voters, &running);
        has_quorum && !self.voters.is_empty() && left <= self.voters.len() / 2
    }

    /// True if this member and the reporters are a majority of its voters.
    fn has_quorum_with(&self, reports: &[&Report]) -> bool {
        self.count(self.voters, reports) + 1 > self.voters.len() / 2
    }

    /// Number of the other `voters` from whose addresses one of the `reports` came.
    fn count(&self, voters: &[pb::KnownMember], reports: &[&Report]) -> usize {
        let others = voters.iter().filter(|voter| voter.id != self.identity.member_id);
        others.filter(|voter| is_among(voter, reports)).count()
    }
}

impl Known {
    /// True if the reporter is of another cluster, or one of the two has met another directory in the other's place.
    pub(super) fn is_foreign(&self, identity: Identity, report: &Report) -> bool {
        let told = report.directory_of(identity.member_id);
        self.is_founded_apart(identity, report) || told.is_some_and(|told| told != self.own)
    }

    /// True if the reporter's cluster was restored or created anew, also under this one's ids.
    pub(super) fn is_founded_apart(&self, identity: Identity, report: &Report) -> bool {
        let id = report.standing.member_id;
        let directories = self.peers.get(&id).zip(report.directory_of(id));
        report.cluster_id != identity.cluster_id
            || directories.is_some_and(|(noted, told)| *noted != told)
    }
}

/// The newest report of a voter that has a leader, and with which a majority of its voters agrees on that.
///
/// One of `cluster_id` goes first, since another cluster may have got the address of a former peer.
pub(super) fn serving_quorum(reports: &[Report], cluster_id: u64) -> Option<&Report> {
    let is_confirmed = |report: &&Report| {
        let agrees = |other: &&Report| {
            other.cluster_id == report.cluster_id && other.leader() == report.leader()
        };
        let agreeing: Vec<&Report> = reports.iter().filter(agrees).collect();
        report.is_of_voter() && report.leader().is_some() && has_quorum(report, &agreeing)
    };
    reports
        .iter()
        .filter(is_confirmed)
        .max_by_key(|report| (report.cluster_id == cluster_id, report.last()))
}

/// True if `reports` have come from a majority of the voters that `report` names.
fn has_quorum(report: &Report, reports: &[&Report]) -> bool {
    report.voters().filter(|voter| is_among(voter, reports)).count() > report.voters().count() / 2
}

fn is_among(member: &pb::KnownMember, reports: &[&Report]) -> bool {
    reports.iter().flat_map(|report| &report.urls).any(|url| member.peer_urls.contains(url))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub const IDENTITY: Identity = Identity { cluster_id: 9, member_id: 1 };
    const FOUNDER: Verdict = Verdict::Admitted { floor: (0, 0) };

    pub fn voters(count: usize) -> Vec<pb::KnownMember> {
        let voter =
            |id| pb::KnownMember { id, peer_urls: vec![format!("m{id}")], ..Default::default() };
        (1..=count as u64).map(voter).collect()
    }

    /// One letter for each of the members 2, 3, …: `-` is silent, `b` blank, `h` has a history, `k` also knows
    /// that member 1 has run, and `f` has the history of another cluster.
    pub fn reports(letters: &str) -> Vec<Report> {
        let report = |(letter, id): (char, u64)| {
            let mut members = voters(letters.len() + 1);
            if letter == 'k' {
                members[0].name = "one".into();
                members[0].client_urls = vec!["one".into()];
            }
            let standing = pb::Standing {
                member_id: id,
                has_history: letter != 'b',
                last: Some(pb::LogId { term: u64::from(letter != 'b'), index: id }),
                logged: members.clone(),
                ..Default::default()
            };
            let cluster_id = if letter == 'f' { 8 } else { 9 };
            Report { urls: vec![format!("m{id}")], cluster_id, applied: members, standing }
        };
        letters.chars().zip(2..).filter(|(letter, _)| *letter != '-').map(report).collect()
    }

    #[test]
    fn a_blank_member_takes_part_only_if_it_cannot_have_lost_a_log() {
        use Origin::{Converted, Empty, Restored};
        for (origin, letters, expected) in [
            (Empty, "--", Verdict::Wait),
            (Empty, "b-", FOUNDER),
            (Empty, "b---", Verdict::Wait),
            (Empty, "bb--", FOUNDER),
            // The one that answers may have missed this member's whole life.
            (Empty, "h-", Verdict::Wait),
            (Empty, "hh", Verdict::Admitted { floor: (1, 3) }),
            (Empty, "h", Verdict::Admitted { floor: (1, 2) }),
            (Empty, "hhh-", Verdict::Admitted { floor: (1, 4) }),
            (Empty, "hhb-", Verdict::Wait),
            (Empty, "hhhb", Verdict::Admitted { floor: (1, 4) }),
            (Empty, "k-", Verdict::Forgotten),
            (Empty, "kb", Verdict::Forgotten),
            (Empty, "f-", Verdict::Wait),
            (Empty, "ff", Verdict::Outsider),
            (Restored, "kb", FOUNDER),
            (Restored, "fb", FOUNDER),
            (Restored, "k-", Verdict::Wait),
            (Restored, "kk", Verdict::Forgotten),
            (Restored, "hh", Verdict::Admitted { floor: (1, 3) }),
            (Converted, "b-", Verdict::Wait),
            (Converted, "bb", Verdict::Admitted { floor: (0, 3) }),
            (Converted, "hh", Verdict::Admitted { floor: (1, 3) }),
        ] {
            let voters = voters(letters.len() + 1);
            let subject = Subject { identity: IDENTITY, voters: &voters };
            assert_eq!(
                subject.judge_blank(origin, &reports(letters)),
                expected,
                "{origin:?} {letters}"
            );
        }
    }

    #[test]
    fn a_quorum_of_the_own_cluster_goes_before_a_newer_one_of_another() {
        let mut reports = reports("hhhf");
        reports.iter_mut().for_each(|report| report.standing.leader = 2);
        reports[3].standing.logged.retain(|member| member.id == 5);
        let found = |cluster_id| {
            serving_quorum(&reports, cluster_id).map(|report| report.standing.member_id)
        };
        assert_eq!(found(IDENTITY.cluster_id), Some(4));
        assert_eq!(found(7), Some(5));
    }

    #[test]
    fn a_joining_member_founds_nothing() {
        let subject = Subject { identity: IDENTITY, voters: &[] };
        for (letters, expected) in [
            ("--", Verdict::Wait),
            ("bb", Verdict::Wait),
            ("hh", Verdict::Admitted { floor: (1, 3) }),
        ] {
            assert_eq!(
                subject.judge_blank(Origin::Empty, &reports(letters)),
                expected,
                "{letters}"
            );
        }
    }
}
