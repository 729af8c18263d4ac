//! Decides from the other members' reports if a member belongs to its cluster. The decision is a pure function.
//!
//! A *blank* member has no leader's entry: it is new, restored, or has lost its disk, and cannot tell which.
//! If it had lost its disk, its vote could elect a member that lacks acknowledged writes. So it takes no part
//! until the reports rule that out. Silence is no consent.
//!
//! A member with a log leaves once the members at its peers' addresses have gone on with another history.

use store_proto::peer as pb;

use super::directories::{BLANK, Known};
use super::report::{Published, Report};
use crate::mvcc::Identity;

/// The state in which a blank member begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Empty,
    /// A snapshot, which is the same on all members with this cluster id.
    Restored,
    /// The directory of a stopped etcd, whose members may have stopped at different entries.
    Etcd,
}

impl Origin {
    pub fn published(self) -> Published {
        match self {
            Self::Empty => Published::Name,
            Self::Restored | Self::Etcd => Published::ClientUrls,
        }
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
        let published = origin.published();
        let (ours, foreign): (Vec<&Report>, Vec<&Report>) =
            reports.iter().partition(|report| report.answer.cluster_id == self.identity.cluster_id);
        let (with_history, without): (Vec<&Report>, Vec<&Report>) =
            ours.iter().partition(|report| report.has_history(published));
        let has_run = ours.iter().any(|report| report.has_seen_run(me, published));

        // The same snapshot may have been restored before, and a member of that time may still run.
        if has_run && origin == Origin::Empty {
            return Verdict::Forgotten;
        }
        let founds = self.count(self.voters, &without) + 1 > self.voters.len() / 2;
        if founds && !self.voters.is_empty() && origin != Origin::Etcd {
            return Verdict::Admitted { floor: (0, 0) };
        }
        if has_run {
            let is_outvoted = self.is_outvoted(&with_history, published);
            return if is_outvoted { Verdict::Forgotten } else { Verdict::Wait };
        }
        if self.is_outvoted(&foreign, published) {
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

    /// True if a member with a log has to leave.
    pub fn is_outsider(&self, known: &Known, reports: &[Report]) -> bool {
        let is_apart =
            |report: &&Report| self.is_foreign(known, report) || self.is_stranger(report);
        self.is_outvoted(&reports.iter().filter(is_apart).collect::<Vec<_>>(), Published::Name)
    }

    /// True if the reporter votes in a membership without this member, and is none of this member's voters.
    ///
    /// Both were replaced then, so neither has noted the other's directory. Nor does a call tell this member that it
    /// was removed, since it asks for the reporter's predecessor.
    fn is_stranger(&self, report: &Report) -> bool {
        report.answer.standing.as_ref().is_some_and(|standing| {
            let is_reporter = |member: &pb::KnownMember| member.id == standing.member_id;
            report.voters().any(is_reporter)
                && !self.voters.iter().any(is_reporter)
                && report.logged().iter().all(|member| member.id != self.identity.member_id)
        })
    }

    /// True if the reporter is of another cluster, or one of the two has met another directory in the other's place.
    pub fn is_foreign(&self, known: &Known, report: &Report) -> bool {
        let differ = |noted: Option<u64>, told: Option<u64>| noted.is_some() && noted != told;
        let own = Some(known.own).filter(|own| *own != BLANK);
        let is_another = report.answer.standing.as_ref().is_some_and(|standing| {
            let told = report.directory_of(standing.member_id);
            told.is_some() && differ(known.peers.get(&standing.member_id).copied(), told)
        });
        report.answer.cluster_id != self.identity.cluster_id
            || differ(report.directory_of(self.identity.member_id), own)
            || is_another
    }

    /// True if those `reports` that have a history leave this member's voters no quorum, and have one themselves.
    fn is_outvoted(&self, reports: &[&Report], published: Published) -> bool {
        let running: Vec<&Report> =
            reports.iter().copied().filter(|report| report.has_history(published)).collect();
        let has_quorum = running.iter().any(|report| {
            let answers = |voter: &&pb::KnownMember| is_among(voter, &running);
            report.voters().filter(answers).count() > report.voters().count() / 2
        });
        let left = self.voters.len() - self.count(self.voters, &running);
        has_quorum && !self.voters.is_empty() && left <= self.voters.len() / 2
    }

    /// Number of the other `voters` from whose addresses one of the `reports` came.
    fn count(&self, voters: &[pb::KnownMember], reports: &[&Report]) -> usize {
        let others = voters.iter().filter(|voter| voter.id != self.identity.member_id);
        others.filter(|voter| is_among(voter, reports)).count()
    }
}

fn is_among(member: &pb::KnownMember, reports: &[&Report]) -> bool {
    reports.iter().any(|report| report.is_from(&member.peer_urls))
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDENTITY: Identity = Identity { cluster_id: 9, member_id: 1 };
    const FOUNDER: Verdict = Verdict::Admitted { floor: (0, 0) };

    fn voters(count: usize) -> Vec<pb::KnownMember> {
        let voter =
            |id| pb::KnownMember { id, peer_urls: vec![format!("m{id}")], ..Default::default() };
        (1..=count as u64).map(voter).collect()
    }

    /// One letter for each of the members 2, 3, …: `-` is silent, `b` blank, `h` has a history, `k` also knows
    /// that member 1 has run, `o` is `k` on 0.2.0, and `f` has the history of another cluster.
    fn reports(letters: &str) -> Vec<Report> {
        let report = |(letter, id): (char, u64)| {
            let mut members = voters(letters.len() + 1);
            if matches!(letter, 'k' | 'o') {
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
            let answer = pb::MembersAnswer {
                cluster_id: if letter == 'f' { 8 } else { 9 },
                members,
                standing: (letter != 'o').then_some(standing),
                ..Default::default()
            };
            Report { urls: vec![format!("m{id}")], answer }
        };
        letters.chars().zip(2..).filter(|(letter, _)| *letter != '-').map(report).collect()
    }

    #[test]
    fn a_blank_member_takes_part_only_if_it_cannot_have_lost_a_log() {
        use Origin::{Empty, Etcd, Restored};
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
            (Empty, "o-", Verdict::Forgotten),
            (Empty, "kb", Verdict::Forgotten),
            (Empty, "f-", Verdict::Wait),
            (Empty, "ff", Verdict::Outsider),
            (Restored, "kb", FOUNDER),
            (Restored, "fb", FOUNDER),
            (Restored, "k-", Verdict::Wait),
            (Restored, "kk", Verdict::Forgotten),
            (Restored, "hh", Verdict::Admitted { floor: (1, 3) }),
            (Etcd, "b-", Verdict::Wait),
            (Etcd, "bb", Verdict::Admitted { floor: (0, 3) }),
            (Etcd, "hh", Verdict::Admitted { floor: (1, 3) }),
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

    #[test]
    fn only_a_quorum_with_another_history_ends_a_member() {
        let known = Known { own: 10, peers: [(2, 20), (3, 30)].into() };
        for (letters, directories, expected) in [
            ("hh", [20, 30], false),
            ("hh", [21, 30], false),
            ("hh", [21, 31], true),
            // Wiped, and no cluster yet.
            ("bb", [BLANK, BLANK], false),
            ("f-", [21, 31], false),
            ("ff", [BLANK, BLANK], true),
        ] {
            let mut reports = reports(letters);
            for (at, report) in reports.iter_mut().enumerate() {
                let standing = report.answer.standing.as_mut().expect("it is of this release");
                standing.logged[at + 1].directory = directories[at];
            }
            let subject = Subject { identity: IDENTITY, voters: &voters(3) };
            assert_eq!(
                subject.is_outsider(&known, &reports),
                expected,
                "{letters} {directories:?}"
            );
        }
    }

    #[test]
    fn successors_of_its_peers_end_a_member_only_if_it_was_replaced_too() {
        let known = Known { own: 10, peers: [(2, 20), (3, 30)].into() };
        // The ids that the others have at the three addresses, and their own directories.
        for (ids, directories, expected) in [
            ([4, 5, 6], [50, 60], true),
            ([4, 2, 6], [21, 60], true),
            ([1, 5, 6], [50, 60], false),
            // Member 2 tells it that it was removed.
            ([4, 2, 6], [20, 60], false),
        ] {
            let mut reports = reports("hh");
            for (at, report) in reports.iter_mut().enumerate() {
                let standing = report.answer.standing.as_mut().expect("it is of this release");
                standing.logged.iter_mut().zip(ids).for_each(|(member, id)| member.id = id);
                standing.member_id = ids[at + 1];
                standing.logged[at + 1].directory = directories[at];
            }
            let subject = Subject { identity: IDENTITY, voters: &voters(3) };
            assert_eq!(subject.is_outsider(&known, &reports), expected, "{ids:?} {directories:?}");
        }
    }
}
