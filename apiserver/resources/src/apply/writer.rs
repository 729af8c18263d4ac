//! The request that changes an object: who writes what part of it, in which version.

use std::borrow::Cow;

use serde_json::Value;

use super::element::Element;
use super::entry::{Entry, Operation};
use super::set::Set;
use super::shape::Shape;

/// Manager of writers that give no name, as upstream.
const UNKNOWN: &str = "unknown";

/// Fields of the metadata that the server owns, and nobody else.
const SYSTEM_METADATA: [&str; 9] = [
    "creationTimestamp",
    "generation",
    "managedFields",
    "name",
    "namespace",
    "resourceVersion",
    "selfLink",
    "uid",
    "clusterName",
];

/// A writing request.
#[derive(Clone, Copy)]
pub struct Writer<'a> {
    /// Name of the manager, from `fieldManager` or the User-Agent.
    pub manager: &'a str,
    /// The version in which the request names fields.
    pub api_version: &'a str,
    /// Empty for the object itself.
    pub subresource: &'a str,
    /// RFC 3339 in UTC, whole seconds.
    pub now: &'a str,
    pub part: Part<'a>,
}

/// Part of an object that an endpoint can change. Nobody owns other fields through it.
#[derive(Clone, Copy, Debug)]
pub enum Part<'a> {
    Whole,
    AllButStatus,
    /// The status, and the metadata without these fields.
    Status {
        without: &'a [Cow<'static, str>],
    },
}

/// The versions of a kind, in which its managers own fields.
pub trait Versions {
    /// Shape of the kind in a version. `None` if there is no such version (any more): who owns
    /// fields in it loses them. An error if such an object cannot be written at all.
    fn shape(&self, api_version: &str) -> Result<Option<Shape<'_>>, String>;

    /// A stored object in a version. Borrowed if no field has another name there.
    fn view<'v>(&self, stored: &'v Value, api_version: &str) -> Cow<'v, Value>;

    /// An object of a version as it is stored. Borrowed likewise.
    fn stored<'v>(&self, object: &'v Value, api_version: &str) -> Cow<'v, Value>;

    /// True if a conversion can move any field, and sets no defaults: that of a webhook.
    fn moves_fields(&self) -> bool {
        false
    }
}

impl<'a> Writer<'a> {
    /// An entry of this writer, without fields.
    pub(super) fn entry(&self, operation: Operation) -> Entry<'a> {
        Entry {
            manager: if self.manager.is_empty() { UNKNOWN } else { self.manager }.into(),
            operation,
            api_version: self.api_version.into(),
            subresource: self.subresource.into(),
            time: Some(self.now.into()),
            fields: Set::default(),
        }
    }

    /// Removes what this request cannot own.
    pub(super) fn limit(&self, fields: &mut Set<'_>) {
        fields.change(|node| {
            let Element::Field(name) = &node.element else { return };
            let is_kept = match (&**name, self.part) {
                ("apiVersion" | "kind", _) => false,
                ("metadata", _) => {
                    node.owned = false;
                    limit_metadata(self.part, &mut node.below);
                    return;
                }
                ("status", Part::AllButStatus) => false,
                ("status", Part::Whole | Part::Status { .. }) => true,
                (_, Part::Whole | Part::AllButStatus) => true,
                (_, Part::Status { .. }) => false,
            };
            if !is_kept {
                node.owned = false;
                node.below = Set::default();
            }
        });
    }
}

fn limit_metadata(part: Part<'_>, metadata: &mut Set<'_>) {
    let without = match part {
        Part::Status { without } => without,
        Part::Whole | Part::AllButStatus => &[],
    };
    metadata.change(|node| {
        let Element::Field(name) = &node.element else { return };
        if SYSTEM_METADATA.contains(&&**name) || without.contains(name) {
            node.owned = false;
            node.below = Set::default();
        }
    });
}
