//! The first start of a member with `--initial-cluster-state existing`: it takes its ids from the running cluster.
//!
//! If the member at its peer URLs has run before, the directory was lost, and with it that member's votes. The
//! leader then replaces that member by a new one in a single change. Rejected: a removal and an addition, between
//! which a crash would leave a member that no start can mend.

use std::collections::BTreeSet;
use std::time::Duration;

use base::order::CollectOrdered;
use futures::StreamExt;
use store_proto::peer as pb;
use store_proto::peer::change_members::Change;
use store_proto::peer::question::Question;
use store_state::failpoint;
use tokio::time::Instant;

use super::Refusal;
use super::admission::Origin;
use super::bootstrap::{other_initial_members, refuse_etcd};
use super::report::{Report, ask_each};
use crate::Error;
use crate::config::{Config, InitialMember};
use crate::mvcc::Identity;
use crate::open_error::OpenError;
use crate::peer::{CallerIdentity, Network, wire};

/// Timeout of the first report, and of a replacement.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval of the log's reminder that a replacement waits for a quorum.
const WAITING_NOTICE: Duration = Duration::from_secs(10);

/// The next step of a member that has no directory.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    Join(Identity),
    /// Ask the leader at these URLs, if there is one, to replace the member `lost`.
    Replace {
        lost: Identity,
        leader: Option<Vec<String>>,
    },
}

/// Returns the ids of this member in the running cluster. A replacement waits for a quorum without a limit.
pub(super) async fn join(config: &Config, network: &dyn Network) -> Result<Identity, OpenError> {
    let refused = |reason| OpenError::Cluster { reason };
    let mut reports = gather(config, network).await.map_err(refused)?;
    let mut replacing = None;
    let mut next_notice = Instant::now();
    loop {
        let (lost, leader) = match decide(config, &reports, replacing).map_err(refused)? {
            Step::Join(identity) => return Ok(identity),
            Step::Replace { lost, leader } => (lost, leader),
        };
        replacing = Some(lost.member_id);
        if Instant::now() >= next_notice {
            next_notice = Instant::now() + WAITING_NOTICE;
            tracing::warn!(
                member = format_args!("{:x}", lost.member_id),
                "this member has run before, and its data directory is empty; it rejoins under a new ID as soon as \
                 the other members have a quorum. If they cannot have one, force a new cluster on one of them"
            );
        }
        if let Some(leader) = leader {
            replace(network, &leader, lost).await.map_err(refused)?;
        }
        tokio::time::sleep(config.cluster.heartbeat_interval).await;
        match gather(config, network).await {
            Ok(newer) => reports = newer,
            Err(_) => tokio::time::sleep(config.cluster.election_timeout).await,
        }
    }
}

/// The reports of the other initial members that are in a cluster: at least one.
async fn gather(config: &Config, network: &dyn Network) -> Result<Vec<Report>, String> {
    let mut outcomes = ask_each(network, other_initial_members(config), ASK_TIMEOUT);
    let mut reports = Vec::new();
    let mut last = "no other member is named".to_owned();
    let mut patience = ASK_TIMEOUT * 2;
    while let Ok(Some(outcome)) = tokio::time::timeout(patience, outcomes.next()).await {
        match outcome {
            Ok(report) if report.applied.is_empty() => {
                last = format!("{} is in no cluster yet", report.urls.join(","));
            }
            Ok(report) => {
                reports.push(report);
                patience = config.cluster.election_timeout;
            }
            Err((urls, status)) => last = format!("{}: {}", urls.join(","), status.message()),
        }
    }
    if reports.is_empty() {
        refuse_etcd(network, other_initial_members(config)).await?;
        return Err(format!("cannot fetch cluster info from peer urls: {last}"));
    }
    Ok(reports)
}

