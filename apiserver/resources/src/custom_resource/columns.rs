//! Table columns and cells of custom resources.

use serde_json::Value;

use super::definition::Version;
use crate::json_path::JsonPath;
use crate::openapi::{OBJECT_META, description};
use crate::resource::Column;
use crate::resource::age::{since, unix_seconds};

/// Column of the time since the creation, for definitions without columns.
const AGE: &str = ".metadata.creationTimestamp";

/// A path with the type of its column.
pub(super) type Source = (JsonPath, String);

/// The name, then the definition's columns up to the first whose path cannot be read, or else the age.
pub(super) fn columns(version: &Version) -> Vec<Column> {
    let described = |field, column: Column| Column {
        description: description(OBJECT_META, field).into(),
        ..column
    };
    let mut columns = vec![described("name", Column::object_name())];
    if version.columns.is_empty() {
        columns.push(described("creationTimestamp", Column::new("Age", "date", "")));
    }
    for column in version
        .columns
        .iter()
        .map_while(|column| JsonPath::parse(&column.json_path).is_ok().then_some(column))
    {
        let path = &column.json_path;
        let description = match column.description.as_str() {
            "" => format!("Custom resource definition column (in JSONPath format): {path}"),
            description => description.to_owned(),
        };
        columns.push(Column {
            name: column.name.clone().into(),
            kind: column.kind.clone().into(),
            format: column.format.clone().into(),
            description: description.into(),
            priority: column.priority,
            ..Column::new("", "", "")
        });
    }
    columns
}

/// Sources of the cells after the name.
pub(super) fn sources(version: &Version) -> Vec<Source> {
    let source = |path: &str, kind: &str| Some((JsonPath::parse(path).ok()?, kind.to_owned()));
    if version.columns.is_empty() {
        return source(AGE, "date").into_iter().collect();
    }
    version.columns.iter().map_while(|column| source(&column.json_path, &column.kind)).collect()
}

/// The first value that the path finds, in the column's type; null if there is none of that type.
pub(super) fn cell((path, kind): &Source, object: &Value, now: i64) -> Value {
    let Some(value) = path.first(object) else { return Value::Null };
    match (kind.as_str(), value) {
        ("string", Value::String(text)) => text.as_str().into(),
        ("string", value) if !value.is_null() => value.to_string().into(),
        ("integer", Value::Number(number)) => match number.as_i64() {
            Some(number) => number.into(),
            None => (number.as_f64().unwrap_or_default() as i64).into(),
        },
        ("number", Value::Number(_)) | ("boolean", Value::Bool(_)) => value.clone(),
        ("date", Value::String(time)) if unix_seconds(time).is_none() => "<invalid>".into(),
        ("date", Value::String(time)) => since(time, now).into(),
        _ => Value::Null,
    }
}
