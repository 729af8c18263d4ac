//! Entries of `metadata.managedFields`: who owns which fields.

use std::borrow::Cow;
use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use super::fields_v1::Branch;
use super::set::Set;

/// The form of `fieldsV1` that all entries have.
const FIELDS_TYPE: &str = "FieldsV1";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Apply,
    Update,
}

impl Operation {
    pub fn as_str(self) -> &'static str {
        match self {
            Operation::Apply => "Apply",
            Operation::Update => "Update",
        }
    }
}

/// The fields that one manager owns by one operation, through one endpoint.
#[derive(Clone, Debug)]
pub struct Entry<'a> {
    pub manager: Cow<'a, str>,
    pub operation: Operation,
    pub api_version: Cow<'a, str>,
    /// Empty for the object itself.
    pub subresource: Cow<'a, str>,
    /// RFC 3339 in UTC, whole seconds. Absent if the operation changed only ownership.
    pub time: Option<Cow<'a, str>>,
    pub fields: Set<'a>,
}

/// Entries that are malformed, or of a kind that this version does not know.
#[derive(Debug, thiserror::Error)]
pub enum MalformedEntries {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("operation must be `Apply` or `Update`")]
    Operation,
    #[error("apiVersion must not be empty")]
    ApiVersion,
    #[error("missing fieldsType in managed fields entry {0}")]
    NoFieldsType(usize),
    #[error("invalid fieldsType \"{name}\" in managed fields entry {index}")]
    FieldsType { name: String, index: usize },
}

/// An entry in JSON, its fields in upstream's order.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Written<'a> {
    #[serde(borrow, default, skip_serializing_if = "is_empty")]
    manager: Cow<'a, str>,
    #[serde(borrow, default)]
    operation: Cow<'a, str>,
    #[serde(borrow, default)]
    api_version: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<Cow<'a, str>>,
    #[serde(borrow, default)]
    fields_type: Cow<'a, str>,
    #[serde(borrow)]
    fields_v1: Option<Branch<'a>>,
    #[serde(borrow, default, skip_serializing_if = "is_empty")]
    subresource: Cow<'a, str>,
}

fn is_empty(text: &str) -> bool {
    text.is_empty()
}

/// Reads the JSON of `managedFields`; an empty text has no entries.
pub fn read(managed: &str) -> Result<Vec<Entry<'_>>, MalformedEntries> {
    if managed.is_empty() {
        return Ok(Vec::new());
    }
    let written: Vec<Written<'_>> = serde_json::from_str(managed)?;
    written.into_iter().enumerate().map(|(index, entry)| Entry::of(entry, index)).collect()
}

/// Writes entries in upstream's order; an empty text for none.
pub fn write(mut entries: Vec<Entry<'_>>) -> String {
    if entries.is_empty() {
        return String::new();
    }
    entries.sort_by(Entry::compare);
    let entries: Vec<Written<'_>> = entries.into_iter().map(Entry::written).collect();
    serde_json::to_string(&entries).expect("writing JSON to memory cannot fail")
}

impl<'a> Entry<'a> {
    fn of(written: Written<'a>, index: usize) -> Result<Self, MalformedEntries> {
        let operation = match &*written.operation {
            "Apply" => Operation::Apply,
            "Update" => Operation::Update,
            _ => return Err(MalformedEntries::Operation),
        };
        if written.api_version.is_empty() {
            return Err(MalformedEntries::ApiVersion);
        }
        match &*written.fields_type {
            FIELDS_TYPE => {}
            "" => return Err(MalformedEntries::NoFieldsType(index)),
            other => {
                return Err(MalformedEntries::FieldsType { name: other.to_owned(), index });
            }
        }
        Ok(Self {
            manager: written.manager,
            operation,
            api_version: written.api_version,
            subresource: written.subresource,
            time: written.time,
            fields: written.fields_v1.map(|branch| branch.fields).unwrap_or_default(),
        })
    }

    /// An entry of the same manager with other fields.
    pub(super) fn with(&self, fields: Set<'a>) -> Self {
        Self {
            manager: self.manager.clone(),
            operation: self.operation,
            api_version: self.api_version.clone(),
            subresource: self.subresource.clone(),
            time: self.time.clone(),
            fields,
        }
    }

    fn written(self) -> Written<'a> {
        Written {
            manager: self.manager,
            operation: self.operation.as_str().into(),
            api_version: self.api_version,
            time: self.time,
            fields_type: FIELDS_TYPE.into(),
            fields_v1: Some(self.fields.into()),
            subresource: self.subresource,
        }
    }

    /// Appliers come first, then it goes by time, with those first that have none.
    fn compare(&self, other: &Self) -> Ordering {
        let names = |entry: &'_ Self| {
            [entry.manager.clone(), entry.api_version.clone(), entry.subresource.clone()]
        };
        let by_time = || self.time.cmp(&other.time);
        self.operation
            .cmp(&other.operation)
            .then_with(by_time)
            .then_with(|| names(self).cmp(&names(other)))
    }

    /// True if both are of one manager. Appliers keep their entry when they change to another
    /// version; an updater has one for each.
    pub(super) fn has_owner(&self, other: &Entry<'_>) -> bool {
        self.operation == other.operation
            && self.manager == other.manager
            && self.subresource == other.subresource
            && (self.operation == Operation::Apply || self.api_version == other.api_version)
    }

    /// Upstream's identifier of the manager, by which it sorts managers.
    pub(super) fn identifier(&self) -> String {
        let is_update = self.operation == Operation::Update;
        let mut parts = vec![("manager", &*self.manager), ("operation", self.operation.as_str())];
        parts.extend(is_update.then_some(("apiVersion", &*self.api_version)));
        parts.push(("subresource", &*self.subresource));
        let parts: Vec<_> = parts
            .into_iter()
            .filter(|(_, text)| !text.is_empty())
            .map(|(name, text)| format!("\"{name}\":{}", serde_json::Value::from(text)))
            .collect();
        format!("{{{}}}", parts.join(","))
    }
}

/// The new `managedFields`, or the old ones if they differ in nothing but times: then a write that
/// changes nothing else is none.
pub fn keep_times(old: &str, new: String) -> String {
    if without_times(old).eq(without_times(&new)) { old.to_owned() } else { new }
}

/// The pieces of written entries between their times. A quote within a text is escaped, so the name
/// of the field cannot be anything else.
fn without_times(managed: &str) -> impl Iterator<Item = &str> {
    managed.split(",\"time\":\"").enumerate().map(|(index, piece)| match index {
        0 => piece,
        _ => piece.split_once('"').map_or(piece, |(_, rest)| rest),
    })
}
