//! The JSON schema of `coracle.yaml`, made from the file's fields and the declarations of their settings.

use std::num::NonZeroU16;

use clap::{Arg, Command};
use serde_json::{Value, json};

use super::native::{self, API_VERSION, NODE_FIELDS, Shape};
use crate::declaration::{Arity, ValueType};
use crate::kinds::is;
use crate::role::Role;
use crate::{Key, keys};

/// An integer in quotes, which a start takes too.
const DIGITS: &str = "^[+-]?[0-9]+$";

pub fn schema() -> Value {
    let mut schema = section(&native::fields(), &Role::Server.command());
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
    let flag = |name: Key| {
        let found = command.get_arguments().find(|flag| Key::from_flag(flag) == name);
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
        (Shape::One(name), _) => setting(flag(name)),
        (Shape::Each(name), _) => {
            json!({"description": about(flag(name)), "type": "array", "items": item(flag(name))})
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
            let mut all = map(
                "Any settings by the name of their flag, without dashes; a switch takes true or false",
            );
            let is_setting = |flag: &&Arg| {
                !keys!["config", "kubelet-env-file"].contains(&Key::from_flag(flag))
                    && flag.get_help().is_some()
            };
            for flag in command.get_arguments().filter(is_setting) {
                all["properties"][flag.get_long().unwrap_or_default()] = setting(flag);
            }
            all
        }
    }
}

/// The schema of a setting. One that may be repeated takes an item or a list of them.
fn setting(flag: &Arg) -> Value {
    let mut schema = item(flag);
    if Key::from_flag(flag).declaration().is_some_and(|setting| setting.arity == Arity::List) {
        let mut types =
            schema["type"].as_array().cloned().unwrap_or_else(|| vec![schema["type"].clone()]);
        types.push("array".into());
        schema = json!({"type": types, "items": schema});
    }
    schema["description"] = about(flag).into();
    schema
}

fn item(flag: &Arg) -> Value {
    let declaration = Key::from_flag(flag).declaration();
    match declaration.map_or(ValueType::Text, |setting| setting.value_type) {
        ValueType::Boolean => json!({"type": "boolean"}),
        ValueType::Integer if is::<u16>(flag) || is::<NonZeroU16>(flag) => {
            let minimum = u16::from(is::<NonZeroU16>(flag));
            json!({"type": ["integer", "string"], "pattern": DIGITS, "minimum": minimum, "maximum": u16::MAX})
        }
        ValueType::Integer => json!({"type": ["integer", "string"], "pattern": DIGITS}),
        ValueType::IntegerOrText => json!({"type": ["integer", "string"]}),
        ValueType::Text => match choices(flag) {
            words if words.is_empty() => json!({"type": ["string", "integer"]}),
            words => json!({"type": "string", "enum": words}),
        },
    }
}

/// The words that a flag takes, if its parser or its help lists them.
fn choices(flag: &Arg) -> Vec<String> {
    if form(flag).starts_with(char::is_lowercase) {
        let declaration = Key::from_flag(flag).declaration();
        let aliases = declaration.map(|setting| setting.value_aliases).unwrap_or_default();
        return form(flag).split('|').chain(aliases.iter().copied()).map(str::to_owned).collect();
    }
    flag.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect()
}

fn form(flag: &Arg) -> &str {
    let names = flag.get_value_names().filter(|_| flag.get_action().takes_values());
    names.and_then(<[_]>::first).map_or("", |name| name.as_str())
}

fn about(flag: &Arg) -> String {
    let term = format!("--{} {}", flag.get_long().unwrap_or_default(), form(flag));
    format!("{} ({})", flag.get_help().cloned().unwrap_or_default(), term.trim_end())
}
