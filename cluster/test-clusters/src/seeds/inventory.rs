//! The objects that a run has left, and their comparison with those of runs without faults. Pure.

use std::collections::{BTreeMap, BTreeSet};

use base::order::CollectOrdered;
use objects::fields::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Kinds whose number depends on timing alone.
const PASSING: [&str; 3] = ["Event", "Lease", "IPAddress"];
const IN_DELETION: &str = " in deletion";
/// Names in a difference.
const NAMED: usize = 5;

/// The names of the objects of each kind. Those that are being deleted count as another kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory(BTreeMap<String, BTreeSet<String>>);

impl Inventory {
    /// Leaves out what belongs to a built-in object, and what a garbage collector or the end of its namespace would
    /// remove: how much of that there is depends on how far the controller got before the test cleaned up.
    pub fn of(objects: &[Value]) -> Self {
        let is_deleted = |object: &Value| !text(object, "metadata.deletionTimestamp").is_empty();
        let uids = objects.iter().map(|object| text(object, "metadata.uid")).collect_set();
        let ending =
            objects.iter().filter(|object| object["kind"] == "Namespace" && is_deleted(object));
        let ending = ending.map(|namespace| text(namespace, "metadata.name")).collect_set();
        let is_passing = |owner: &Value| {
            matches!(text(owner, "apiVersion"), "apps/v1" | "batch/v1")
                || owner["kind"] == "Service"
                || !uids.contains(text(owner, "uid"))
        };
        let mut inventory = Self::default();
        for object in objects {
            let [kind, namespace, name] =
                ["kind", "metadata.namespace", "metadata.name"].map(|path| text(object, path));
            if PASSING.contains(&kind)
                || ending.contains(namespace)
                || items(object, "metadata.ownerReferences").iter().any(is_passing)
            {
                continue;
            }
            let kind =
                if is_deleted(object) { format!("{kind}{IN_DELETION}") } else { kind.to_owned() };
            inventory
                .0
                .entry(kind)
                .or_default()
                .insert(format!("{namespace}/{name}").trim_start_matches('/').to_owned());
        }
        inventory
    }

    /// True if an object has come since `earlier`. What a test's own cleaning up causes does not count.
    pub fn has_more_than(&self, earlier: &Self) -> bool {
        let mut kinds = self.0.iter().filter(|(kind, _)| !kind.ends_with(IN_DELETION));
        kinds.any(|(kind, names)| earlier.0.get(kind).is_none_or(|before| !names.is_subset(before)))
    }

    /// A line for each kind of which this has another number than all of `usual`. Numbers decide, since tests make up
    /// names.
    pub fn differences(&self, usual: &[Self]) -> Vec<String> {
        let none = BTreeSet::new();
        let kinds = usual.iter().chain([self]).flat_map(|one| one.0.keys()).collect_set();
        let difference = |kind: &String| {
            let own = self.0.get(kind).unwrap_or(&none);
            let mut others = usual.iter().map(|one| one.0.get(kind).unwrap_or(&none));
            let expected = others.next()?;
            if own.len() == expected.len() || others.any(|other| other.len() != expected.len()) {
                return None;
            }
            let (word, more, fewer) = if own.len() > expected.len() {
                ("leaked", own, expected)
            } else {
                ("missing", expected, own)
            };
            let names =
                Vec::from_iter(more.difference(fewer).take(NAMED).map(String::as_str)).join(", ");
            Some(format!(
                "{word} {kind}: {} instead of {}, among {names}",
                own.len(),
                expected.len()
            ))
        };
        kinds.into_iter().filter_map(difference).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn secrets(names: &[&str]) -> Inventory {
        let secret = |name| json!({"kind": "Secret", "metadata": {"namespace": "a", "name": name}});
        Inventory::of(&Vec::from_iter(names.iter().map(secret)))
    }

    #[test]
    fn only_a_number_on_which_the_usual_runs_agree_is_expected() {
        let usual = [secrets(&["one"]), secrets(&["two"])];
        assert_eq!(secrets(&["three"]).differences(&usual), [""; 0]);
        assert_eq!(
            secrets(&["one", "x"]).differences(&usual),
            ["leaked Secret: 2 instead of 1, among a/x"]
        );
        assert_eq!(
            secrets(&[]).differences(&usual),
            ["missing Secret: 0 instead of 1, among a/one"]
        );
        assert_eq!(
            secrets(&[]).differences(&[secrets(&["one"]), secrets(&["one", "two"])]),
            [""; 0]
        );
    }

    #[test]
    fn what_a_collector_would_remove_does_not_count() {
        let owned = |uid| json!({"kind": "Secret", "metadata": {"name": uid, "ownerReferences": [{"uid": uid}]}});
        let owner = json!({"kind": "Widget", "metadata": {"name": "w", "uid": "here", "deletionTimestamp": "now"}});
        let found = json!(Inventory::of(&[owner, owned("here"), owned("gone")]));
        assert_eq!(found, json!({"Secret": ["here"], "Widget in deletion": ["w"]}));
    }
}
