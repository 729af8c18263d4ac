//! Checks of single fields that many kinds share.

use serde_json::Value;

use super::FieldError;
use super::names::NameCheck;
use crate::fields::{at, items, map, number, same_at, text};

/// Faults of a text that must have a form; unlike a rule of a row, an empty one is checked too.
pub fn form(path: impl AsRef<str>, text: &str, check: NameCheck) -> Vec<FieldError> {
    check(text).into_iter().map(|fault| FieldError::invalid(path.as_ref(), text, fault)).collect()
}

/// The same for a field that may be absent.
pub fn optional_form(object: &Value, field: &str, path: &str, check: NameCheck) -> Vec<FieldError> {
    let given = at(object, field).and_then(Value::as_str);
    given.map(|given| form(join(path, field), given, check)).unwrap_or_default()
}

/// The same for a field that is required.
pub fn required_form(object: &Value, field: &str, path: &str, check: NameCheck) -> Vec<FieldError> {
    required(object, field, path)
        .map_or_else(|| optional_form(object, field, path, check), |error| vec![error])
}

/// The items of a list with their paths.
pub fn each<'a>(
    object: &'a Value,
    field: &str,
    path: &str,
) -> impl Iterator<Item = (&'a Value, String)> + use<'a> {
    let path = join(path, field);
    items(object, field)
        .iter()
        .enumerate()
        .map(move |(index, item)| (item, format!("{path}[{index}]")))
}

/// Refuses a list or map with more than `limit` items.
pub fn at_most(object: &Value, field: &str, path: &str, limit: usize) -> Option<FieldError> {
    let count = map(object, field).map_or(items(object, field).len(), |members| members.len());
    (count > limit).then(|| FieldError::too_many(join(path, field), count, limit))
}

/// Refuses an absent or empty text.
pub fn required(object: &Value, field: &str, path: &str) -> Option<FieldError> {
    text(object, field).is_empty().then(|| FieldError::required(join(path, field), ""))
}

/// Refuses a text that is set and not one of these.
pub fn one_of(object: &Value, field: &str, path: &str, known: &[&str]) -> Option<FieldError> {
    let value = at(object, field)?.as_str()?;
    (!known.contains(&value)).then(|| FieldError::not_supported(join(path, field), value, known))
}

pub fn not_negative(object: &Value, field: &str, path: &str) -> Option<FieldError> {
    let value = number(object, field);
    let detail = "must be greater than or equal to 0";
    (value < 0).then(|| FieldError::invalid(join(path, field), value, detail))
}

/// Refuses a change of the field at `path`.
pub fn unchanged(object: &Value, old: &Value, path: &str) -> Option<FieldError> {
    if same_at(object, old, path) {
        return None;
    }
    let shown = at(object, path).cloned().unwrap_or(Value::Null);
    Some(FieldError::invalid(path, shown, "field is immutable"))
}

/// The path of a field in the object at `path`, which is empty for the whole object.
fn join(path: &str, field: &str) -> String {
    if path.is_empty() { field.to_owned() } else { format!("{path}.{field}") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::validation::names;

    #[test]
    fn errors_have_the_whole_path() {
        let driver = json!({"name": "A b", "mode": "x", "count": -1});
        let texts = |errors: Vec<FieldError>| -> Vec<String> {
            errors.iter().map(ToString::to_string).collect()
        };
        assert_eq!(form("spec.name", "", names::dns1123_label).len(), 1);
        assert_eq!(
            texts(required(&driver, "id", "spec").into_iter().collect()),
            ["spec.id: Required value"]
        );
        assert_eq!(
            texts(one_of(&driver, "mode", "", &["y"]).into_iter().collect()),
            [r#"mode: Unsupported value: "x": supported values: "y""#]
        );
        assert_eq!(
            texts(not_negative(&driver, "count", "spec").into_iter().collect()),
            ["spec.count: Invalid value: -1: must be greater than or equal to 0"]
        );
        assert_eq!(unchanged(&driver, &driver, "name"), None);
        assert_eq!(
            texts(unchanged(&driver, &json!({}), "count").into_iter().collect()),
            ["count: Invalid value: -1: field is immutable"]
        );
    }
}
