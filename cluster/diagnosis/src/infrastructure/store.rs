//! The store: its quorum, its members and its room.

use local::health::{Contact, Member, Server};
use local::output::size;

use super::findings::{Findings, listed};
use super::summary::newest_view;
use crate::{Problem, Rank};

/// The members are asked at slightly different times, so a busy store always shows some lag.
const MAX_LAG: u64 = 5000;
const NEARLY_FULL_PERCENT: u64 = 90;
const LEAST_FREE_DISK_BYTES: u64 = 64 << 20;

pub(super) fn check(findings: &mut Findings) {
    let known = findings.problems.len();
    if split(findings) || lost_quorum(findings) {
        // It stops the whole cluster, so it comes before the single nodes.
        findings.problems.rotate_left(known);
    } else {
        lost_members(findings);
    }
    let facts = findings.facts;
    for server in facts.processes() {
        alarms(findings, server);
        if let Some(member) = &server.member {
            warnings(findings, server, member);
        }
    }
}

/// During an election members differ on the leader too, but they still list each other.
fn split(findings: &mut Findings) -> bool {
    let views =
        findings.facts.answered().filter_map(|server| Some((server, server.member.as_ref()?)));
    let led: Vec<_> = views.filter(|(_, view)| view.leader.is_some()).collect();
    for (server, view) in &led {
        let stranger = led.iter().find(|(other, theirs)| {
            let is_listed =
                view.voters.contains(&other.name) || view.learners.contains(&other.name);
            view.cluster_id != theirs.cluster_id || view.leader != theirs.leader && !is_listed
        });
        if let Some((other, _)) = stranger {
            let message = format!(
                "{} and {} have become two clusters, each with a leader and with writes that the other lacks; back up \
                 both, stop one side, and join its servers again with new data directories",
                server.name, other.name
            );
            findings.add_once(Problem::new(
                "store",
                "Split",
                &message,
                "coracle backup  # on a server of each side",
            ));
            return true;
        }
    }
    false
}

fn lost_quorum(findings: &mut Findings) -> bool {
    let facts = findings.facts;
    let Some(asked) = facts.processes().next() else { return false };
    let Some(fault) = &asked.store_fault else { return false };
    if facts.processes().any(|server| server.store_fault.is_none()) {
        return false;
    }
    let silent = facts.servers.iter().filter(|server| server.contact == Contact::Silent);
    let silent: Vec<&str> = silent.map(|server| server.name.as_str()).collect();
    let message = match newest_view(&facts.servers) {
        // The read was only slow.
        Some(view) if view.leader.is_some() && silent.len() * 2 < view.voters.len() => {
            return false;
        }
        Some(view) if !silent.is_empty() => format!(
            "it has no quorum, for which {} of its {} voters must reach each other, and {} gets no answer from {}; \
             start or reconnect them, or if they are lost for good, stop the rest and run `coracle server recover` on one",
            view.voters.len() / 2 + 1,
            view.voters.len(),
            asked.name,
            listed(&silent),
        ),
        _ => format!("it serves no reads, as when most servers are down: {fault}"),
    };
    findings.add_once(Problem::new(
        "store",
        "Unavailable",
        &message,
        &findings.logs(asked, "store"),
    ));
    true
}

fn lost_members(findings: &mut Findings) {
    let servers = &findings.facts.servers;
    let newest = newest_view(servers);
    let head = newest.map_or(0, |view| view.applied_index);
    let is_led = newest.is_some_and(|view| view.leader.is_some());
    let serving = servers.iter().filter(|server| server.contact != Contact::Silent).count();
    for server in servers {
        // A learner is a server that is still joining.
        if newest.is_some_and(|view| view.learners.contains(&server.name)) {
            continue;
        }
        let command = findings.logs(server, "");
        if server.contact == Contact::Silent {
            let message = format!(
                "its server does not answer at {}, which leaves {serving} of {}; start or reconnect it",
                server.address,
                servers.len()
            );
            findings.explain(&server.name, "ServerDown", &message, &command);
        }
        let Some(member) = server.member.as_ref().filter(|_| server.store_fault.is_some()) else {
            continue;
        };
        let lag = head.saturating_sub(member.applied_index);
        if is_led && member.leader.is_none() {
            let message = "its member of the store does not reach the leader; check the peer port between the servers";
            findings.explain(&server.name, "NoLeader", message, &command);
        } else if lag > MAX_LAG {
            let message = format!(
                "its member of the store is {lag} entries behind, so its reads wait; check its disk and its network"
            );
            findings.explain(&server.name, "Lagging", &message, &command);
        }
    }
}

fn alarms(findings: &mut Findings, server: &Server) {
    for alarm in &server.alarms {
        let message = if alarm == "NOSPACE" {
            "it is read-only, because a disk or its quota is full: remove files from the disk, such as those of a \
             persistent volume, or delete objects to get below the quota"
        } else {
            "it takes no writes, because a value is lost or the data of its members differs"
        };
        findings.add_once(Problem::new("store", alarm, message, &findings.logs(server, "store")));
    }
}

fn warnings(findings: &mut Findings, server: &Server, member: &Member) {
    let logs = findings.logs(server, "store");
    let counts = format!(
        "{} get --raw /metrics | grep ^apiserver_storage_objects",
        findings.commands.kubectl
    );
    let mut warn = |reason: &str, message: String, command: &str| {
        let message = findings.on(server, &message);
        findings.add_once(Problem::new("store", reason, &message, command).ranked(Rank::Warning));
    };
    if let Some(repairs @ 1..) = member.repairs {
        let message = format!(
            "it has repaired damaged values since its start ({repairs}); check the disk, and make a backup"
        );
        warn("Repaired", message, &logs);
    }
    if !server.alarms.is_empty() {
        return;
    }
    if let Some(quota) =
        member.quota_bytes.filter(|quota| member.used_bytes > quota / 100 * NEARLY_FULL_PERCENT)
    {
        let message = format!(
            "it uses {}, and turns read-only at {}; delete objects, or raise --quota-backend-bytes",
            size(member.used_bytes),
            size(quota)
        );
        warn("QuotaNearlyFull", message, &counts);
    }
    if let Some(free) = member.free_disk_bytes.filter(|free| *free < LEAST_FREE_DISK_BYTES) {
        let message = format!(
            "its disk has {} left, and it turns read-only when that is used up",
            size(free)
        );
        warn("DiskNearlyFull", message, "coracle image prune  # on that server");
    }
}
