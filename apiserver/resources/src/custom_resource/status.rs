//! Status of a CustomResourceDefinition: the names that it was granted, and its conditions.
//!
//! Names are granted within a group, first come, first served. A definition that was refused a name is
//! looked at again when another one goes.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::definition::Names;
use objects::fields::{entry, flag, items, text};

pub const API_APPROVED: &str = "api-approved.kubernetes.io";
const PULL_REQUEST: &str = "https://github.com/kubernetes/enhancements/pull/1111";

/// Names in use in one group, by all of its definitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Used {
    /// Plural, singular and short names.
    resources: BTreeSet<String>,
    kinds: BTreeSet<String>,
}

impl Used {
    pub fn add(&mut self, names: &Names) {
        self.resources.extend([names.plural.clone(), names.singular.clone()]);
        self.resources.extend(names.short_names.iter().cloned());
        self.kinds.extend([names.kind.clone(), names.list_kind.clone()]);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    pub kind: &'static str,
    pub status: bool,
    pub reason: &'static str,
    pub message: String,
}

impl Condition {
    pub fn new(
        kind: &'static str,
        status: bool,
        reason: &'static str,
        message: impl Into<String>,
    ) -> Self {
        Self { kind, status, reason, message: message.into() }
    }
}

/// The names granted to a definition in its current status.
pub fn accepted_names(definition: &Value) -> Names {
    let names = definition.pointer("/status/acceptedNames").cloned().unwrap_or_default();
    serde_json::from_value(names).unwrap_or_default()
}

pub fn is_true(definition: &Value, condition: &str) -> bool {
    items(definition, "status.conditions")
        .iter()
        .any(|known| text(known, "type") == condition && text(known, "status") == "True")
}

/// The status of a definition, given the names that are in use. `now` is the time of changes.
pub fn status(definition: &Value, used: &Used, now: &str) -> Value {
    let mut next = definition.clone();
    let requested = definition.pointer("/spec/names").cloned().unwrap_or_default();
    let requested: Names = serde_json::from_value(requested).unwrap_or_default();
    let accepted = accepted_names(definition);
    let (granted, condition) = grant(&requested, accepted, used);
    next["status"]["acceptedNames"] = json!(granted);
    if flag(definition, "spec.preserveUnknownFields") {
        let message = "spec.preserveUnknownFields: Invalid value: true: must be false";
        let violated = Condition::new("NonStructuralSchema", true, "Violations", message);
        set_condition(&mut next, &violated, now);
    } else {
        remove_condition(&mut next, "NonStructuralSchema");
    }
    if let Some(approval) = approval_condition(definition) {
        set_condition(&mut next, &approval, now);
    }
    set_condition(&mut next, &condition, now);
    if !is_true(definition, "Established") {
        let established = if condition.status {
            let message = "the initial names have been accepted";
            Condition::new("Established", true, "InitialNamesAccepted", message)
        } else {
            Condition::new("Established", false, "NotAccepted", "not all names are accepted")
        };
        set_condition(&mut next, &established, now);
    }
    next["status"].take()
}

type Conflict = (&'static str, String);

/// Grants the names that are free or were granted before, and keeps the old ones otherwise.
fn grant(requested: &Names, accepted: Names, used: &Used) -> (Names, Condition) {
    let (resources, kinds) = (&used.resources, &used.kinds);
    let mut conflicts = Vec::new();
    let mut granted = accepted.clone();
    settle(&requested.plural, &mut granted.plural, resources, "PluralConflict", &mut conflicts);
    settle(
        &requested.singular,
        &mut granted.singular,
        resources,
        "SingularConflict",
        &mut conflicts,
    );
    let taken: Vec<String> = requested
        .short_names
        .iter()
        .filter(|name| !accepted.short_names.contains(name) && resources.contains(*name))
        .map(|name| in_use(name))
        .collect();
    match taken.as_slice() {
        [] => granted.short_names.clone_from(&requested.short_names),
        [one] => conflicts.push(("ShortNamesConflict", one.clone())),
        more => conflicts.push(("ShortNamesConflict", format!("[{}]", more.join(", ")))),
    }
    settle(&requested.kind, &mut granted.kind, kinds, "KindConflict", &mut conflicts);
    settle(&requested.list_kind, &mut granted.list_kind, kinds, "ListKindConflict", &mut conflicts);
    granted.categories.clone_from(&requested.categories);
    // As upstream, the last conflict is the one that is told.
    let condition = match conflicts.pop() {
        Some((reason, message)) => Condition::new("NamesAccepted", false, reason, message),
        None => Condition::new("NamesAccepted", true, "NoConflicts", "no conflicts found"),
    };
    (granted, condition)
}

fn settle(
    requested: &str,
    granted: &mut String,
    used: &BTreeSet<String>,
    reason: &'static str,
    conflicts: &mut Vec<Conflict>,
) {
    if requested == granted.as_str() || !used.contains(requested) {
        requested.clone_into(granted);
    } else {
        conflicts.push((reason, in_use(requested)));
    }
}

fn in_use(name: &str) -> String {
    format!("\"{name}\" is already in use")
}

/// Sets a condition; its time changes with its status only.
pub fn set_condition(definition: &mut Value, condition: &Condition, now: &str) {
    let status = if condition.status { "True" } else { "False" };
    let mut next = json!({
        "type": condition.kind, "status": status, "lastTransitionTime": now,
        "reason": condition.reason, "message": condition.message,
    });
    let conditions = &mut definition["status"]["conditions"];
    if !conditions.is_array() {
        *conditions = json!([]);
    }
    let Value::Array(conditions) = conditions else { return };
    match conditions.iter_mut().find(|known| text(known, "type") == condition.kind) {
        Some(known) => {
            if text(known, "status") == status && known["lastTransitionTime"].is_string() {
                next["lastTransitionTime"] = known["lastTransitionTime"].take();
            }
            *known = next;
        }
        None => conditions.push(next),
    }
}

fn remove_condition(definition: &mut Value, kind: &str) {
    if let Some(Value::Array(conditions)) = definition.pointer_mut("/status/conditions") {
        conditions.retain(|known| text(known, "type") != kind);
    }
}

/// Approval of a definition in a group of the Kubernetes community.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Approval {
    Missing,
    Invalid,
    /// The annotation says that it is not approved.
    Bypassed(String),
    /// The URL of the approval.
    Approved(String),
}

impl Approval {
    /// `None` for groups that need none.
    pub fn of(definition: &Value) -> Option<Self> {
        let group = text(definition, "spec.group");
        let is_protected = ["k8s.io", "kubernetes.io"]
            .into_iter()
            .any(|domain| group == domain || group.ends_with(&format!(".{domain}")));
        let annotation =
            entry(definition, "metadata.annotations", API_APPROVED).unwrap_or_default();
        let is_url = annotation.split_once("://").is_some_and(|(scheme, rest)| {
            !scheme.is_empty() && !rest.is_empty() && !rest.starts_with('/')
        });
        is_protected.then(|| match annotation {
            "" => Self::Missing,
            text if text.starts_with("unapproved") => Self::Bypassed(text.to_owned()),
            text if is_url => Self::Approved(text.to_owned()),
            _ => Self::Invalid,
        })
    }

