//! The bounded record of a cluster's requests. Counts and findings do not depend on the timeline, so they stay
//! exact when it drops its oldest entries.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, SystemTime};

use base::order::Order;
use jiff::Timestamp;
use serde_json::Value;

use super::loops::Loops;
use super::model::{
    Action, Count, Downtime, Dropped, Entry, Field, Finding, Numbers, Outcome, Refused, Report,
    Target, User, UserKind, rounded,
};
use super::observed::Observed;
use super::permissions::Permissions;
use super::table::{MAX_ROWS, Table};

/// The timeline's limits. A browser opens a page of this size in about a second.
const MAX_ENTRIES: usize = 20_000;
const MAX_BYTES: usize = 16 << 20;
/// Stands for the users and resources that a full table has no row for.
const OTHER: &str = "(other)";

pub(super) struct Record {
    since: SystemTime,
    users: BTreeMap<String, UserKind>,
    counts: Table<Action, Numbers>,
    denials: Table<Action, u64>,
    /// By request and status code, with the last message.
    refusals: Table<(Action, u16), (u64, String)>,
    unchanged: Table<Action, u64>,
    permissions: Permissions,
    loops: Loops,
    downtimes: Vec<Downtime>,
    timeline: VecDeque<Entry>,
    timeline_bytes: usize,
    dropped_entries: u64,
}

impl Record {
    pub fn new(since: SystemTime) -> Self {
        Self {
            since,
            users: BTreeMap::new(),
            counts: Table::default(),
            denials: Table::default(),
            refusals: Table::default(),
            unchanged: Table::default(),
            permissions: Permissions::default(),
            loops: Loops::default(),
            downtimes: Vec::new(),
            timeline: VecDeque::new(),
            timeline_bytes: 0,
            dropped_entries: 0,
        }
    }

    /// A record that follows this one, and still knows the namespaces and roles that clients have made.
    pub fn next(&self, since: SystemTime) -> Self {
        Self { permissions: self.permissions.next(), ..Self::new(since) }
    }

    pub fn verbs_of(&self, user: &str) -> BTreeSet<String> {
        let rows = self.counts.rows.range(Action { user: user.to_owned(), ..Action::default() }..);
        rows.take_while(|(action, _)| action.user == user)
            .map(|(action, _)| action.verb.clone())
            .collect()
    }

    pub fn add(&mut self, observed: Observed) {
        let Observed { began, kind, mut entry, needed, lacked, bound, is_namespace_terminating } =
            observed;
        entry.at = self.seconds_until(began);
        if !self.users.contains_key(&entry.action.user) {
            if self.users.len() >= MAX_ROWS {
                entry.action.user = OTHER.to_owned();
            }
            self.users.insert(entry.action.user.clone(), kind);
        }
        self.count(&entry);
        self.loops.add(&entry, kind);
        if let Some(mut right) = lacked {
            right.target.name.clear();
            increment(&mut self.denials, right);
        }
        if kind != UserKind::BuiltIn {
            entry
                .changes
                .iter()
                .for_each(|change| self.permissions.note(&entry.action.user, change));
            for right in needed {
                match &bound {
                    Some(in_role) if right.verb == "bind" => {
                        self.permissions.add_binding(right, in_role)
                    }
                    Some(_) | None => self.permissions.add(right),
                }
            }
            // A controller meets 404 and 409 whenever its cache lags.
            if let (Outcome::Failed, Some(code @ (400 | 403 | 405 | 413 | 415 | 422 | 500))) =
                (entry.outcome, entry.code)
                && entry.faults.is_empty()
                && !is_namespace_terminating
                && let Some((count, message)) = self.refusals.row((entry.action.clone(), code))
            {
                *count += 1;
                message.clone_from(&entry.message);
            }
            if entry.outcome == Outcome::Unchanged {
                increment(&mut self.unchanged, entry.action.clone());
            }
        }
        if kind != UserKind::BuiltIn || !entry.changes.is_empty() {
            self.append(entry);
        }
    }

    pub fn add_downtime(&mut self, at: SystemTime, pause: Duration, exit_code: Option<u8>) {
        let at = self.seconds_until(at);
        self.downtimes.push(Downtime { at, seconds: pause.as_secs_f64(), exit_code });
    }

    fn seconds_until(&self, time: SystemTime) -> f64 {
        rounded(time.duration_since(self.since).unwrap_or_default())
    }

