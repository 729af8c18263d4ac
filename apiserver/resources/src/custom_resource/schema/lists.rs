//! Duplicates in lists that are sets or maps.

use std::collections::HashMap;

use serde_json::{Map, Value};

use super::types::{ListType, Path, Schema, Step};
use objects::validation::FieldError;

/// An error for each element that is there a second time. Later ones are not repeated.
pub fn duplicates(schema: &Schema, object: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    find(schema, object, &mut Path::default(), &mut errors);
    errors
}

fn find(schema: &Schema, value: &Value, path: &mut Path, errors: &mut Vec<FieldError>) {
    match value {
        Value::Object(members) => {
            for (name, member) in members {
                let Some(field) = schema.field(name) else { continue };
                let is_property = schema.property(name).is_some();
                let step = if is_property { Step::Field(name) } else { Step::Key(name) };
                path.within(step, |path| find(field, member, path, errors));
            }
        }
        Value::Array(elements) => {
            match &schema.list {
                ListType::Atomic => {}
                ListType::Set => {
                    errors.extend(repeated(elements.iter().cloned(), path.as_str()));
                }
                ListType::Map(keys) => errors.extend(find_in_map(elements, keys, path.as_str())),
            }
            let Some(items) = &schema.items else { return };
            for (index, element) in elements.iter().enumerate() {
                path.within(Step::Index(index), |path| find(items, element, path, errors));
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn find_in_map(elements: &[Value], keys: &[Box<str>], path: &str) -> Vec<FieldError> {
    let wrong = elements.iter().position(|element| !element.is_object() && !element.is_null());
    if let Some(index) = wrong {
        let detail = "must be an object for an array of list-type map";
        return vec![FieldError::invalid(
            format!("{path}[{index}]"),
            elements[index].clone(),
            detail,
        )];
    }
    let identity = |element: &Value| {
        let values =
            keys.iter().filter_map(|key| Some((key.to_string(), element.get(&**key)?.clone())));
        Value::Object(Map::from_iter(values))
    };
    repeated(elements.iter().map(identity), path)
}

fn repeated(elements: impl Iterator<Item = Value>, path: &str) -> Vec<FieldError> {
    let mut seen: HashMap<String, usize> = HashMap::new();
    let mut errors = Vec::new();
    for (index, element) in elements.enumerate() {
        let times = seen.entry(element.to_string()).or_default();
        *times += 1;
        if *times == 2 {
            errors.push(FieldError::duplicate(format!("{path}[{index}]"), element));
        }
    }
    errors
}
