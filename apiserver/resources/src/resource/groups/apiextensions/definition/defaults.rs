//! Check of the default values in a schema: each fits its own part of it.

use crate::custom_resource::Schema;
use objects::validation::FieldError;

pub(super) fn check(schema: &Schema, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (name, property) in &schema.properties {
        // Defaults in metadata are refused, so there are none to check.
        check_at(property, &format!("{path}.properties[{name}]"), &mut errors);
    }
    errors
}

fn check_at(schema: &Schema, path: &str, errors: &mut Vec<FieldError>) {
    if let Some(default) = schema.default.as_deref() {
        let path = format!("{path}.default");
        let mut pruned = default.clone();
        if !schema.prune_value(&mut pruned).is_empty() {
            let detail = "must not have unknown fields";
            errors.push(FieldError::invalid(path.as_str(), default.clone(), detail));
        }
        let embedded = schema.check_embedded_value(default, &path);
        if embedded.is_empty() {
            errors.extend(schema.validate(&path, default, None));
        }
        errors.extend(embedded);
    }
    if let Some(items) = &schema.items {
        check_at(items, &format!("{path}.items"), errors);
    }
    for (name, property) in &schema.properties {
        check_at(property, &format!("{path}.properties[{name}]"), errors);
    }
}
