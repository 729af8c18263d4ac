//! The report as text for a terminal, whole or as the summary of a failed command.

use base::order::Order;
use base::text::cut;
use local::output::{printable, table_text};
use serde_json::Value;

use super::model::{Change, ChangeKind, Entry, Field, Finding, Numbers, Refused, Report, UserKind};

/// Rows in a section of the whole report, and in one of the summary.
const ROWS: usize = 50;
const SUMMARY_ROWS: usize = 5;
/// Fields that a change shows, and characters of their values.
const FIELDS: usize = 4;
const VALUE_CHARS: usize = 40;

pub(super) fn whole(report: &Report) -> String {
    let sections = [
        totals(report),
        verdict(report),
        restarts(report, ROWS),
        requests(report),
        denials(report, ROWS),
        refusals(report, ROWS),
        loops(report, ROWS),
        findings("Writes that changed nothing", &report.unchanged_writes, ROWS),
        faults(report, ROWS),
        changes(report, ROWS),
        controller_log(report),
    ];
    join(sections)
}

/// Prints the likeliest causes of a command's failure on standard error, if the cluster saw any.
pub fn print_summary(report: &Report) {
    let summary = summary(report);
    let was_used = report.users.iter().any(|user| user.kind != UserKind::BuiltIn)
        || !report.controller_ends().is_empty();
    if was_used && !summary.is_empty() {
        eprint!("\ncoracle: the command failed. This is what its cluster saw:\n\n{summary}");
    }
}

pub(super) fn summary(report: &Report) -> String {
    join([
        restarts(report, SUMMARY_ROWS),
        denials(report, SUMMARY_ROWS),
        refusals(report, SUMMARY_ROWS),
        loops(report, SUMMARY_ROWS),
        changes(report, SUMMARY_ROWS),
    ])
}

fn join(sections: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(sections.into_iter().filter(|section| !section.is_empty())).join("\n")
}

fn totals(report: &Report) -> String {
    let all: u64 = report.users.iter().map(|user| user.requests).sum();
    let built_in: u64 = report.users_of(UserKind::BuiltIn).map(|user| user.requests).sum();
    let own =
        if built_in == 0 { String::new() } else { format!(", {built_in} by built-in components") };
    let mut text = format!("Requests in {:.1} s: {all}{own}\n", report.seconds);
    for sentence in report.dropped.sentences() {
        text += &format!("{sentence}\n");
    }
    text
}

fn verdict(report: &Report) -> String {
    let Some(run) = &report.run else { return String::new() };
    let mut text = line(&run.verdict) + &line(&format!("  {}", run.command));
    let differences = run.differences.join("\n");
    for (title, lines) in [
        ("End of the command's output", &run.output),
        ("Differences from the runs without faults", &differences),
    ] {
        if !lines.is_empty() {
            text += &format!("\n{title}\n");
            text.extend(lines.lines().map(|one| line(&format!("  {one}"))));
        }
    }
    text
}

fn restarts(report: &Report, limit: usize) -> String {
    let rows = report.controller_ends().iter().map(|end| {
        let cause = match end.exit_code {
            Some(code) => format!("ended with code {code}"),
            None => "killed by a fault".to_owned(),
        };
        vec![format!("{:.3}s", end.at), cause]
    });
    section("Restarts of the controller", &["TIME", "CAUSE"], rows.collect(), limit)
}

/// Only where the log may explain something: after a failure or a restart.
fn controller_log(report: &Report) -> String {
    let Some(run) = &report.run else { return String::new() };
    let lines: Vec<_> = run.controller_log.lines().collect();
    if lines.is_empty() || (run.has_passed && run.downtimes.is_empty()) {
        return String::new();
    }
    let mut text = "End of the controller's log\n".to_owned();
    for logged in &lines[lines.len().saturating_sub(ROWS)..] {
        text += &line(&format!("  {logged}"));
    }
    text
}

/// Built-in components are listed only if `--user` has chosen one.
fn requests(report: &Report) -> String {
    let users = report
        .users
        .iter()
        .filter(|user| user.kind != UserKind::BuiltIn || report.users.len() == 1);
    let counts =
        users.flat_map(|user| report.requests.iter().filter(|row| row.action.user == user.name));
    let rows = counts.map(|row| {
        let Numbers { count, failed, denied, unchanged, faults } = row.numbers;
        let numbers = [count, failed, denied, unchanged, faults];
        let numbers =
            numbers.map(|number| if number == 0 { "-".to_owned() } else { number.to_string() });
        let names =
            [row.action.user.clone(), row.action.verb.clone(), row.action.target.to_string()];
        names.into_iter().chain(numbers).collect()
    });
    let header = ["USER", "VERB", "RESOURCE", "COUNT", "FAILED", "DENIED", "UNCHANGED", "FAULTS"];
    section("Requests", &header, rows.collect(), usize::MAX)
}

