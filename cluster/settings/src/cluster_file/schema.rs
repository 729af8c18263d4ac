//! The JSON schema of `coracle.yaml`, made from the file's fields and the declarations of their settings.

use std::num::NonZeroU16;

use clap::{Arg, Command};
use serde_json::{Value, json};

use super::native::{API_VERSION, FIELDS, NODE_FIELDS, Shape};
use crate::kinds::is;
use crate::role::Role;

pub fn schema() -> Value {
    let mut schema = section(FIELDS, &Role::Server.command());
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!("coracle.yaml");
    schema["description"] = json!("A cluster for --config. Paths are relative to the file.");
    schema["required"] = json!(["apiVersion", "kind"]);
    schema["type"] = json!("object");
    schema
}

fn section(fields: &[(&str, Shape)], command: &Command) -> Value {
    fields.iter().fold(json!({}), |all, (path, shape)| {
        let nested = path.rsplit('.').fold(field(path, *shape, command), |inner, name| {
            json!({"type": ["object", "null"], "additionalProperties": false, "properties": {name: inner}})
        });
        objects::patch::merge(&all, &nested)
    })
}

fn field(path: &str, shape: Shape, command: &Command) -> Value {
    let flag = |name| {
        let found = command.get_arguments().find(|flag| flag.get_long() == Some(name));
        found.expect("each field names a setting")
    };
    let any = json!({"type": ["string", "integer", "boolean", "array"], "items": {"type": ["string", "integer", "boolean"]}});
    let map =
        |text: &str| json!({"description": text, "type": "object", "additionalProperties": any});
    match (shape, path) {
        (Shape::Head, "apiVersion") => json!({"const": API_VERSION}),
        (Shape::Head, "kind") => json!({"const": "Cluster"}),
        (Shape::Head, "name") => {
            json!({"description": "Name of the cluster (--cluster)", "type": "string"})
        }
        (Shape::Head, _) => json!({"type": "string"}),
        (Shape::One(name), _) => single(flag(name)),
        (Shape::Each(name), _) => {
            json!({"description": about(flag(name)), "type": "array", "items": {"type": "string"}})
        }
        (Shape::Unless(name), _) => {
            json!({"description": format!("If false: {}", about(flag(name))), "type": "boolean"})
        }
        (Shape::Pairs(name), _) => map(&about(flag(name))),
        (Shape::Arguments(_), _) => map("Flags of the upstream component by name, without dashes"),
        (Shape::Nodes, _) => json!({
            "description": "The number of nodes (--nodes), or a list with an entry for each",
            "oneOf": [{"type": "integer", "minimum": 1}, {"type": "array", "minItems": 1, "items": section(NODE_FIELDS, command)}],
        }),
        (Shape::Flags, _) => {
            let mut all =
                map("Any settings by the name of their flag, without dashes; a switch takes true");
            let is_setting = |flag: &&Arg| flag.get_id() != "config" && flag.get_help().is_some();
            for flag in command.get_arguments().filter(is_setting) {
                all["properties"][flag.get_long().unwrap_or_default()] =
                    json!({"description": about(flag), "type": any["type"]});
            }
            all
        }
    }
}

fn single(flag: &Arg) -> Value {
    let mut schema = match form(flag) {
        _ if !flag.get_action().takes_values() => json!({"type": "boolean"}),
        _ if is::<u16>(flag) => json!({"type": "integer", "minimum": 0, "maximum": u16::MAX}),
        _ if is::<NonZeroU16>(flag) => {
            json!({"type": "integer", "minimum": 1, "maximum": u16::MAX})
        }
        words if words.starts_with(char::is_lowercase) => {
            json!({"enum": Vec::from_iter(words.split('|'))})
        }
        _ => json!({"type": "string"}),
    };
    schema["description"] = about(flag).into();
    schema
}

fn form(flag: &Arg) -> &str {
    let names = flag.get_value_names().filter(|_| flag.get_action().takes_values());
    names.and_then(<[_]>::first).map_or("", |name| name.as_str())
}

fn about(flag: &Arg) -> String {
    let term = format!("--{} {}", flag.get_long().unwrap_or_default(), form(flag));
    format!("{} ({})", flag.get_help().cloned().unwrap_or_default(), term.trim_end())
}
