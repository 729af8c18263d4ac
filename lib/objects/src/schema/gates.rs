//! Removal of the fields that the current version of Kubernetes does not know, or has behind disabled feature gates.

use kubernetes::{ClosedField, Minor};
use serde_json::Value;

use super::types::{Schema, Type};

/// Large parts of objects in which the newest version closes no field.
const SKIPPED: [&str; 3] = ["metadata", "containers", "containerStatuses"];

/// A walk over an object that offers each closed field, with its path.
struct Walk<'a> {
    closed: &'static [ClosedField],
    skipped: &'static [&'static str],
    /// Kept only if it begins as `Some`.
    path: Option<String>,
    keep: &'a mut dyn FnMut(&ClosedField, &str) -> bool,
}

impl Schema {
    /// Drops the fields of disabled gates. As upstream, a gate that the stored object already uses stays open for
    /// it. Returns a warning for each gate that no version has on; the others' fields may be defaults.
    pub fn drop_disabled(&self, object: &mut Value, stored: Option<&Value>) -> Vec<String> {
        self.drop_disabled_in(Minor::current(), object, stored)
    }

    fn drop_disabled_in(
        &self,
        minor: Minor,
        object: &mut Value,
        stored: Option<&Value>,
    ) -> Vec<String> {
        let (mut in_use, mut warnings) = (None, Vec::new());
        self.retain_gated(minor, object, &mut |&ClosedField { name, gate, .. }, _| {
            let is_kept =
                in_use.get_or_insert_with(|| self.gates_in(minor, stored)).contains(&gate);
            let warning = format!("{name} was dropped: the feature gate {gate} is off");
            if !is_kept && Minor::NEWEST.gate(gate) == Some(false) && !warnings.contains(&warning) {
                warnings.push(warning);
            }
            is_kept
        });
        warnings
    }

    /// Drops the fields that came after the version, and returns their paths.
    pub fn drop_later(&self, minor: Minor, object: &mut Value) -> Vec<String> {
        let (closed, mut paths) = (minor.unknown_fields(), Vec::new());
        let keep = &mut |field: &ClosedField, parent: &str| {
            paths.push(format!("{parent}.{}", field.name)[1..].to_owned());
            false
        };
        if !closed.is_empty() {
            Walk { closed, skipped: &SKIPPED[..1], path: Some(String::new()), keep }
                .object(self, object);
        }
        paths
    }

    fn gates_in(&self, minor: Minor, object: Option<&Value>) -> Vec<&'static str> {
        let mut gates = Vec::new();
        self.retain_gated(minor, &mut object.cloned().unwrap_or_default(), &mut |field, _| {
            gates.push(field.gate);
            true
        });
        gates
    }

    fn retain_gated(
        &self,
        minor: Minor,
        object: &mut Value,
        keep: &mut dyn FnMut(&ClosedField, &str) -> bool,
    ) {
        let skipped = if minor == Minor::NEWEST { &SKIPPED[..] } else { &SKIPPED[..1] };
        Walk { closed: minor.gated_fields(), skipped, path: None, keep }.object(self, object);
    }
}

impl Walk<'_> {
    fn object(&mut self, schema: &Schema, object: &mut Value) {
        let Value::Object(members) = object else { return };
        let rest =
            &self.closed[self.closed.partition_point(|field| field.definition < schema.name)..];
        for field in rest.iter().take_while(|field| field.definition == schema.name) {
            if members.contains_key(field.name)
                && !(self.keep)(field, self.path.as_deref().unwrap_or_default())
            {
                members.remove(field.name);
            }
        }
        for (name, value) in members {
            if !(value.is_object() || value.is_array()) || self.skipped.contains(&name.as_str()) {
                continue;
            }
            let Some(kind) = schema.field(name).map(|field| &field.kind) else { continue };
            let Some(inner) = kind.schema() else { continue };
            match (kind, value) {
                (_, Value::Array(items)) => {
                    for (index, item) in items.iter_mut().enumerate() {
                        self.below(format_args!(".{name}[{index}]"), inner, item);
                    }
                }
                (Type::Map(_), Value::Object(entries)) => {
                    for (key, entry) in entries {
                        self.below(format_args!(".{name}.{key}"), inner, entry);
                    }
                }
                (_, value) => self.below(format_args!(".{name}"), inner, value),
            }
        }
    }

    fn below(&mut self, step: std::fmt::Arguments<'_>, schema: &Schema, value: &mut Value) {
        let inner = self.path.as_ref().map(|path| format!("{path}{step}"));
        let outer = std::mem::replace(&mut self.path, inner);
        self.object(schema, value);
        self.path = outer;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::schema::{definition, lookup};

    #[test]
    fn every_gated_field_exists() {
        for field in Minor::OLDEST.gated_fields() {
            assert!(
                definition(field.definition).and_then(|it| it.field(field.name)).is_some(),
                "{field:?}"
            );
        }
    }

    #[test]
    fn an_earlier_version_names_the_fields_that_it_lacks_and_drops_gated_ones_in_silence() {
        let (pod, earlier) = (lookup("", "v1", "Pod").expect("built in"), Minor::OLDEST);
        let container =
            json!({"restartPolicyRules": [], "volumeMounts": [{"bindMountOptions": []}]});
        let mut object = json!({"spec": {"containers": [container]}});
        assert_eq!(pod.drop_later(Minor::NEWEST, &mut object), [""; 0]);
        assert_eq!(
            pod.drop_later(earlier, &mut object),
            ["spec.containers[0].volumeMounts[0].bindMountOptions"]
        );
        assert_eq!(pod.drop_disabled_in(earlier, &mut object, None), [""; 0]);
        assert_eq!(object, json!({"spec": {"containers": [{"volumeMounts": [{}]}]}}));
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
