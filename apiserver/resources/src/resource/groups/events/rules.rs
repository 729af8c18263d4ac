//! Rules for events that are written through events.k8s.io, in terms of the stored event.

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, has, number, text};
use objects::validation::{FieldError, names, values};

const IMMUTABLE: [&str; 13] = [
    "involvedObject",
    "reason",
    "message",
    "source",
    "firstTimestamp",
    "lastTimestamp",
    "count",
    "type",
    "eventTime",
    "action",
    "related",
    "reportingComponent",
    "reportingInstance",
];

pub fn validate(event: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    match old {
        None => {
            // Events of the core group may have other names.
            let check = names::dns1123_subdomain;
            errors.extend(checks::form_if_set(event, "metadata.name", "", check));
            if !has(event, "eventTime") {
                errors.push(FieldError::required("eventTime", ""));
            }
            if !matches!(text(event, "type"), "Normal" | "Warning") {
                let detail = format!("has invalid value: {}", text(event, "type"));
                errors.push(FieldError::invalid("type", "", detail));
            }
            errors.extend(validate_series(event));
            errors.extend(validate_old_fields(event));
        }
        Some(old) => {
            for field in IMMUTABLE {
                let changed = values::unchanged(event, old, field).map(rename);
                errors.extend(changed.map(|error| FieldError {
                    value: error.value.map(|value| match (field, value) {
                        ("reason" | "message" | "type" | "action", Value::Null)
                        | ("reportingComponent" | "reportingInstance", Value::Null) => "".into(),
                        (_, value) => value,
                    }),
                    ..error
                }));
            }
            errors.extend(validate_series(event));
        }
    }
    errors
}

/// Of the renamed fields, upstream has only this one's new name in errors.
pub fn rename(error: FieldError) -> FieldError {
    match error.field.as_str() {
        "reportingComponent" => FieldError { field: "reportingController".to_owned(), ..error },
        _ => error,
    }
}

fn validate_series(event: &Value) -> Vec<FieldError> {
    let Some(series) = at(event, "series") else { return Vec::new() };
    let mut errors = Vec::new();
    if number(series, "count") < 2 {
        errors.push(FieldError::invalid("series.count", "", "should be at least 2"));
    }
    errors.extend(values::required(series, "lastObservedTime", "series"));
    errors
}

/// Fields that only the core group still has.
fn validate_old_fields(event: &Value) -> Vec<FieldError> {
    let is_set = |field: &str| match at(event, field) {
        None => false,
        Some(Value::Object(source)) => !source.is_empty(),
        Some(value) => value.as_i64() != Some(0),
    };
    ["firstTimestamp", "lastTimestamp", "count", "source"]
        .into_iter()
        .filter(|field| is_set(field))
        .map(|field| FieldError::invalid(field, "", "needs to be unset"))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn event() -> Value {
        json!({"eventTime": "2026-01-01T00:00:00.000000Z", "reportingComponent": "a.b/c",
            "reportingInstance": "c-1", "action": "Start", "reason": "Started", "type": "Normal",
            "message": "hello", "source": {}})
    }

    fn fields(errors: Vec<FieldError>) -> Vec<String> {
        errors.into_iter().map(|error| error.field).collect()
    }

    #[test]
    fn a_new_event_is_whole_and_has_no_old_fields() {
        assert_eq!(validate(&event(), None), []);
        let mut odd = event();
        odd["count"] = json!(3);
        odd["series"] = json!({"count": 1, "lastObservedTime": "x"});
        odd["metadata"] = json!({"name": "My_Name"});
        assert_eq!(fields(validate(&odd, None)), ["metadata.name", "series.count", "count"]);
    }

    #[test]
    fn only_the_series_changes() {
        let mut new = event();
        new["series"] = json!({"count": 2, "lastObservedTime": "x"});
        assert_eq!(validate(&new, Some(&event())), []);
        new["message"] = json!("x");
        assert_eq!(fields(validate(&new, Some(&event()))), ["message"]);
    }
}
