//! Definitions as they were last seen, and what follows from them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use apiserver_core::cache::{Entry, Objects, changed_keys};
use objects::fields::{at, entry, items};
use resources::custom_resource::definition::CLEANUP_FINALIZER;
use resources::custom_resource::status::{API_APPROVED, Used, accepted_names, is_true, status};
use resources::custom_resource::{Definition, Names, rows};
use resources::resource::Resource;
use serde_json::{Value, json};

/// The rows of definitions by their names. One that is gone has none.
pub type CustomRows = BTreeMap<String, Vec<Arc<Resource>>>;

#[derive(Default)]
pub struct Known {
    /// By name, `widgets.example.com`.
    definitions: BTreeMap<String, Seen>,
    /// The stored definitions at the last update.
    objects: Objects,
}

struct Seen {
    revision: i64,
    definition: Arc<Definition>,
    /// The object without its schemas.
    outline: Value,
    /// The names that the outline's status grants.
    accepted: Names,
    /// True if the definition has all names that it asks for, so that no other one affects its status.
    is_settled: bool,
    /// The inputs of its rows, besides the definition. `None` while the rows are those of a former definition.
    served_as: Option<(Names, bool)>,
    /// The outline's status is not stored yet.
    is_new_status: bool,
    /// True if the definition is deleted, and stays until its objects are gone.
    waits_for_objects: bool,
}

/// Pending work. A status is there until it comes back in a newer definition.
#[derive(Default)]
pub struct Plan {
    /// Only the definitions whose resources have changed.
    pub rows: CustomRows,
    pub statuses: Vec<NewStatus>,
    /// Deleted definitions that wait for their objects.
    pub terminating: Vec<String>,
}

/// A status to write, unless the definition has changed after `revision`.
#[derive(Clone, Debug, PartialEq)]
pub struct NewStatus {
    pub name: String,
    pub revision: i64,
    pub status: Value,
}

impl Known {
    /// Takes the current definitions. `now` is the time of new conditions.
    pub fn update(&mut self, objects: &Objects, now: &str) -> Plan {
        let former = std::mem::replace(&mut self.objects, objects.clone());
        let mut groups = BTreeSet::new();
        let mut plan = Plan::default();
        for key in changed_keys(&former, objects) {
            if let Some(entry) = objects.get(key) {
                groups.extend(self.see(entry));
            } else if let Some((name, seen)) = self.definitions.remove_entry(former[key].name()) {
                plan.rows.insert(name, Vec::new());
                groups.insert(seen.definition.group.clone());
            }
        }
        groups.iter().for_each(|group| self.settle(group, now, &mut plan.rows));
        let new = self.definitions.iter().filter(|(_, seen)| seen.is_new_status);
        plan.statuses = new.map(|(name, seen)| seen.new_status(name)).collect();
        let waiting = self.definitions.iter().filter(|(_, seen)| seen.waits_for_objects);
        plan.terminating = waiting.map(|(name, _)| name.clone()).collect();
        plan
    }

    pub fn definition(&self, name: &str) -> Option<(Arc<Definition>, Names)> {
        let seen = self.definitions.get(name)?;
        Some((seen.definition.clone(), seen.accepted.clone()))
    }

    /// Takes one definition; returns its group if it has changed.
    fn see(&mut self, entry: &Entry) -> Option<String> {
        let name = entry.name();
        let old = self.definitions.get(name);
        if old.is_some_and(|old| old.revision == entry.mod_revision) {
            return None;
        }
        // Definitions are resident, so only a lost one fails, which the cache has logged.
        let value = entry.value().ok()?;
        let same = old.filter(|old| old.definition.adopt(&value));
        let definition = match same.map(|old| Ok(old.definition.clone())) {
            Some(same) => same,
            None => Definition::read(&value).map(Arc::new),
        };
        let read = definition.and_then(|definition| Ok((definition, outline(&value)?)));
        let (definition, outline) = match read {
            Ok(read) => read,
            Err(error) => {
                tracing::error!(name, %error, "a stored CustomResourceDefinition cannot be read");
                return None;
            }
        };
        let group = definition.group.clone();
        let served_as = match self.definitions.remove(name) {
            Some(old) if Arc::ptr_eq(&old.definition, &definition) => old.served_as,
            Some(_) => None,
            None => Some(Default::default()),
        };
        let revision = entry.mod_revision;
        let accepted = accepted_names(&outline);
        let seen = Seen {
            revision,
            definition,
            waits_for_objects: waits_for_objects(&outline),
            outline,
            accepted,
            is_settled: false,
            served_as,
            is_new_status: false,
        };
        self.definitions.insert(name.to_owned(), seen);
        Some(group)
    }

    /// Grants names within a group, and adds the rows that change to `changed`.
    fn settle(&mut self, group: &str, now: &str, changed: &mut CustomRows) {
        let mut used = Used::default();
        for seen in self.definitions.values().filter(|seen| seen.definition.group == group) {
            used.add(&seen.accepted);
        }
        for (name, seen) in &mut self.definitions {
            if seen.is_settled || seen.definition.group != group {
                continue;
            }
            if !is_deleting(&seen.outline) {
                let next = status(&seen.outline, &used, now);
                if next != seen.outline["status"] {
                    seen.outline["status"] = next;
                    seen.accepted = accepted_names(&seen.outline);
                    seen.is_new_status = true;
                    used.add(&seen.accepted);
                }
            }
            seen.is_settled = is_true(&seen.outline, "NamesAccepted");
            if let Some(rows) = seen.new_rows() {
                changed.insert(name.clone(), rows);
            }
        }
    }
}