    pub fn message(&self) -> String {
        let needed = format!("protected groups must have approval annotation \"{API_APPROVED}\"");
        match self {
            Self::Missing => format!("{needed}, see {PULL_REQUEST}"),
            Self::Invalid => format!(
                "{needed} with either a URL or a reason starting with \"unapproved\", see {PULL_REQUEST}"
            ),
            Self::Bypassed(reason) => format!("not approved: \"{reason}\""),
            Self::Approved(place) => format!("approved in {place}"),
        }
    }
}

fn approval_condition(definition: &Value) -> Option<Condition> {
    let approval = Approval::of(definition)?;
    let (status, reason) = match approval {
        Approval::Missing => (false, "MissingAnnotation"),
        Approval::Invalid => (false, "InvalidAnnotation"),
        Approval::Bypassed(_) => (false, "UnapprovedAnnotation"),
        Approval::Approved(_) => (true, "ApprovedAnnotation"),
    };
    let kind = "KubernetesAPIApprovalPolicyConformant";
    Some(Condition::new(kind, status, reason, approval.message()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: &str = "2026-01-01T00:00:00Z";

    fn definition(plural: &str, kind: &str) -> Value {
        json!({
            "metadata": {"name": format!("{plural}.example.com")},
            "spec": {"group": "example.com", "names": {"plural": plural, "singular": kind.to_lowercase(),
                "kind": kind, "listKind": format!("{kind}List"), "shortNames": ["w"]}},
        })
    }

    fn summary(status: &Value) -> Vec<(&str, &str, &str)> {
        let conditions = items(status, "conditions").iter();
        conditions.map(|c| (text(c, "type"), text(c, "status"), text(c, "reason"))).collect()
    }

    #[test]
    fn names_are_granted_once() {
        let mut first = definition("widgets", "Widget");
        let mut used = Used::default();
        first["status"] = status(&first, &used, NOW);
        let granted = [
            ("NamesAccepted", "True", "NoConflicts"),
            ("Established", "True", "InitialNamesAccepted"),
        ];
        assert_eq!(summary(&first["status"]), granted);
        used.add(&accepted_names(&first));
        assert_eq!(status(&first, &used, "later"), first["status"]);

        let mut second = definition("gadgets", "Widget");
        second["status"] = status(&second, &used, NOW);
        let refused = [
            ("NamesAccepted", "False", "ListKindConflict"),
            ("Established", "False", "NotAccepted"),
        ];
        assert_eq!(summary(&second["status"]), refused);
        assert_eq!(second["status"]["acceptedNames"], json!({"plural": "gadgets", "kind": ""}));
        assert_eq!(
            second["status"]["conditions"][0]["message"],
            "\"WidgetList\" is already in use"
        );
        // The other one has gone.
        assert_eq!(summary(&status(&second, &Used::default(), NOW)), granted);
    }

    #[test]
    fn groups_of_the_community_need_approval() {
        let mut approved = definition("widgets", "Widget");
        approved["spec"]["group"] = json!("x.k8s.io");
        assert_eq!(Approval::of(&approved), Some(Approval::Missing));
        for (annotation, reason) in [
            ("https://github.com/kubernetes/kubernetes/pull/1", "ApprovedAnnotation"),
            ("unapproved, only for trying", "UnapprovedAnnotation"),
            ("yes", "InvalidAnnotation"),
        ] {
            approved["metadata"]["annotations"] = json!({ API_APPROVED: annotation });
            let status = status(&approved, &Used::default(), NOW);
            assert_eq!(status["conditions"][0]["reason"], reason);
        }
        assert_eq!(Approval::of(&definition("widgets", "Widget")), None);
    }
}