/// `replacing` is the member that earlier reports have shown to be lost, which these may not know. It also waives the
/// comparison with `--initial-cluster`, which may be as old as that member.
fn decide(config: &Config, reports: &[Report], replacing: Option<u64>) -> Result<Step, String> {
    let rank = |report: &&Report| (report.leader().is_some(), report.standing.membership_index);
    let newest = reports.iter().max_by_key(rank).expect("there is a report");
    let cluster_id = newest.cluster_id;
    let members = &newest.applied;
    let has_run = |member: &pb::KnownMember| {
        let mut ours = reports.iter().filter(|report| report.cluster_id == cluster_id);
        (replacing == Some(member.id)
            || ours.any(|report| report.has_seen_run(member.id, Origin::Empty)))
            && !failpoint!(BlankMemberVotes)
    };
    let initial = &config.cluster.initial;
    let is_me = |member: &&pb::KnownMember| {
        described(initial, member).is_some_and(|named| named.name == config.name)
    };
    // In the middle of a replacement both the lost and the new member are listed.
    let me = members.iter().filter(is_me).min_by_key(|member| has_run(member));
    if let Some(lost) = me.filter(|me| has_run(me)) {
        let leader = members
            .iter()
            .find(|member| Some(member.id) == newest.leader() && member.id != lost.id);
        let lost = Identity { cluster_id, member_id: lost.id };
        return Ok(Step::Replace { lost, leader: leader.map(|leader| leader.peer_urls.clone()) });
    }
    let wrong =
        |reason: String| Err(format!("error validating peerURLs {}: {reason}", shown(members)));
    // A start that was killed during its replacement has left no note of that.
    let is_resumed = me.is_some_and(|me| is_replacement(cluster_id, me.id));
    // Only an operator's list can be mistaken. One without names has come from the cluster.
    let is_of_flags = initial.iter().all(|member| !member.name.is_empty());
    if replacing.is_none() && !is_resumed && is_of_flags {
        if members.iter().map(|member| &member.peer_urls).collect_set().len() != initial.len() {
            return wrong("member count is unequal".into());
        }
        if let Some(member) = members.iter().find(|member| described(initial, member).is_none()) {
            let (id, urls) = (member.id, member.peer_urls.join(" "));
            return wrong(format!(
                "PeerURLs: no match found for existing member ({id:x}, [{urls}])"
            ));
        }
    }
    match me {
        Some(me) => Ok(Step::Join(Identity { cluster_id, member_id: me.id })),
        None => wrong(format!("member {:?} was not added to the cluster", config.name)),
    }
}

/// The id of a member that replaces a lost one. Its lower half is a checksum, which tells it from one of `member add`.
fn replacement_id(cluster_id: u64, random: u32) -> u64 {
    let checksum = crc32c::crc32c_append(random, &cluster_id.to_be_bytes());
    u64::from(random) << 32 | u64::from(checksum)
}

fn is_replacement(cluster_id: u64, id: u64) -> bool {
    id == replacement_id(cluster_id, (id >> 32) as u32)
}

/// The initial member with the peer URLs of `member`.
fn described<'a>(
    initial: &'a [InitialMember],
    member: &pb::KnownMember,
) -> Option<&'a InitialMember> {
    let urls: BTreeSet<&String> = member.peer_urls.iter().collect_set();
    initial.iter().find(|named| named.peer_urls.iter().collect_set() == urls)
}

/// Asks the leader for the replacement. Fails only if no further attempt can succeed; the next reports tell
/// the outcome.
async fn replace(network: &dyn Network, leader: &[String], lost: Identity) -> Result<(), String> {
    let id = replacement_id(lost.cluster_id, rand::random::<u32>().max(1));
    let replacement = pb::ReplaceMember { lost: lost.member_id, id };
    let change = pb::ChangeMembers { change: Some(Change::Replace(replacement)) };
    let caller = CallerIdentity {
        cluster_id: lost.cluster_id,
        from: lost.member_id,
        membership: u64::MAX,
        ..CallerIdentity::ANONYMOUS
    };
    let peer = network.peer(leader);
    let asking = peer.ask(caller, wire::question(Question::ChangeMembers(change)));
    let Ok(Err(status)) = tokio::time::timeout(ASK_TIMEOUT, asking).await else { return Ok(()) };
    match crate::remote::from_status(status) {
        Error::Membership(Refusal::PeerUrlExists) => Err(format!(
            "member {:x} runs at this member's peer URLs; check --name and --initial-cluster",
            lost.member_id
        )),
        error => {
            tracing::debug!(%error, "the lost member is not replaced yet");
            Ok(())
        }
    }
}

