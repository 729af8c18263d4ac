//! The report, in the form of its JSON. The API server makes it, and the commands render it.

use std::fmt;
use std::time::{Duration, SystemTime};

pub use apiserver::history::fields::Field;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Real time at which the record began, in RFC 3339.
    pub since: String,
    pub seconds: f64,
    pub users: Vec<User>,
    pub requests: Vec<Count>,
    /// The rights that users lacked.
    pub denials: Vec<Finding>,
    #[serde(default)]
    pub refusals: Vec<Refused>,
    pub unchanged_writes: Vec<Finding>,
    pub loops: Vec<Loop>,
    pub permissions: Vec<Permission>,
    /// In the order in which the entries ended.
    pub timeline: Vec<Entry>,
    pub dropped: Dropped,
    /// The ends of the controller of `--controller` during this record.
    #[serde(default)]
    pub downtimes: Vec<Downtime>,
    /// Only in the report of a whole command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<Run>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Run {
    pub has_passed: bool,
    pub verdict: String,
    /// Repeats the run.
    pub command: String,
    pub downtimes: Vec<Downtime>,
    /// Its end.
    pub controller_log: String,
    /// The end of the command's output, if a search has found a failure.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub output: String,
    /// Between the objects of such a run and those of the runs without faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<String>,
}

/// The time from an end of the controller to its restart.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Downtime {
    pub at: f64,
    pub seconds: f64,
    /// `None` if a fault has killed it.
    pub exit_code: Option<u8>,
}

/// Requests of one kind that the server has refused for their content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// Without namespace and name.
    #[serde(flatten)]
    pub action: Action,
    pub code: u16,
    /// The most for one object.
    pub count: u64,
    /// The last of these.
    pub message: String,
}

impl fmt::Display for Refused {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}, {} times {}: {}", self.action, self.count, self.code, self.message)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub name: String,
    pub kind: UserKind,
    pub requests: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum UserKind {
    /// A program under test.
    Client,
    /// The test itself.
    Administrator,
    /// A controller, the scheduler or a node of the cluster.
    BuiltIn,
}

/// A request's target as RBAC names it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Target {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// `pods`, `pods/status`, or a path that names no resource, such as `/version`.
    pub resource: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
}

/// One user's verb on a target.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Action {
    pub user: String,
    #[serde(flatten)]
    pub target: Target,
    pub verb: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// Without namespace and name.
    #[serde(flatten)]
    pub action: Action,
    #[serde(flatten)]
    pub numbers: Numbers,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbers {
    pub count: u64,
    /// Answered with 400 or above, or not at all, but not denied.
    pub failed: u64,
    pub denied: u64,
    pub unchanged: u64,
    pub faults: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    #[serde(flatten)]
    pub action: Action,
    pub count: u64,
}

/// The longest run of one user's writes to one object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Loop {
    pub user: String,
    #[serde(flatten)]
    pub target: Target,
    pub writes: u64,
    pub seconds: f64,
    /// Paths of the fields that the run changed.
    pub fields: Vec<String>,
    /// Other users who changed the object during the run.
    pub others: Vec<String>,
    /// Number of the writes that the server refused.
    #[serde(default)]
    pub refused: u64,
    /// Code and message of the last refusal.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub refusal: String,
}

impl fmt::Display for Loop {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}, {} writes in {:.1} s", self.target, self.writes, self.seconds)?;
        if !self.fields.is_empty() {
            write!(out, " to {}", self.fields.join(", "))?;
        }
        Ok(())
    }
}

/// A right that a user needed, whether or not it had it. Without a namespace, it is needed in the whole cluster.
pub type Permission = Action;

/// A request, or a fault that hit no request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    /// Seconds from the beginning of the record to that of the request.
    pub at: f64,
    pub seconds: f64,
    #[serde(flatten)]
    pub action: Action,
    /// Absent without an answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<u16>,
    pub outcome: Outcome,
    /// Text of an error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    #[default]
    Ok,
    /// An update, patch or delete that left its object as it was.
    Unchanged,
    Denied,
    Failed,
    /// No request: a fault in a running watch.
    Fault,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    #[serde(rename = "type")]
    pub kind: ChangeKind,
    #[serde(flatten)]
    pub object: Target,
    pub resource_version: String,
    pub fields: Vec<Field>,
    /// Number of changed fields beyond those listed.
    pub more_fields: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ChangeKind {
    Created,
    Updated,
    Deleted,
}

