//! ControllerRevision.

use serde_json::Value;

use crate::resource::{Column, Resource, Strategy};
use objects::fields::{at, flag, items, number, text};
use objects::validation::{FieldError, values};

pub fn row() -> Resource {
    Resource::row("ControllerRevision", "controllerrevisions", RevisionStrategy)
        .in_group("apps")
        .columns(vec![
            Column::object_name(),
            Column::new("Controller", "string", "The object that this is a revision of.")
                .by(|revision, _| controller(revision).into()),
            Column::new("Revision", "string", "Number of the revision.")
                .by(|revision, _| number(revision, "revision").into()),
            Column::age(),
        ])
}

/// `statefulset.apps/db`, or `<none>`.
fn controller(revision: &Value) -> String {
    let owners = items(revision, "metadata.ownerReferences");
    let Some(owner) = owners.iter().find(|owner| flag(owner, "controller")) else {
        return "<none>".to_owned();
    };
    let kind = text(owner, "kind").to_lowercase();
    match text(owner, "apiVersion").split_once('/') {
        Some((group, _)) => format!("{kind}.{group}/{}", text(owner, "name")),
        None => format!("{kind}/{}", text(owner, "name")),
    }
}

struct RevisionStrategy;

impl Strategy for RevisionStrategy {
    fn validate(&self, revision: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        match at(revision, "data") {
            None => errors.push(FieldError::required("data", "data is mandatory")),
            Some(Value::Object(_)) => {}
            Some(_) => {
                errors.push(FieldError::required("data", "data must be a valid JSON object"));
            }
        }
        errors.extend(values::not_negative(revision, "revision", ""));
        errors
    }

    fn validate_update(&self, revision: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = Vec::from_iter(values::not_negative(revision, "revision", ""));
        if at(revision, "data") != at(old, "data") {
            let shown = at(revision, "data").cloned().unwrap_or_default();
            errors.push(FieldError::invalid("data", shown, "field is immutable"));
        }
        errors
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn data_is_an_object_that_stays() {
        let old = json!({"data": {"a": {"b": 1}}, "revision": 1});
        assert_eq!(RevisionStrategy.validate(&old), []);
        assert_eq!(RevisionStrategy.validate(&json!({"data": "x"})).len(), 1);
        assert_eq!(RevisionStrategy.validate(&json!({})).len(), 1);
        let relabelled =
            json!({"data": {"a": {"b": 1}}, "revision": 2, "metadata": {"labels": {}}});
        assert_eq!(RevisionStrategy.validate_update(&relabelled, &old), []);
        assert_eq!(RevisionStrategy.validate_update(&json!({"data": {"a": {}}}), &old).len(), 1);
    }

    #[test]
    fn the_controller_has_its_group() {
        let owner = json!({"kind": "StatefulSet", "apiVersion": "apps/v1", "name": "db",
            "controller": true});
        let revision = json!({"metadata": {"ownerReferences": [owner]}});
        assert_eq!(controller(&revision), "statefulset.apps/db");
        assert_eq!(controller(&json!({})), "<none>");
    }
}
