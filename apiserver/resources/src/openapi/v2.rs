//! OpenAPI v2 document of all groups, for clients that do not know v3: kubectl before 1.27 and
//! libraries of that age. Converted from the v3 documents, so that both agree.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use bytes::Bytes;
use serde_json::{Map, Value, json};

use super::components::Components;
use super::gnostic;
use super::paths::{self, Paths};
use crate::resource::Resource;

/// The document for `/openapi/v2` as JSON. `foreign` are the documents of aggregated APIs.
pub fn v2_document(resources: &[&Resource], foreign: &[Bytes]) -> Vec<u8> {
    let (mut paths, mut definitions) = (String::new(), String::new());
    for_each_part(resources, foreign, &mut |part| {
        for (text, field) in [(&mut paths, "paths"), (&mut definitions, "definitions")] {
            let members = part[field].to_string();
            let members = &members[1..members.len() - 1];
            if !text.is_empty() && !members.is_empty() {
                text.push(',');
            }
            text.push_str(members);
        }
    });
    let info = info();
    format!(
        "{{\"swagger\":\"2.0\",\"info\":{info},\"paths\":{{{paths}}},\"definitions\":{{{definitions}}}}}"
    )
    .into_bytes()
}

/// The same in the protobuf form that client-go asks for
/// (`application/com.github.proto-openapi.spec.v2@v1.0+protobuf`).
pub fn v2_document_protobuf(resources: &[&Resource], foreign: &[Bytes]) -> Vec<u8> {
    let mut document = Vec::new();
    // Readers of protobuf merge messages that follow each other.
    for_each_part(resources, foreign, &mut |part| document.extend(gnostic::v2::document(part)));
    document
}

fn info() -> Value {
    json!({"title": "Kubernetes", "version": format!("v{}.0", kubernetes::Minor::current())})
}

/// Makes a document of all built-in resources, and one of each version of a custom group with what
/// the earlier ones do not have. As values, the schemas of many custom resources take several times
/// the memory of their text, so they are never there together.
fn for_each_part(resources: &[&Resource], foreign: &[Bytes], take: &mut dyn FnMut(&Value)) {
    let (custom, built_in): (Vec<&Resource>, Vec<&Resource>) =
        resources.iter().copied().partition(|resource| resource.custom.is_some());
    let first = document(&built_in);
    take(&first);
    let names = first["definitions"].as_object().into_iter().flat_map(Map::keys).cloned();
    let mut known: BTreeSet<String> = names.collect_set();
    drop(first);
    let mut take_new = |mut part: Value| {
        if let Some(definitions) = part["definitions"].as_object_mut() {
            definitions.retain(|name, _| known.insert(name.clone()));
        }
        take(&part);
    };
    for version in versions(&custom) {
        let in_version: Vec<&Resource> = custom
            .iter()
            .copied()
            .filter(|resource| (&*resource.group, &*resource.version) == version)
            .collect();
        take_new(document(&in_version));
    }
    let foreign = foreign.iter().filter_map(|text| serde_json::from_slice::<Value>(text).ok());
    foreign
        .filter(|part| part["paths"].is_object() && part["definitions"].is_object())
        .for_each(take_new);
}

fn versions<'a>(resources: &[&'a Resource]) -> BTreeSet<(&'a str, &'a str)> {
    resources.iter().map(|resource| (&*resource.group, &*resource.version)).collect_set()
}

fn document(resources: &[&Resource]) -> Value {
    let mut paths = Paths::new();
    let mut schemas = Map::new();
    for (group, version) in versions(resources) {
        let mut components = Components::new(group, version).for_v2();
        paths.extend(paths::discovery(group, version, &mut components));
        for resource in resources {
            if resource.group == group && resource.version == version {
                paths::add_resource(&mut paths, resource, &mut components);
            }
        }
        for (name, schema) in components.into_schemas() {
            merge_schema(&mut schemas, name, schema);
        }
    }
    let definitions: Map<String, Value> =
        schemas.into_iter().map(|(name, schema)| (name, downgrade_schema(schema))).collect();
    let paths: Map<String, Value> =
        paths.into_iter().map(|(path, item)| (path, downgrade_item(item))).collect();
    json!({"swagger": "2.0", "info": info(), "paths": paths, "definitions": definitions})
}

