//! The parts of another server's OpenAPI documents that are about one API. `path` is `apis/group/version`.

use objects::fields::{map, text};
use serde_json::{Map, Value, json};

/// URL of the API's v3 document, from the server's index.
pub fn v3_url(index: &Value, path: &str) -> Option<String> {
    let url = text(index["paths"].get(path)?, "serverRelativeURL");
    let query = url.find('?').map_or("", |start| &url[start..]);
    Some(format!("/openapi/v3/{path}{query}"))
}

/// The API's paths in a v2 document, with the definitions that they use.
pub fn v2_part(document: &Value, path: &str) -> Value {
    let prefix = format!("/{path}/");
    let own =
        map(document, "paths").into_iter().flatten().filter(|(path, _)| path.starts_with(&prefix));
    let mut paths: Map<_, _> = own.map(|(path, item)| (path.clone(), item.clone())).collect();
    let mut pending = Vec::new();
    for item in paths.values_mut() {
        inline_parameters(item, &document["parameters"]);
        references(item, &mut pending);
    }
    let mut definitions = Map::new();
    while let Some(name) = pending.pop() {
        if !definitions.contains_key(&name) {
            // One dangling reference would make clients refuse the document of the whole cluster.
            let schema = document["definitions"].get(&name).cloned().unwrap_or_else(|| json!({}));
            references(&schema, &mut pending);
            definitions.insert(name, schema);
        }
    }
    json!({"paths": paths, "definitions": definitions})
}

/// Replaces references to shared parameters, which our document does not have.
fn inline_parameters(value: &mut Value, shared: &Value) {
    if let Some(name) = text(value, "$ref").strip_prefix("#/parameters/") {
        *value = shared[name].clone();
    } else if let Value::Array(items) = value {
        items.iter_mut().for_each(|item| inline_parameters(item, shared));
    } else if let Value::Object(members) = value {
        members.values_mut().for_each(|member| inline_parameters(member, shared));
    }
}

fn references(value: &Value, names: &mut Vec<String>) {
    names.extend(text(value, "$ref").strip_prefix("#/definitions/").map(str::to_owned));
    let members = value.as_object().into_iter().flat_map(Map::values);
    members
        .chain(value.as_array().into_iter().flatten())
        .for_each(|inner| references(inner, names));
}