fn shown(members: &[pb::KnownMember]) -> String {
    let members =
        members.iter().map(|member| format!("({:x}, [{}])", member.id, member.peer_urls.join(" ")));
    members.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The step of member `b`, if member 1 at `a` reports members with these ids, URLs and names.
    fn step(members: &[(u64, &str, &str)], leader: Option<u64>) -> Result<Step, String> {
        step_while(None, members.len(), members, leader)
    }

    #[test]
    fn a_replacement_is_resumed_with_outdated_flags_and_an_added_member_is_not() {
        let start = |id| step(&[(1, "a", "a"), (id, "b", ""), (3, "c", "c")], Some(1));
        let member_id = replacement_id(9, 7);
        assert_eq!(start(member_id), Ok(Step::Join(Identity { cluster_id: 9, member_id })));
        assert!(start(member_id + 1).is_err_and(|error| error.contains("member count is unequal")));
    }

    /// The same during a replacement, if the reporter's log has only the first `logged` members.
    fn step_while(
        replacing: Option<u64>,
        logged: usize,
        members: &[(u64, &str, &str)],
        leader: Option<u64>,
    ) -> Result<Step, String> {
        let known = |(id, url, name): &(u64, &str, &str)| pb::KnownMember {
            id: *id,
            name: (*name).to_owned(),
            peer_urls: vec![(*url).to_owned()],
            ..Default::default()
        };
        let members: Vec<_> = members.iter().map(known).collect();
        let standing = pb::Standing {
            leader: leader.unwrap_or(0),
            logged: members[..logged].to_vec(),
            ..Default::default()
        };
        let mut config = Config { name: "b".into(), ..Config::default() };
        let initial =
            |name: &str| InitialMember { name: name.into(), peer_urls: vec![name.into()] };
        config.cluster.initial = vec![initial("a"), initial("b")];
        decide(
            &config,
            &[Report { urls: vec!["a".into()], cluster_id: 9, applied: members, standing }],
            replacing,
        )
    }

    #[test]
    fn a_joining_member_gets_its_id_from_the_cluster() {
        let joined = Ok(Step::Join(Identity { cluster_id: 9, member_id: 2 }));
        assert_eq!(step(&[(1, "a", "a"), (2, "b", "")], None), joined);
        assert_eq!(step(&[(1, "a", "a"), (7, "b", "b"), (2, "b", "")], Some(1)), joined);
        let count = step(&[(1, "a", "a")], None);
        assert!(count.is_err_and(|text| text.ends_with("member count is unequal")));
        let other = step(&[(1, "a", "a"), (2, "x", "")], None);
        assert!(other.is_err_and(|text| text.contains("no match found for existing member (2,")));
    }

    #[test]
    fn the_id_of_a_member_that_has_run_is_never_taken() {
        let members = [(1, "a", "a"), (2, "b", "b"), (3, "added later", "c")];
        let lost = Identity { cluster_id: 9, member_id: 2 };
        assert_eq!(
            step(&members, Some(1)),
            Ok(Step::Replace { lost, leader: Some(vec!["a".into()]) })
        );
        for leader in [0, 2] {
            assert_eq!(step(&members, Some(leader)), Ok(Step::Replace { lost, leader: None }));
        }
        // The leader has crashed in the replacement, and the one that answers has not applied it, or lags.
        let waits = Ok(Step::Replace { lost, leader: None });
        assert_eq!(step_while(None, 1, &members[..2], Some(0)), waits);
        assert_eq!(step_while(Some(2), 2, &[(1, "a", "a"), (2, "b", "")], Some(0)), waits);
    }
}
