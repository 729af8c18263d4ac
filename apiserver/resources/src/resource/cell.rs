//! Source of a table cell: a path of the object, or a function.

use std::borrow::Cow;

use serde_json::Value;

use super::Column;
use super::age::since;
use objects::fields::{at, text};

/// Source of the cells of one column.
#[derive(Clone, Debug)]
pub enum Cell {
    /// The value at this path; where there is none, the column's text for it, or else the zero
    /// value of its type.
    Path(Cow<'static, str>),
    /// Number of elements of the list, or of entries of the map, at this path.
    Count(Cow<'static, str>),
    /// Time from the timestamp at this path to now.
    Age(Cow<'static, str>),
    /// Of the object and the time in Unix seconds.
    Function(fn(&Value, i64) -> Value),
}

/// A row in the table of a list.
pub struct TableRow {
    pub object: Value,
    pub revision: i64,
    pub cells: Vec<Value>,
}

impl Column {
    /// The cell of `object` at `now`, in Unix seconds.
    pub fn cell(&self, object: &Value, now: i64) -> Value {
        match &self.source {
            Cell::Path(path) => self.shown(at(object, path)),
            Cell::Count(path) => match at(object, path) {
                Some(Value::Array(items)) => items.len().into(),
                Some(Value::Object(members)) => members.len().into(),
                _ => 0.into(),
            },
            Cell::Age(path) => since(text(object, path), now).into(),
            Cell::Function(cell) => cell(object, now),
        }
    }

    /// Cells of string columns are strings, whatever the field's type.
    fn shown(&self, value: Option<&Value>) -> Value {
        match (value, &*self.kind) {
            (None | Some(Value::Array(_) | Value::Object(_)), "integer" | "number") => 0.into(),
            (None | Some(Value::Array(_) | Value::Object(_)), "boolean") => false.into(),
            (Some(value), "integer" | "number" | "boolean") => value.clone(),
            (Some(Value::String(text)), _) if !text.is_empty() => text.as_str().into(),
            (Some(value @ (Value::Bool(_) | Value::Number(_))), _) => value.to_string().into(),
            _ => self.absent.as_ref().into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn cells_have_the_type_of_their_column() {
        let object = json!({"name": "a", "replicas": 3, "on": true, "empty": "", "list": [1, 2],
            "map": {"a": 1}, "since": "2026-01-01T00:00:00Z"});
        let column = |kind: &'static str| Column::new("C", kind, "");
        for (column, wanted) in [
            (column("string").at("name"), json!("a")),
            (column("string").at("replicas"), json!("3")),
            (column("string").at("on"), json!("true")),
            (column("string").at("none"), json!("")),
            (column("string").at("none").or("<none>"), json!("<none>")),
            (column("string").at("empty").or("<unset>"), json!("<unset>")),
            (column("integer").at("replicas"), json!(3)),
            (column("integer").at("none"), json!(0)),
            (column("boolean").at("on"), json!(true)),
            (column("boolean").at("none"), json!(false)),
            (column("integer").count("list"), json!(2)),
            (column("integer").count("map"), json!(1)),
            (column("integer").count("none"), json!(0)),
            (column("string").age_of("since"), json!("5s")),
            (column("string").by(|_, now| now.into()), json!(1_767_225_605)),
        ] {
            assert_eq!(column.cell(&object, 1_767_225_605), wanted, "{column:?}");
        }
    }
}