/// Definitions of two versions are equal except for kinds that every group serves
/// (`DeleteOptions`).
fn merge_schema(schemas: &mut Map<String, Value>, name: String, schema: Value) {
    const KINDS: &str = "x-kubernetes-group-version-kind";
    let Some(present) = schemas.get_mut(&name) else {
        schemas.insert(name, schema);
        return;
    };
    let Some(Value::Array(kinds)) = present.get_mut(KINDS) else { return };
    let Some(Value::Array(more)) = schema.get(KINDS) else { return };
    for kind in more {
        if !kinds.contains(kind) {
            kinds.push(kind.clone());
        }
    }
}

fn downgrade_schema(schema: Value) -> Value {
    let Value::Object(members) = schema else { return schema };
    let mut written = Map::new();
    for (name, value) in members {
        match name.as_str() {
            "$ref" => {
                written.insert(name, downgrade_reference(&value));
            }
            // A reference with members beside it; v2's readers look at both.
            "allOf" => {
                let reference = value.get(0).and_then(|first| first.get("$ref"));
                written.extend(
                    reference.map(|reference| ("$ref".to_owned(), downgrade_reference(reference))),
                );
            }
            // As upstream: generated clients would send the defaults as if their user had set them.
            "default" => {}
            // v2 has no alternatives: quantities and the like become strings.
            "oneOf" => {
                written.insert("type".into(), "string".into());
            }
            "properties" => {
                let Value::Object(properties) = value else { continue };
                let properties: Map<String, Value> = properties
                    .into_iter()
                    .map(|(name, property)| (name, downgrade_schema(property)))
                    .collect();
                written.insert(name, properties.into());
            }
            "items" | "additionalProperties" => {
                written.insert(name, downgrade_schema(value));
            }
            _ => {
                written.insert(name, value);
            }
        }
    }
    Value::Object(written)
}

fn downgrade_reference(reference: &Value) -> Value {
    let reference = reference.as_str().unwrap_or_default();
    Value::from(reference.replace("#/components/schemas/", "#/definitions/"))
}

fn downgrade_item(item: Value) -> Value {
    let Value::Object(members) = item else { return item };
    let downgraded = members.into_iter().map(|(name, value)| match name.as_str() {
        "parameters" => (name, downgrade_parameters(value).into()),
        _ => (name, downgrade_operation(value)),
    });
    Value::Object(downgraded.collect())
}

fn downgrade_operation(operation: Value) -> Value {
    let Value::Object(mut operation) = operation else { return operation };
    let mut parameters = downgrade_parameters(operation.remove("parameters").unwrap_or_default());
    let body = operation.remove("requestBody").unwrap_or_default();
    let consumes = media_types(&body["content"]);
    if let Some(first) = consumes.first() {
        let schema = downgrade_schema(body["content"][first]["schema"].clone());
        let required = body["required"] == true;
        parameters.insert(
            0,
            json!({"name": "body", "in": "body", "required": required, "schema": schema}),
        );
        operation.insert("consumes".into(), consumes.into());
    }
    if !parameters.is_empty() {
        operation.insert("parameters".into(), parameters.into());
    }
    let Some(Value::Object(responses)) = operation.remove("responses") else {
        return Value::Object(operation);
    };
    let mut written = Map::new();
    for (code, response) in responses {
        let types = media_types(&response["content"]);
        let mut shown = Map::new();
        shown.insert("description".into(), response["description"].clone());
        if let Some(first) = types.first() {
            let schema = response["content"][first]["schema"].clone();
            shown.insert("schema".into(), downgrade_schema(schema));
            operation.insert("produces".into(), types.into());
        }
        written.insert(code, shown.into());
    }
    operation.insert("responses".into(), written.into());
    Value::Object(operation)
}

fn downgrade_parameters(parameters: Value) -> Vec<Value> {
    let Value::Array(parameters) = parameters else { return Vec::new() };
    parameters
        .into_iter()
        .map(|mut parameter| {
            // In v2 a parameter's schema is among its own members.
            if let Some(Value::Object(schema)) =
                parameter.as_object_mut().and_then(|p| p.remove("schema"))
                && let Some(members) = parameter.as_object_mut()
            {
                members.extend(schema);
            }
            parameter
        })
        .collect()
}

fn media_types(content: &Value) -> Vec<String> {
    content.as_object().map(|types| types.keys().cloned().collect()).unwrap_or_default()
}