    fn count(&mut self, entry: &Entry) {
        let Action { user, target, verb } = &entry.action;
        let key = |group: &str, resource: &str| Action {
            user: user.clone(),
            target: Target { group: group.into(), resource: resource.into(), ..Target::default() },
            verb: verb.clone(),
        };
        let add = |numbers: &mut Numbers| {
            numbers.count += u64::from(entry.outcome != Outcome::Fault);
            numbers.failed += u64::from(entry.outcome == Outcome::Failed);
            numbers.denied += u64::from(entry.outcome == Outcome::Denied);
            numbers.unchanged += u64::from(entry.outcome == Outcome::Unchanged);
            numbers.faults += entry.faults.len() as u64;
        };
        match self.counts.row(key(&target.group, &target.resource)) {
            Some(numbers) => add(numbers),
            None => add(self.counts.rows.entry(key("", OTHER)).or_default()),
        }
    }

    fn append(&mut self, entry: Entry) {
        self.timeline_bytes += bytes(&entry);
        self.timeline.push_back(entry);
        while (self.timeline.len() > MAX_ENTRIES || self.timeline_bytes > MAX_BYTES)
            && let Some(oldest) = self.timeline.pop_front()
        {
            self.timeline_bytes -= bytes(&oldest);
            self.dropped_entries += 1;
        }
    }

    pub fn report(&self, now: SystemTime) -> Report {
        let counts = self.counts.rows.iter();
        let mut loops = Vec::from_iter(self.loops.longest.rows.values().cloned());
        loops.order_by_key(|found| Reverse(found.writes));
        Report {
            since: Timestamp::try_from(self.since).unwrap_or_default().to_string(),
            seconds: self.seconds_until(now),
            users: self.users(),
            requests: counts
                .map(|(action, &numbers)| Count { action: action.clone(), numbers })
                .collect(),
            denials: findings(&self.denials),
            refusals: self.refusals(),
            downtimes: self.downtimes.clone(),
            run: None,
            unchanged_writes: findings(&self.unchanged),
            loops,
            permissions: self.permissions.list(),
            timeline: self.timeline.iter().cloned().collect(),
            dropped: Dropped {
                entries: self.dropped_entries,
                resources: self.counts.refused,
                findings: self.denials.refused
                    + self.refusals.refused
                    + self.unchanged.refused
                    + self.loops.longest.refused,
                permissions: self.permissions.refused(),
            },
        }
    }

    /// The most repeated first. Tests make up names, so the objects of a resource share a row.
    fn refusals(&self) -> Vec<Refused> {
        let mut all =
            Vec::from_iter(self.refusals.rows.iter().map(|((action, code), (count, message))| {
                let target = Target {
                    namespace: String::new(),
                    name: String::new(),
                    ..action.target.clone()
                };
                Refused {
                    action: Action { target, ..action.clone() },
                    code: *code,
                    count: *count,
                    message: message.clone(),
                }
            }));
        all.order_by_key(|refused| Reverse(refused.count));
        let mut seen = BTreeSet::new();
        all.retain(|refused| seen.insert((refused.action.clone(), refused.code)));
        all
    }

    /// Clients first, and the busiest of each kind first.
    fn users(&self) -> Vec<User> {
        let mut totals: BTreeMap<&str, u64> = BTreeMap::new();
        for (action, numbers) in &self.counts.rows {
            *totals.entry(&action.user).or_default() += numbers.count;
        }
        let mut users = Vec::from_iter(self.users.iter().map(|(name, &kind)| {
            let requests = totals.get(name.as_str()).copied().unwrap_or_default();
            User { name: name.clone(), kind, requests }
        }));
        users.order_by_key(|user| (user.kind, Reverse(user.requests)));
        users
    }
}

fn increment(table: &mut Table<Action, u64>, action: Action) {
    if let Some(count) = table.row(action) {
        *count += 1;
    }
}

/// The most frequent first.
fn findings(table: &Table<Action, u64>) -> Vec<Finding> {
    let rows = table.rows.iter().map(|(action, &count)| Finding { action: action.clone(), count });
    let mut findings = Vec::from_iter(rows);
    findings.order_by_key(|finding| Reverse(finding.count));
    findings
}

/// An estimate of the memory that an entry takes.
fn bytes(entry: &Entry) -> usize {
    let text = |value: &Option<Value>| value.as_ref().and_then(Value::as_str).map_or(0, str::len);
    let field =
        |field: &Field| size_of::<Field>() + field.path.len() + text(&field.from) + text(&field.to);
    let changes = entry.changes.iter().map(|change| {
        size_of_val(change) + change.object.bytes() + change.fields.iter().map(field).sum::<usize>()
    });
    let own = entry.action.user.len() + entry.action.target.bytes() + entry.message.len();
    size_of::<Entry>() + own + changes.sum::<usize>()
}

#[cfg(test)]
#[path = "record_test.rs"]
mod tests;
