//! Components that fail, and inputs that they run without.

use std::time::Duration;

use local::health::Server;

use super::findings::{Findings, span};
use crate::fields::{revision, text};
use crate::{Kind, Problem, Rank, Reference, roughly};

/// Time for which a part's failure is a problem, although it runs again.
const FAILURE_SHOWN: Duration = Duration::from_secs(600);
const SYSTEM: &str = "kube-system";
const CUSTOM_COREFILE: &str = "coredns-custom";

pub(super) fn check(findings: &mut Findings) {
    let facts = findings.facts;
    for server in facts.processes() {
        failures(findings, server);
        for fault in &server.faults {
            let command = findings.logs(server, &fault.part);
            let problem = Problem::new(
                &fault.subject,
                &fault.reason,
                &findings.on(server, &fault.message),
                &command,
            );
            let is_upkeep = matches!(fault.part.as_str(), "backups" | "certificates" | "apiserver");
            findings.add_once(problem.ranked(if is_upkeep {
                Rank::Warning
            } else {
                Rank::Configuration
            }));
        }
    }
    corefile(findings);
}

fn failures(findings: &mut Findings, server: &Server) {
    for part in &server.parts {
        let (Some(time), Some(cause)) = (part.failed_at, &part.last_failure) else { continue };
        let ago = span(time, server.time);
        if part.running && ago >= FAILURE_SHOWN {
            continue;
        }
        let (reason, rank) =
            if part.running { ("Restarted", Rank::Failure) } else { ("Down", Rank::Cluster) };
        let message =
            format!("it failed {} ago (restarts: {}): {cause}", roughly(ago), part.restarts);
        let command = findings.logs(server, &part.name);
        let problem = Problem::new(
            &format!("part {}", part.name),
            reason,
            &findings.on(server, &message),
            &command,
        );
        findings.add_once(problem.ranked(rank));
    }
}

/// A refusal stands until one of the two ConfigMaps is written after it.
fn corefile(findings: &mut Findings) {
    let state = findings.state;
    let subject = Reference::new(Kind::ConfigMap, SYSTEM, "coredns");
    let Some(map) = state.find(&subject) else { return };
    let refusals =
        state.within(Kind::Event, SYSTEM).filter(|event| event["reason"] == "InvalidCorefile");
    let Some(refusal) = refusals.max_by_key(|event| revision(event)) else { return };
    let message = text(refusal, "/message");
    let is_custom = message.contains("custom/");
    let is_mended = match state.get(Kind::ConfigMap, SYSTEM, CUSTOM_COREFILE) {
        Some(custom) => revision(custom) > revision(refusal),
        // The fault was in a key of a ConfigMap that has been deleted.
        None => is_custom,
    };
    if !is_mended && revision(map) < revision(refusal) {
        let subject = if is_custom {
            Reference::new(Kind::ConfigMap, SYSTEM, CUSTOM_COREFILE)
        } else {
            subject
        };
        let command = findings.commands.on("edit", &subject);
        let problem = Problem::about(
            subject,
            "InvalidCorefile",
            &format!("DNS refuses it: {message}"),
            &command,
        );
        findings.problems.push(problem.ranked(Rank::Configuration));
    }
}