fn denials(report: &Report, limit: usize) -> String {
    findings("Denied requests", &report.denials, limit)
}

fn refusals(report: &Report, limit: usize) -> String {
    let rows = report.refusals.iter().map(|Refused { action, code, count, message }| {
        vec![
            action.user.clone(),
            action.verb.clone(),
            action.target.to_string(),
            count.to_string(),
            format!("{code} {message}"),
        ]
    });
    section(
        "Refused requests",
        &["USER", "VERB", "RESOURCE", "COUNT", "ANSWER"],
        rows.collect(),
        limit,
    )
}

fn findings(title: &str, findings: &[Finding], limit: usize) -> String {
    let rows = findings.iter().map(|Finding { action, count }| {
        vec![action.user.clone(), action.verb.clone(), action.target.to_string(), count.to_string()]
    });
    section(title, &["USER", "VERB", "RESOURCE", "COUNT"], rows.collect(), limit)
}

fn loops(report: &Report, limit: usize) -> String {
    let rows = report.loops.iter().map(|found| {
        let writes = format!("{} in {:.1} s", found.writes, found.seconds);
        let mut fields = found.fields.join(", ");
        if !found.others.is_empty() {
            fields += &format!(" (also changed by {})", found.others.join(", "));
        }
        if found.refused > 0 {
            fields += &format!(" ({} refused: {})", found.refused, found.refusal);
        }
        vec![found.user.clone(), found.target.to_string(), writes, fields.trim_start().to_owned()]
    });
    section(
        "Objects written in a loop",
        &["USER", "OBJECT", "WRITES", "FIELDS"],
        rows.collect(),
        limit,
    )
}

fn faults(report: &Report, limit: usize) -> String {
    let rows = report.timeline.iter().filter(|entry| !entry.faults.is_empty()).map(|entry| {
        let request = format!("{} {}", entry.action.verb, entry.action.target);
        vec![time(entry), entry.action.user.clone(), request, entry.faults.join("; ")]
    });
    section("Faults", &["TIME", "USER", "REQUEST", "FAULT"], rows.collect(), limit)
}

/// The last changes, with a line for each field.
fn changes(report: &Report, limit: usize) -> String {
    let all = report
        .timeline
        .iter()
        .flat_map(|entry| entry.changes.iter().map(move |change| (entry, change)));
    let all = Vec::from_iter(all.filter(|(_, change)| !change.object.is_bookkeeping()));
    let last = &all[all.len().saturating_sub(limit)..];
    let mut text = match (last.len(), all.len()) {
        (0, _) => return String::new(),
        (shown, total) if shown < total => format!("Last {shown} of {total} changes\n"),
        _ => "Changes\n".to_owned(),
    };
    for (entry, change) in last {
        let (user, kind) = (&entry.action.user, change.kind.as_str());
        text += &line(&format!("{:>9}  {user} {kind} {}", time(entry), change.object));
        for field in field_lines(change) {
            text += &line(&format!("{:13}{field}", ""));
        }
    }
    text
}

fn field_lines(change: &Change) -> Vec<String> {
    if change.kind != ChangeKind::Updated {
        return Vec::new();
    }
    // The times of conditions tell least.
    let mut fields = Vec::from_iter(&change.fields);
    fields.order_by_key(|field| field.path.ends_with("Time"));
    let shown = fields.into_iter().take(FIELDS);
    let mut lines = Vec::from_iter(shown.map(|Field { path, from, to, .. }| {
        format!("{path}: {} -> {}", value(from.as_ref()), value(to.as_ref()))
    }));
    let more = change.fields.len() - lines.len() + change.more_fields;
    if more > 0 {
        lines.push(format!("and {more} more"));
    }
    lines
}

fn value(value: Option<&Value>) -> String {
    value.map_or_else(|| "(none)".to_owned(), |value| cut(&value.to_string(), VALUE_CHARS))
}

fn time(entry: &Entry) -> String {
    format!("{:.3}s", entry.at)
}

fn line(text: &str) -> String {
    printable(text) + "\n"
}

/// A title and the first `limit` rows; empty without rows.
fn section(title: &str, header: &[&str], rows: Vec<Vec<String>>, limit: usize) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let shown = rows.iter().take(limit).map(|row| row.iter().map(|cell| printable(cell)).collect());
    let mut text = format!("{title}\n");
    for row in table_text(header, shown.collect()).lines() {
        text += &format!("  {row}\n");
    }
    if rows.len() > limit {
        text += &format!("  and {} more\n", rows.len() - limit);
    }
    text
}
