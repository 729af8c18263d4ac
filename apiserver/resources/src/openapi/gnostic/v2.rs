//! Messages of `OpenAPIv2.proto`.

use serde_json::Value;

use super::message::{Message, items, members};

/// Writes `openapi.v2.Document`.
pub(in crate::openapi) fn document(document: &Value) -> Vec<u8> {
    let mut message = Message::default();
    message.text(1, &document["swagger"]);
    message.nested(2, |info| {
        info.text(1, &document["info"]["title"]);
        info.text(2, &document["info"]["version"]);
    });
    message.nested(8, |paths| {
        for (name, item) in members(&document["paths"]) {
            paths.named(2, name, |value| path_item(value, item));
        }
    });
    message.nested(9, |definitions| {
        for (name, definition) in members(&document["definitions"]) {
            definitions.named(1, name, |value| schema(value, definition));
        }
    });
    message.into_bytes()
}

fn path_item(message: &mut Message, item: &Value) {
    for (number, method) in (2..).zip(["get", "put", "post", "delete", "options", "head", "patch"])
    {
        if item.get(method).is_some() {
            message.nested(number, |value| operation(value, &item[method]));
        }
    }
    parameters(message, 9, &item["parameters"]);
}

fn operation(message: &mut Message, operation: &Value) {
    message.texts(1, &operation["tags"]);
    message.text(5, &operation["operationId"]);
    message.texts(6, &operation["produces"]);
    message.texts(7, &operation["consumes"]);
    parameters(message, 8, &operation["parameters"]);
    message.nested(9, |responses| {
        for (code, answer) in members(&operation["responses"]) {
            responses.named(1, code, |value| value.nested(1, |value| response(value, answer)));
        }
    });
    message.extensions(13, operation);
}

fn response(message: &mut Message, response: &Value) {
    message.text(1, &response["description"]);
    if response.get("schema").is_some() {
        message.nested(2, |item| item.nested(1, |value| schema(value, &response["schema"])));
    }
}

fn parameters(message: &mut Message, number: u32, parameters: &Value) {
    for parameter in items(parameters) {
        // ParametersItem, then Parameter.
        message.nested(number, |item| {
            item.nested(1, |value| match parameter["in"].as_str() {
                Some("body") => value.nested(1, |body| body_parameter(body, parameter)),
                Some("path") => {
                    value
                        .nested(2, |other| other.nested(4, |path| path_parameter(path, parameter)));
                }
                _ => {
                    value.nested(2, |other| {
                        other.nested(3, |query| query_parameter(query, parameter))
                    });
                }
            });
        });
    }
}

fn body_parameter(message: &mut Message, parameter: &Value) {
    message.members(parameter, &[(1, "description"), (2, "name"), (3, "in"), (4, "required")]);
    message.nested(5, |value| schema(value, &parameter["schema"]));
}

fn path_parameter(message: &mut Message, parameter: &Value) {
    let simple = [(1, "required"), (2, "in"), (3, "description"), (4, "name"), (5, "type")];
    message.members(parameter, &simple);
    message.members(parameter, &[(19, "uniqueItems")]);
}

fn query_parameter(message: &mut Message, parameter: &Value) {
    let simple = [(1, "required"), (2, "in"), (3, "description"), (4, "name"), (6, "type")];
    message.members(parameter, &simple);
    message.members(parameter, &[(20, "uniqueItems")]);
}

fn schema(message: &mut Message, shown: &Value) {
    const SIMPLE: [(u32, &str); 15] = [
        (1, "$ref"),
        (2, "format"),
        (3, "title"),
        (4, "description"),
        (8, "exclusiveMaximum"),
        (10, "exclusiveMinimum"),
        (11, "maxLength"),
        (12, "minLength"),
        (13, "pattern"),
        (14, "maxItems"),
        (15, "minItems"),
        (16, "uniqueItems"),
        (17, "maxProperties"),
        (18, "minProperties"),
        (27, "readOnly"),
    ];
    message.members(shown, &SIMPLE);
    message.doubles(shown, &[(6, "multipleOf"), (7, "maximum"), (9, "minimum")]);
    if let Some(default) = shown.get("default") {
        message.any(5, default);
    }
    message.texts(19, &shown["required"]);
    items(&shown["enum"]).for_each(|value| message.any(20, value));
    match shown.get("additionalProperties") {
        Some(Value::Bool(any)) => message.nested(21, |value| value.boolean(2, *any)),
        Some(values) => message.nested(21, |item| item.nested(1, |value| schema(value, values))),
        None => {}
    }
    if let Some(kind) = shown.get("type") {
        message.nested(22, |value| value.text(1, kind));
    }
    if let Some(element) = shown.get("items") {
        message.nested(23, |item| item.nested(1, |value| schema(value, element)));
    }
    items(&shown["allOf"]).for_each(|part| message.nested(24, |value| schema(value, part)));
    if shown.get("properties").is_some() {
        message.nested(25, |properties| {
            for (name, property) in members(&shown["properties"]) {
                properties.named(1, name, |value| schema(value, property));
            }
        });
    }
    message.extensions(31, shown);
}
