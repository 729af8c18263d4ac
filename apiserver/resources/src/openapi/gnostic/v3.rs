//! Messages of `OpenAPIv3.proto`.

use serde_json::Value;

use super::message::{Message, items, members};

/// Writes `openapi.v3.Document`.
pub(in crate::openapi) fn document(document: &Value) -> Vec<u8> {
    let mut message = Message::default();
    message.text(1, &document["openapi"]);
    message.nested(2, |info| info.members(&document["info"], &[(1, "title"), (6, "version")]));
    message.nested(4, |paths| {
        for (name, item) in members(&document["paths"]) {
            paths.named(1, name, |value| path_item(value, item));
        }
    });
    message.nested(5, |components| {
        let written = &document["components"];
        components.nested(1, |schemas| named_schemas(schemas, &written["schemas"]));
        components.nested(7, |schemes| {
            for (name, scheme) in members(&written["securitySchemes"]) {
                schemes.named(1, name, |choice| {
                    choice.nested(1, |value| {
                        let texts = [(1, "type"), (2, "description"), (3, "name"), (4, "in")];
                        value.members(scheme, &texts);
                    });
                });
            }
        });
    });
    message.into_bytes()
}

fn path_item(message: &mut Message, item: &Value) {
    for (number, method) in (4..).zip(["get", "put", "post", "delete", "options", "head", "patch"])
    {
        if let Some(written) = item.get(method) {
            message.nested(number, |value| operation(value, written));
        }
    }
    parameters(message, 13, &item["parameters"]);
}

fn operation(message: &mut Message, operation: &Value) {
    message.texts(1, &operation["tags"]);
    message.members(operation, &[(3, "description"), (5, "operationId")]);
    parameters(message, 6, &operation["parameters"]);
    if let Some(body) = operation.get("requestBody") {
        message.nested(7, |choice| {
            choice.nested(1, |value| {
                content(value, 2, &body["content"]);
                value.members(body, &[(3, "required")]);
            });
        });
    }
    message.nested(8, |responses| {
        for (code, response) in members(&operation["responses"]) {
            responses.named(2, code, |choice| {
                choice.nested(1, |value| {
                    value.text(1, &response["description"]);
                    content(value, 3, &response["content"]);
                });
            });
        }
    });
    message.extensions(13, operation);
}

fn parameters(message: &mut Message, number: u32, parameters: &Value) {
    for parameter in items(parameters) {
        message.nested(number, |choice| {
            choice.nested(1, |value| {
                let simple = [(1, "name"), (2, "in"), (3, "description"), (4, "required")];
                value.members(parameter, &simple);
                schema_or_reference(value, 10, &parameter["schema"]);
            });
        });
    }
}

/// Media types with their schemas.
fn content(message: &mut Message, number: u32, content: &Value) {
    message.nested(number, |types| {
        for (name, media_type) in members(content) {
            types.named(1, name, |value| schema_or_reference(value, 1, &media_type["schema"]));
        }
    });
}

fn named_schemas(message: &mut Message, schemas: &Value) {
    for (name, schema) in members(schemas) {
        message.nested(1, |entry| {
            entry.text(1, &Value::from(name.as_str()));
            schema_or_reference(entry, 2, schema);
        });
    }
}

fn schema_or_reference(message: &mut Message, number: u32, shown: &Value) {
    message.nested(number, |choice| match shown.get("$ref") {
        Some(reference) => choice.nested(2, |value| value.text(1, reference)),
        None => choice.nested(1, |value| schema(value, shown)),
    });
}

fn schema(message: &mut Message, shown: &Value) {
    const SIMPLE: [(u32, &str); 18] = [
        (1, "nullable"),
        (3, "readOnly"),
        (4, "writeOnly"),
        (8, "deprecated"),
        (9, "title"),
        (12, "exclusiveMaximum"),
        (14, "exclusiveMinimum"),
        (15, "maxLength"),
        (16, "minLength"),
        (17, "pattern"),
        (18, "maxItems"),
        (19, "minItems"),
        (20, "uniqueItems"),
        (21, "maxProperties"),
        (22, "minProperties"),
        (25, "type"),
        (34, "description"),
        (35, "format"),
    ];
    message.members(shown, &SIMPLE);
    message.doubles(shown, &[(10, "multipleOf"), (11, "maximum"), (13, "minimum")]);
    message.texts(23, &shown["required"]);
    items(&shown["enum"]).for_each(|value| message.any(24, value));
    for (number, name) in [(26, "allOf"), (27, "oneOf"), (28, "anyOf")] {
        items(&shown[name]).for_each(|choice| schema_or_reference(message, number, choice));
    }
    if let Some(excluded) = shown.get("not") {
        message.nested(29, |value| schema(value, excluded));
    }
    if let Some(element) = shown.get("items") {
        message.nested(30, |value| schema_or_reference(value, 1, element));
    }
    if let Some(properties) = shown.get("properties") {
        message.nested(31, |value| named_schemas(value, properties));
    }
    match shown.get("additionalProperties") {
        Some(Value::Bool(any)) => message.nested(32, |value| value.boolean(2, *any)),
        Some(values) => message.nested(32, |value| schema_or_reference(value, 1, values)),
        None => {}
    }
    if let Some(default) = shown.get("default") {
        message.nested(33, |value| match default {
            Value::Number(_) => value.doubles(shown, &[(1, "default")]),
            Value::Bool(default) => value.boolean(2, *default),
            // Objects and lists have no form in this message; gnostic leaves it empty.
            default => value.text(3, default),
        });
    }
    message.extensions(36, shown);
}
