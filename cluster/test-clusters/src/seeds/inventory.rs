//! The objects that a run has left, and their comparison with those of runs without faults. Pure.

use std::collections::BTreeMap;

use base::order::CollectOrdered;
use objects::fields::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::content;

/// Kinds whose number depends on timing alone.
const PASSING: [&str; 3] = ["Event", "Lease", "IPAddress"];
/// The label of the Endpoints that the cluster keeps for a Service. They have no owner, and may outlive it.
const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const IN_DELETION: &str = " in deletion";
/// Names in a difference.
const NAMED: usize = 5;

/// The contents of the objects, by kind and name. Those that are being deleted count as another kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory(BTreeMap<String, Objects>);

type Objects = BTreeMap<String, Value>;

impl Inventory {
    /// Leaves out what belongs to a built-in object, and what a garbage collector or the end of its namespace would
    /// remove: how much of that there is depends on how far the controller got before the test cleaned up.
    pub fn from_objects(objects: &[Value]) -> Self {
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
                || object["metadata"]["labels"][MANAGED_BY].is_string()
                || ending.contains(namespace)
                || items(object, "metadata.ownerReferences").iter().any(is_passing)
            {
                continue;
            }
            let kind =
                if is_deleted(object) { format!("{kind}{IN_DELETION}") } else { kind.to_owned() };
            let name = format!("{namespace}/{name}").trim_start_matches('/').to_owned();
            inventory.0.entry(kind).or_default().insert(name, content::comparable(object));
        }
        inventory
    }

    pub fn is_like(&self, usual: &[Self]) -> bool {
        self.differences(usual).is_empty() && self.other_contents(usual).is_empty()
    }

    /// A line for each kind of which this has another number than all of `usual`. Numbers decide, since tests make up
    /// names.
    pub fn differences(&self, usual: &[Self]) -> Vec<String> {
        let none = Objects::new();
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
            let names = more.keys().filter(|name| !fewer.contains_key(*name)).take(NAMED);
            let names = names.map(String::as_str).collect::<Vec<_>>().join(", ");
            Some(format!(
                "{word} {kind}: {} instead of {}, among {names}",
                own.len(),
                expected.len()
            ))
        };
        kinds.into_iter().filter_map(difference).collect()
    }

    /// A line for each field on which all of `usual` agree, and this does not. One run does not tell which fields
    /// vary by themselves.
    pub fn other_contents(&self, usual: &[Self]) -> Vec<String> {
        let mut lines = Vec::new();
        for (kind, own) in self.0.iter().filter(|_| usual.len() > 1) {
            let others: Option<Vec<&Objects>> = usual.iter().map(|one| one.0.get(kind)).collect();
            let Some(others) = others else { continue };
            if others.iter().all(|other| other.len() == own.len()) {
                let is_usual =
                    |name: &&String| others.iter().all(|other| other.contains_key(*name));
                let gone =
                    others[0].keys().filter(is_usual).filter(|name| !own.contains_key(*name));
                lines.extend(gone.map(|name| format!("missing {kind} {name}")));
            }
            for (name, object) in own {
                let Some(expected) = counterparts(name, own, &others) else { continue };
                let fields = content::differences(object, &expected);
                lines.extend(fields.iter().map(|field| format!("{kind} {name}: {field}")));
            }
        }
        lines
    }
}

/// The object of each usual run that stands for `name`. A namespace may be made up, and a name generated.
fn counterparts<'a>(name: &str, own: &Objects, usual: &[&'a Objects]) -> Option<Vec<&'a Value>> {
    let same_name: Option<Vec<_>> = usual.iter().map(|objects| objects.get(name)).collect();
    same_name.or_else(|| {
        let wanted = stem(name, own.get(name)?);
        only_with_stem(own, wanted)?;
        usual.iter().map(|objects| only_with_stem(objects, wanted)).collect()
    })
}

fn stem<'a>(name: &'a str, object: &'a Value) -> &'a str {
    match text(object, "metadata.generateName") {
        "" => name.rsplit('/').next().unwrap_or(name),
        prefix => prefix,
    }
}

fn only_with_stem<'a>(objects: &'a Objects, wanted: &str) -> Option<&'a Value> {
    let mut found = objects.iter().filter(|(name, object)| stem(name, object) == wanted);
    let (_, first) = found.next()?;
    found.next().is_none().then_some(first)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn secrets(names: &[&str]) -> Inventory {
        let secret = |name| json!({"kind": "Secret", "metadata": {"namespace": "a", "name": name}});
        Inventory::from_objects(&Vec::from_iter(names.iter().map(secret)))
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
        let labels = json!({MANAGED_BY: "endpoint-controller"});
        let endpoints = json!({"kind": "Endpoints", "metadata": {"name": "e", "labels": labels}});
        let found = Inventory::from_objects(&[owner, owned("here"), owned("gone"), endpoints]).0;
        let names: Vec<_> =
            found.iter().map(|(kind, all)| (kind, Vec::from_iter(all.keys()))).collect();
        assert_eq!(json!(names), json!([["Secret", ["here"]], ["Widget in deletion", ["w"]]]));
    }

    #[test]
    fn an_object_is_compared_across_made_up_namespaces() {
        let run = |namespace: &str, tls: &str| {
            let metadata = json!({"namespace": namespace, "name": "c"});
            Inventory::from_objects(&[
                json!({"kind": "ConfigMap", "metadata": metadata, "tls": tls}),
            ])
        };
        let usual = [run("a", "on"), run("b", "on")];
        assert!(run("c", "on").is_like(&usual) && run("c", "off").is_like(&usual[..1]));
        assert_eq!(
            run("c", "off").other_contents(&usual),
            [r#"ConfigMap c/c: tls is "off" instead of "on""#]
        );
        let usual = [secrets(&["one"]), secrets(&["one"])];
        assert_eq!(secrets(&["two"]).other_contents(&usual), ["missing Secret a/one"]);
    }
}
