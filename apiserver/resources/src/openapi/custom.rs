//! OpenAPI schemas of custom resources, from the text of their definitions.

use serde_json::{Map, Value, json};

use super::components::Components;
use super::description;
use crate::custom_resource::CustomKind;
use crate::resource::Resource;
use objects::fields::{flag, items};

/// A kind whose descriptions of `apiVersion`, `kind` and `metadata` fit all.
const MODEL: &str = "api.core.v1.ConfigMap";

/// Adds a custom resource and its list; returns references to both.
pub(super) fn add(
    components: &mut Components,
    resource: &Resource,
    custom: &CustomKind,
) -> (Value, Value) {
    let (group, version) = (&resource.group, &resource.version);
    let domain: Vec<&str> = group.rsplit('.').collect();
    let name = |kind: &str| format!("{}.{version}.{kind}", domain.join("."));
    let kinds = |kind: &str| json!([{"group": group, "kind": kind, "version": version}]);
    let list_kind = resource.list_kind();

    let about = description(MODEL, "metadata");
    let metadata = json!({"description": about, "allOf": [components.meta("ObjectMeta")]});
    let mut schema = custom.definition.schema_json(custom.version);
    let is_open = custom.definition.preserves_unknown || flag(&schema, PRESERVE);
    if !schema.is_object() || components.is_v2() && is_open {
        // Clients of v2 would take any list of properties for a complete one.
        schema = json!({"type": "object"});
    } else {
        complete(&mut schema, &metadata);
        add_type_and_metadata(&mut schema, &metadata);
        if components.is_v2() {
            downgrade(&mut schema);
        }
    }
    schema["x-kubernetes-group-version-kind"] = kinds(&resource.kind);
    let selectable = &custom.version().selectable;
    if !selectable.is_empty() {
        let field = |path: &String| json!({"fieldPath": path.trim_start_matches('.')});
        schema["x-kubernetes-selectable-fields"] = selectable.iter().map(field).collect();
    }
    let object = components.add(name(&resource.kind), schema);
    let list = json!({
        "type": "object",
        "required": ["items"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": {"allOf": [components.meta("ListMeta")]},
            "items": {"type": "array", "items": object},
        },
        "x-kubernetes-group-version-kind": kinds(&list_kind),
    });
    let list = components.add(name(&list_kind), list);
    (object, list)
}

const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";

/// Writes out what the extensions imply.
fn complete(schema: &mut Value, metadata: &Value) {
    each_inner(schema, &mut |inner| complete(inner, metadata));
    if flag(schema, "x-kubernetes-int-or-string") {
        let either = json!([{"type": "integer"}, {"type": "string"}]);
        let is_said = schema.get("anyOf") == Some(&either)
            || items(schema, "allOf").first().is_some_and(|first| first["anyOf"] == either);
        if schema.get("anyOf").is_none() {
            schema["anyOf"] = either;
        } else if !is_said {
            let first = json!({ "anyOf": either });
            schema["allOf"] = [&[first], items(schema, "allOf")].concat().into();
        }
    }
    if flag(schema, "x-kubernetes-embedded-resource") {
        add_type_and_metadata(schema, metadata);
        let mut required = items(schema, "required").to_vec();
        for name in ["kind", "apiVersion"].map(Value::from) {
            if !required.contains(&name) {
                required.push(name);
            }
        }
        schema["required"] = required.into();
    }
}

fn add_type_and_metadata(schema: &mut Value, metadata: &Value) {
    let properties = &mut schema["properties"];
    if !properties.is_object() {
        *properties = json!({});
    }
    for (name, property) in [
        ("apiVersion", json!({"type": "string", "description": description(MODEL, "apiVersion")})),
        ("kind", json!({"type": "string", "description": description(MODEL, "kind")})),
        ("metadata", metadata.clone()),
    ] {
        properties[name] = property;
    }
}

/// Leaves out what OpenAPI v2 cannot say, and what its clients read wrongly.
fn downgrade(schema: &mut Value) {
    let has_nullable = |schema: &Value, name: &str| flag(&schema["properties"][name], "nullable");
    let mut required = items(schema, "required").to_vec();
    required.retain(|name| !has_nullable(schema, name.as_str().unwrap_or_default()));
    if flag(&schema["additionalProperties"], "nullable") {
        required.clear();
    }
    each_inner(schema, &mut |inner| {
        // A reference with members beside it is handled by the document.
        if inner["allOf"][0].get("$ref").is_none() {
            downgrade(inner);
        }
    });
    let (is_nullable, is_open) = (flag(schema, "nullable"), flag(schema, PRESERVE));
    let Value::Object(members) = schema else { return };
    let mut remove = |names: &[&str]| names.iter().for_each(|name| drop(members.remove(*name)));
    remove(&["allOf", "anyOf", "oneOf", "not", "nullable", "required", "default"]);
    if is_nullable || is_open {
        remove(&["items", "properties", "type"]);
    }
    if !required.is_empty() {
        members.insert("required".into(), required.into());
    }
}

/// Calls `change` for the schemas of properties, other fields and elements.
fn each_inner(schema: &mut Value, change: &mut dyn FnMut(&mut Value)) {
    for field in ["items", "additionalProperties"] {
        if let Some(inner) = schema.get_mut(field).filter(|inner| inner.is_object()) {
            change(inner);
        }
    }
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
    properties.into_iter().flat_map(Map::values_mut).for_each(change);
}
