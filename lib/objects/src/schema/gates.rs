//! Removal of the fields behind disabled feature gates.

use kubernetes::GATED_FIELDS;
use serde_json::Value;

use super::types::{Schema, Type};

/// Large parts of objects without any such field.
const SKIPPED: [&str; 3] = ["metadata", "containers", "containerStatuses"];

impl Schema {
    /// Drops the fields of disabled gates, and returns a warning for each. As upstream, a gate that
    /// the stored object already uses stays open for it.
    pub fn drop_disabled(&self, object: &mut Value, stored: Option<&Value>) -> Vec<String> {
        let (mut in_use, mut warnings) = (None, Vec::new());
        self.retain_gated(object, &mut |field, gate| {
            let is_kept = in_use.get_or_insert_with(|| self.gates_in(stored)).contains(&gate);
            let warning = format!("{field} was dropped: the feature gate {gate} is off");
            if !is_kept && !warnings.contains(&warning) {
                warnings.push(warning);
            }
            is_kept
        });
        warnings
    }

    fn gates_in(&self, object: Option<&Value>) -> Vec<&'static str> {
        let mut gates = Vec::new();
        self.retain_gated(&mut object.cloned().unwrap_or_default(), &mut |_, gate| {
            gates.push(gate);
            true
        });
        gates
    }

    fn retain_gated(&self, object: &mut Value, keep: &mut dyn FnMut(&str, &'static str) -> bool) {
        let Value::Object(members) = object else { return };
        for &(definition, field, gate) in &GATED_FIELDS {
            if definition == self.name && members.contains_key(field) && !keep(field, gate) {
                members.remove(field);
            }
        }
        for (name, value) in members {
            if !(value.is_object() || value.is_array()) || SKIPPED.contains(&name.as_str()) {
                continue;
            }
            let Some(kind) = self.field(name).map(|field| &field.kind) else { continue };
            let Some(schema) = kind.schema() else { continue };
            let mut visit = |value: &mut Value| schema.retain_gated(value, keep);
            match (kind, value) {
                (_, Value::Array(items)) => items.iter_mut().for_each(visit),
                (Type::Map(_), Value::Object(entries)) => entries.values_mut().for_each(visit),
                (_, value) => visit(value),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::schema::{definition, lookup};

    #[test]
    fn every_gated_field_exists() {
        for (name, field, _) in GATED_FIELDS {
            assert!(definition(name).and_then(|it| it.field(field)).is_some(), "{name} {field}");
        }
    }

    #[test]
    fn only_gates_that_the_stored_object_uses_stay_open() {
        let job = lookup("batch", "v1", "Job").expect("built in");
        let template = json!({"spec": {"schedulingGroup": {"podGroupName": "a"}}});
        let stored = json!({"spec": {"template": template}});
        let mut object = json!({"spec": {"scheduling": {}, "template": template}});
        let warnings = job.drop_disabled(&mut object, Some(&stored));
        assert_eq!(warnings, ["scheduling was dropped: the feature gate WorkloadWithJob is off"]);
        assert_eq!(object, stored);
        job.drop_disabled(&mut object, None);
        assert_eq!(object, json!({"spec": {"template": {"spec": {}}}}));
    }

    #[test]
    fn fields_in_lists_and_maps_are_dropped_with_one_warning() {
        let schema = lookup("resource.k8s.io", "v1", "ResourceSlice").expect("built in");
        let slice = |it| json!({"spec": {"devices": [{"attributes": {"a": it, "ints": it}}]}});
        let mut object = slice(json!({"ints": [1], "int": 1}));
        assert_eq!(schema.drop_disabled(&mut object, None).len(), 1);
        assert_eq!(object, slice(json!({"int": 1})));
    }
}