/// Losses to the limits of the record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    /// The oldest entries of the timeline.
    pub entries: u64,
    /// Requests that are counted under the resource `(other)`, because the table of counts was full.
    pub resources: u64,
    /// Requests that a full table of denials, unchanged writes or loops had no row for.
    pub findings: u64,
    /// Requests whose right a full table of permissions had no row for.
    pub permissions: u64,
}

/// Seconds, to the microsecond.
pub(super) fn rounded(span: Duration) -> f64 {
    span.as_micros() as f64 / 1e6
}

impl Dropped {
    pub(super) fn sentences(&self) -> Vec<String> {
        let losses = [
            (
                self.entries,
                "oldest entries were dropped from the timeline; the counts include them",
            ),
            (
                self.resources,
                "requests are counted under (other), because there were too many resources",
            ),
            (
                self.findings,
                "denied, unchanged or looping requests have no row, because there were too many",
            ),
            (
                self.permissions,
                "requests are missing from the roles, because there were too many rights",
            ),
        ];
        let losses = losses.into_iter().filter(|(count, _)| *count > 0);
        losses.map(|(count, text)| format!("{count} {text}.")).collect()
    }
}

impl Report {
    /// Leaves out all other users.
    pub fn keep(&mut self, user: &str) {
        self.users.retain(|row| row.name == user);
        self.requests.retain(|row| row.action.user == user);
        self.denials.retain(|row| row.action.user == user);
        self.refusals.retain(|row| row.action.user == user);
        self.unchanged_writes.retain(|row| row.action.user == user);
        self.loops.retain(|row| row.user == user);
        self.permissions.retain(|row| row.user == user);
        self.timeline.retain(|row| row.action.user == user);
    }

    /// The ends of the controller. The report of a whole command also has those before a `--clear`.
    pub(super) fn controller_ends(&self) -> &[Downtime] {
        self.run.as_ref().map_or(&self.downtimes, |run| &run.downtimes)
    }

    /// On the scale of the timeline.
    pub fn seconds_until(&self, time: SystemTime) -> f64 {
        let since = self.since.parse::<jiff::Timestamp>().unwrap_or_default();
        rounded(time.duration_since(since.into()).unwrap_or_default())
    }

    pub(super) fn users_of(&self, kind: UserKind) -> impl Iterator<Item = &User> {
        self.users.iter().filter(move |user| user.kind == kind)
    }
}

impl Target {
    pub(super) fn is_path(&self) -> bool {
        self.resource.starts_with('/')
    }

    /// The resource without its subresource.
    pub(crate) fn plural(&self) -> &str {
        self.resource.split('/').next().unwrap_or_default()
    }

    pub(super) fn is(&self, group: &str, plural: &str) -> bool {
        self.group == group && self.plural() == plural
    }

    /// True for Leases and Events, which are meant to be written all the time.
    pub(super) fn is_bookkeeping(&self) -> bool {
        self.is("coordination.k8s.io", "leases")
            || self.is("", "events")
            || self.is("events.k8s.io", "events")
    }

    pub(super) fn bytes(&self) -> usize {
        self.group.len() + self.resource.len() + self.namespace.len() + self.name.len()
    }
}

/// As `deployments.apps/status shop/web`, or `pods in shop`.
impl fmt::Display for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (plural, subresource) = self.resource.split_at(self.plural().len());
        let dot = if self.group.is_empty() { "" } else { "." };
        write!(out, "{plural}{dot}{}{subresource}", self.group)?;
        match (self.namespace.as_str(), self.name.as_str()) {
            ("", "") => Ok(()),
            ("", name) => write!(out, " {name}"),
            (namespace, "") => write!(out, " in {namespace}"),
            (namespace, name) => write!(out, " {namespace}/{name}"),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {} {}", self.user, self.verb, self.target)
    }
}

impl ChangeKind {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Updated => "updated",
            Self::Deleted => "deleted",
        }
    }
}
