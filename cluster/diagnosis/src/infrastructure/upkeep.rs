//! Certificates, backups and the history, whose faults go unnoticed until they are needed.

use std::time::Duration;

use local::data_dir::Entry;
use local::health::{Certificate, Server};
use local::quote;

use super::findings::{Findings, span};
use crate::{Kind, Problem, Rank, Reference, roughly};

const EXPIRY_NOTICE: Duration = Duration::from_secs(30 * 86_400);
/// Time that a backup may take.
const BACKUP_GRACE: Duration = Duration::from_secs(3600);
/// `backup --every` may fail while its cluster stops or starts, and tries again after a minute.
const RETRY_GRACE: Duration = Duration::from_secs(120);
/// A history that reaches back this far still serves to undo a mistake.
const LEAST_REACH: Duration = Duration::from_secs(3600);
const BACKUP: &str = "the scheduled backup";

pub(super) fn check(findings: &mut Findings) {
    let facts = findings.facts;
    for server in facts.processes() {
        let command = findings.logs(server, "certificates");
        certificates(findings, &server.certificates, &findings.on(server, ""), &command);
        backups(findings, server);
    }
    for probe in &facts.probes.nodes {
        let command = format!("coracle logs --tail 30  # on {}", quote(&probe.name));
        certificates(findings, &probe.certificates, &format!("on {}, ", probe.name), &command);
    }
    for order in &facts.probes.failed_orders {
        let command = findings
            .commands
            .on("describe", &Reference::new(Kind::Secret, "kube-system", &order.secret));
        let problem = Problem::new(
            &format!("certificate {}", order.host),
            "CertificateFailed",
            &order.cause,
            &command,
        );
        findings.add_once(problem.ranked(Rank::Failure));
    }
    history(findings);
}

/// Renewal comes with a third of the lifetime left, so a certificate with less than a quarter has missed it.
/// Those of one host are renewed together, and share a line.
fn certificates(findings: &mut Findings, all: &[Certificate], place: &str, command: &str) {
    let now = findings.now.as_second();
    let late = all.iter().filter(|one| {
        span(now, one.not_after) < (span(one.not_before, one.not_after) / 4).min(EXPIRY_NOTICE)
    });
    let Some(first) = late.clone().min_by_key(|one| one.not_after) else { return };
    let (message, rank) = if first.not_after < now {
        (format!("{place}it expired {} ago", roughly(span(first.not_after, now))), Rank::Cluster)
    } else {
        let left = roughly(span(now, first.not_after));
        (format!("{place}it expires in {left}, and has not been renewed"), Rank::Warning)
    };
    let mut problem =
        Problem::new(&format!("certificate {}", first.name), "Expiring", &message, command);
    problem.similar = late.count() - 1;
    findings.add_once(problem.ranked(rank));
}

/// A cluster without a schedule needs no backup, and none is missed while it is stopped.
fn backups(findings: &mut Findings, server: &Server) {
    if server.faults.iter().any(|fault| fault.subject == BACKUP) {
        return;
    }
    let note = &server.backups;
    let last = match note.last {
        Some(last) => format!("the last backup is {} old", roughly(span(last, server.time))),
        None => "no backup is known".to_owned(),
    };
    let waited = span(note.last.unwrap_or_default().max(server.started), server.time);
    let is_late = |every| waited.saturating_sub(BACKUP_GRACE) > Duration::from_secs(every);
    let journal = format!(
        "journalctl -u 'coracle*backup*' -n 30  # if you have ended these backups, remove {} from the data directory",
        Entry::LastBackup.name()
    );
    let failure = note.failure.as_ref().filter(|_| span(server.started, server.time) > RETRY_GRACE);
    let (reason, cause, command) = if let Some(failure) = failure {
        ("BackupFailed", format!("`coracle backup --every` has failed: {failure}"), journal)
    } else if note.every_seconds.is_some_and(is_late) {
        ("BackupOverdue", "`coracle backup --every` has ended or hangs".to_owned(), journal)
    } else if server.backup_due.is_some_and(|due| span(due, server.time) > BACKUP_GRACE) {
        (
            "BackupOverdue",
            "the one of --backup-schedule has not finished".to_owned(),
            findings.logs(server, "backups"),
        )
    } else {
        return;
    };
    let message = findings.on(server, &format!("{last}, and {cause}"));
    findings.add_once(Problem::new(BACKUP, reason, &message, &command).ranked(Rank::Warning));
}

/// A history begins during a server's start. A later beginning is a loss, unless the records have expired or were purged.
fn history(findings: &mut Findings) {
    let facts = findings.facts;
    let (Some(begins), Some(asked)) = (facts.history_begins, facts.servers.first()) else { return };
    let begins = begins.as_second();
    let reach = span(begins, asked.time);
    let is_lost = facts.answered().all(|server| {
        let max_age = Duration::from_secs(server.history_max_age_seconds.unwrap_or_default());
        let is_unwanted =
            server.member.as_ref().is_some_and(|member| member.last_erasure < Some(begins));
        is_unwanted
            && begins > server.started
            && reach < LEAST_REACH.min(max_age / 2)
            && server.alarms.is_empty()
    });
    if is_lost {
        let message = format!(
            "it has lost records, and has all deletions only of the last {}, so earlier ones may not be undone; make \
             room in the store and on its disk, or raise --history-max-size",
            roughly(reach)
        );
        let command = format!("coracle history -A {}", findings.commands.choice);
        findings.add_once(
            Problem::new("history", "HistoryLost", &message, &command).ranked(Rank::Warning),
        );
    }
}