impl Seen {
    fn new_status(&self, name: &str) -> NewStatus {
        let status = self.outline["status"].clone();
        NewStatus { name: name.to_owned(), revision: self.revision, status }
    }

    /// Makes the rows again if the definition or its status tells something else.
    fn new_rows(&mut self) -> Option<Vec<Arc<Resource>>> {
        let is_served =
            is_true(&self.outline, "NamesAccepted") || is_true(&self.outline, "Established");
        let names = if is_served { self.accepted.clone() } else { Names::default() };
        let served_as = (names, is_deleting(&self.outline));
        if self.served_as.as_ref() == Some(&served_as) {
            return None;
        }
        let (names, is_deleting) = &*self.served_as.insert(served_as);
        Some(match names.plural.as_str() {
            "" => Vec::new(),
            _ => rows(&self.definition, names, *is_deleting).into_iter().map(Arc::new).collect(),
        })
    }
}

fn is_deleting(outline: &Value) -> bool {
    at(outline, "metadata.deletionTimestamp").is_some()
}

fn waits_for_objects(outline: &Value) -> bool {
    let finalizers = items(outline, "metadata.finalizers");
    is_deleting(outline) && finalizers.iter().any(|finalizer| finalizer == CLEANUP_FINALIZER)
}

/// The inputs of the status. Schemas and annotations can be large and are left out.
fn outline(value: &[u8]) -> Result<Value, serde_json::Error> {
    let object: Value = serde_json::from_slice(value)?;
    let approval = entry(&object, "metadata.annotations", API_APPROVED);
    Ok(json!({
        "metadata": {
            "annotations": { API_APPROVED: approval },
            "deletionTimestamp": at(&object, "metadata.deletionTimestamp"),
            "finalizers": items(&object, "metadata.finalizers"),
        },
        "spec": {
            "group": object["spec"]["group"],
            "names": object["spec"]["names"],
            "preserveUnknownFields": at(&object, "spec.preserveUnknownFields"),
        },
        "status": object["status"],
    }))
}

#[cfg(test)]
mod tests {
    use objects::object::encode;
    use resources::resource::builtin;

    use super::*;

    const NOW: &str = "2026-01-01T00:00:00Z";

    fn object(
        plural: &str,
        kind: &str,
        revision: i64,
        status: &Value,
    ) -> (bytes::Bytes, Arc<Entry>) {
        let name = format!("{plural}.example.com");
        let value = encode(&json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": name},
            "spec": {"group": "example.com", "scope": "Namespaced",
                "names": {"plural": plural, "singular": kind.to_lowercase(), "kind": kind,
                          "listKind": format!("{kind}List")},
                "versions": [{"name": "v1", "served": true, "storage": true,
                    "schema": {"openAPIV3Schema": {"type": "object"}}}]},
            "status": status,
        }));
        let table = builtin();
        let row = table.iter().find(|row| row.plural == "customresourcedefinitions").unwrap();
        (name.into(), Arc::new(Entry::read(row, &value.into(), revision).unwrap()))
    }

    #[test]
    fn a_definition_is_served_before_its_status_is_written() {
        let mut known = Known::default();
        let first =
            known.update(&Objects::from_iter([object("widgets", "Widget", 1, &json!({}))]), NOW);
        assert_eq!(first.rows["widgets.example.com"].len(), 1);
        let [new] = first.statuses.as_slice() else { panic!("one status") };
        assert_eq!((new.name.as_str(), new.revision), ("widgets.example.com", 1));
        // The written status comes back.
        let written = object("widgets", "Widget", 2, &new.status);
        let again = known.update(&Objects::from_iter([written.clone()]), NOW);
        assert!(again.rows.is_empty() && again.statuses.is_empty());
        // A second one wants the same kind; it gets it when the first one has gone.
        let rival = object("gadgets", "Widget", 3, &json!({}));
        let refused = known.update(&Objects::from_iter([written, rival]), NOW);
        assert_eq!(refused.statuses[0].status["conditions"][0]["status"], "False");
        assert!(refused.rows.is_empty());
        let rival = object("gadgets", "Widget", 4, &refused.statuses[0].status);
        let alone = known.update(&Objects::from_iter([rival]), NOW);
        assert!(alone.rows["widgets.example.com"].is_empty());
        assert_eq!(alone.rows["gadgets.example.com"][0].plural, "gadgets");
        assert_eq!(alone.statuses[0].status["conditions"][0]["status"], "True");
        assert!(known.update(&Objects::new(), NOW).rows["gadgets.example.com"].is_empty());
    }

    #[test]
    fn a_definition_that_returns_with_a_taken_name_loses_its_former_rows() {
        let mut known = Known::default();
        let mut objects = Objects::new();
        objects.extend([object("as", "A", 1, &json!({})), object("bs", "B", 2, &json!({}))]);
        known.update(&objects, NOW);
        objects.extend([object("bs", "A", 4, &json!({}))]);
        assert!(known.update(&objects, NOW).rows["bs.example.com"].is_empty());
    }

    #[test]
    fn a_change_concerns_only_its_definition_and_those_that_wait_for_a_name() {
        let mut known = Known::default();
        let mut objects = Objects::new();
        let steps = [("as", "A", 1), ("bs", "B", 1), ("cs", "C", 1), ("rivals", "A", 0)];
        for (revision, (plural, kind, changed)) in (1..).zip(steps) {
            objects.extend([object(plural, kind, revision, &json!({}))]);
            assert_eq!(known.update(&objects, NOW).rows.len(), changed, "{plural}");
        }
        objects.remove("as.example.com".as_bytes());
        let changed: Vec<String> = known.update(&objects, NOW).rows.into_keys().collect();
        assert_eq!(changed, ["as.example.com", "rivals.example.com"]);
    }
}
