//! Liveness check: after the faults have ended, every member must serve again within a time limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use store::KeyRange;

use super::clients::{ClientContext, ask};
use super::member::{Member, Status};
use super::network::{MILLI, Nanos};
use super::watchers::follow_to;
use crate::history::{Body, Outcome, Put, Range, Request, Response};

/// Simulated time in which a cluster without faults must serve at every member: some election
/// timeouts, a request timeout for requests from before, and a snapshot for lagging members.
pub const BOUND: Nanos = 30_000 * MILLI;
/// Timeout of one probe.
const TIMEOUT: Duration = Duration::from_millis(2000);
const PAUSE: Duration = Duration::from_millis(50);

/// Client ids of the probes and of the final reads.
const PROBE_CLIENT: u64 = 900;
const FINAL_READ_CLIENT: u64 = 901;

/// The reason why the cluster has not recovered yet; `None` when it has.
pub fn missing(members: &[Member]) -> Option<String> {
    let facts: Vec<_> =
        members.iter().filter_map(|member| Some((member, member.facts()?))).collect();
    let Some((_, leader)) = facts.iter().find(|(_, facts)| facts.leads) else {
        return Some("no leader".into());
    };
    for member in members.iter().filter(|member| !member.removed) {
        let Some(facts) = member.facts() else {
            if member.founder {
                return Some(format!("{} does not run: {:?}", member.name, member.status()));
            }
            continue; // It was added, but may never have joined.
        };
        if member.is_outsider {
            return Some(format!("{} runs with the directory of another history", member.name));
        }
        if !leader.voters.contains(&facts.member_id) {
            if member.founder {
                return Some(format!("{} has no vote", member.name));
            }
            continue;
        }
        if facts.applied_index < leader.applied_index {
            return Some(format!(
                "{} has applied {} of {}",
                member.name, facts.applied_index, leader.applied_index
            ));
        }
    }
    None
}

/// Writes at every member that must serve.
pub async fn probe(
    clients: ClientContext,
    members: Vec<(String, String)>,
    served: Arc<AtomicBool>,
) {
    let mut number = 0;
    for (name, url) in members {
        // A member whose removal was in progress need not serve.
        while clients.has(&name) {
            number += 1;
            let put =
                Put { key: "probe".into(), value: format!("probe{number}"), ..Put::default() };
            let request = Request::Put(put);
            let op = clients.recorder.invoke(PROBE_CLIENT, name.clone(), request.clone());
            let outcome = ask(&clients.network, PROBE_CLIENT, &url, request, TIMEOUT).await;
            let done = matches!(outcome, Outcome::Done(_));
            clients.recorder.returned(op, outcome);
            if done {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    served.store(true, Ordering::SeqCst);
}

/// Reads all keys at every member, and watches all events up to the last revision.
pub async fn close(
    clients: ClientContext,
    members: Vec<(String, String)>,
    closed: Arc<AtomicBool>,
) {
    let mut last = 0;
    for (name, url) in &members {
        while clients.has(name) {
            let all = "\0".to_owned();
            let range = Range { key: all.clone(), end: Some(all), ..Range::default() };
            let request = Request::Range(range);
            let op = clients.recorder.invoke(FINAL_READ_CLIENT, name.clone(), request.clone());
            let outcome = ask(&clients.network, FINAL_READ_CLIENT, url, request, TIMEOUT).await;
            let revision = match &outcome {
                Outcome::Done(Response { revision, body: Body::Range { .. } }) => Some(*revision),
                _ => None,
            };
            clients.recorder.returned(op, outcome);
            if let Some(revision) = revision {
                last = revision;
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    let range = KeyRange::prefix("");
    for (name, url) in &members {
        follow_to(&clients, FINAL_READ_CLIENT, (name, url), &range, last).await;
    }
    closed.store(true, Ordering::SeqCst);
}

/// Members that must serve: running voters.
pub fn serving(members: &[Member]) -> Vec<(String, String)> {
    let voters: Vec<u64> = members
        .iter()
        .filter_map(Member::facts)
        .find(|facts| facts.leads)
        .map(|facts| facts.voters)
        .unwrap_or_default();
    let serves = |member: &&Member| {
        member.status() == Status::Running
            && member.facts().is_some_and(|facts| voters.contains(&facts.member_id))
    };
    members.iter().filter(serves).map(|member| (member.name.clone(), member.url.clone())).collect()
}
