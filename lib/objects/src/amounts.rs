//! Resource lists: maps from resource names to quantities (`resources.requests`,
//! `status.capacity`).

use std::collections::BTreeMap;

use serde_json::Value;

use crate::fields::{items, map, text};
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

/// Amounts by resource.
pub type Amounts = BTreeMap<String, Quantity>;

/// The `limits` or `requests` of a pod: its own, else those of its containers together.
pub fn pod_amounts(spec: &Value, kind: &str) -> Amounts {
    let mut amounts = total(spec, kind);
    for name in ["cpu", "memory"] {
        if let Some(own) = amount(spec, &format!("resources.{kind}"), name) {
            amounts.insert(name.to_owned(), own);
        }
    }
    amounts
}

/// The peak demand of a pod's containers. Init containers run one after the other, beside those
/// that keep running.
pub fn total(spec: &Value, kind: &str) -> Amounts {
    let amounts = |container: &Value| -> Amounts {
        let amounts = map(container, &format!("resources.{kind}")).into_iter().flatten();
        amounts.filter_map(|(name, value)| Some((name.clone(), quantity(value)?))).collect()
    };
    let mut total = Amounts::new();
    for container in items(spec, "containers") {
        combine(&mut total, amounts(container), |a, b| a + b);
    }
    let (mut running, mut starting) = (Amounts::new(), Amounts::new());
    for container in items(spec, "initContainers") {
        let mut own = amounts(container);
        if text(container, "restartPolicy") == "Always" {
            combine(&mut total, own.clone(), |a, b| a + b);
            combine(&mut running, own, |a, b| a + b);
            own = running.clone();
        } else {
            combine(&mut own, running.clone(), |a, b| a + b);
        }
        combine(&mut starting, own, Ord::max);
    }
    combine(&mut total, starting, Ord::max);
    total
}

fn combine(into: &mut Amounts, from: Amounts, with: fn(Quantity, Quantity) -> Quantity) {
    for (name, amount) in from {
        into.entry(name).and_modify(|known| *known = with(*known, amount)).or_insert(amount);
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
