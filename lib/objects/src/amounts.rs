//! Resource lists: maps from resource names to quantities (`resources.requests`,
//! `status.capacity`).

use serde_json::Value;

use super::fields::map;
use crate::quantity::Quantity;
use crate::validation::FieldError;

/// A quantity from JSON: a string or a plain number.
pub fn quantity(value: &Value) -> Option<Quantity> {
    match value {
        Value::String(text) => Quantity::parse(text).ok(),
        Value::Number(number) => Quantity::parse(&number.to_string()).ok(),
        _ => None,
    }
}

/// The quantity of `name` in the map at `path`.
pub fn amount(object: &Value, path: &str, name: &str) -> Option<Quantity> {
    quantity(map(object, path)?.get(name)?)
}

/// Refuses invalid and negative quantities in the map at `path`.
pub fn validate_quantities(object: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (name, value) in map(object, path).into_iter().flatten() {
        let at = format!("{path}[{name}]");
        errors.extend(validate_quantity(value, &at));
    }
    errors
}

pub fn validate_quantity(value: &Value, path: &str) -> Option<FieldError> {
    let text = match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    match Quantity::parse(&text) {
        Err(error) => Some(FieldError::invalid(path, text, error.to_string())),
        Ok(quantity) if quantity.is_negative() => {
            Some(FieldError::invalid(path, text, "must be greater than or equal to 0"))
        }
        Ok(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::validation::aggregate;

    #[test]
    fn quantities() {
        let check = |value: Value| {
            aggregate(&validate_quantities(&json!({"capacity": {"cpu": value}}), "capacity"))
        };
        assert_eq!(check(json!(1)), "[]");
        assert_eq!(check(json!("1500m")), "[]");
        assert_eq!(
            check(json!("-1")),
            "capacity[cpu]: Invalid value: \"-1\": must be greater than or equal to 0"
        );
        assert!(check(json!("much")).contains("quantities must match"));
    }
}
