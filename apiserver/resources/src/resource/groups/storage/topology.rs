//! Validation of `allowedTopologies` of a StorageClass.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{items, text};
use objects::validation::{FieldError, names, values};

pub fn validate(terms: &[Value], path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen: Vec<&[Value]> = Vec::new();
    for (index, term) in terms.iter().enumerate() {
        let expressions = items(term, "matchLabelExpressions");
        errors
            .extend(validate_term(expressions, &format!("{path}[{index}].matchLabelExpressions")));
        // As upstream, which starts with an empty term for each.
        if expressions.is_empty() || seen.contains(&expressions) {
            let path = format!("{path}[{index}].matchLabelExpressions");
            errors.push(FieldError::duplicate(path, ""));
        }
        seen.push(expressions);
    }
    errors
}

fn validate_term(expressions: &[Value], path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut keys = BTreeSet::new();
    for (index, expression) in expressions.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let wanted = items(expression, "values");
        if wanted.is_empty() {
            errors.push(FieldError::required(format!("{path}.values"), ""));
        }
        let mut seen = BTreeSet::new();
        for (index, value) in wanted.iter().enumerate() {
            let value = value.as_str().unwrap_or_default();
            errors.extend(checks::unique(&mut seen, format!("{path}.values[{index}]"), value));
        }
        let key = text(expression, "key");
        errors.extend(values::form(format!("{path}.key"), key, names::qualified_name));
        errors.extend(checks::unique(&mut keys, format!("{path}.key"), key));
    }
    errors
}
