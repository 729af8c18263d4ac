//! Expressions in CEL, and what has them in webhooks and policies alike.
//!
//! Only their presence is checked here; the API server compiles them.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{items, text};
use objects::validation::{FieldError, names, values};

const MAX_CONDITIONS: usize = 64;

/// Words that CEL keeps for itself.
const RESERVED: [&str; 21] = [
    "as",
    "break",
    "const",
    "continue",
    "else",
    "false",
    "for",
    "function",
    "if",
    "import",
    "in",
    "let",
    "loop",
    "namespace",
    "null",
    "package",
    "return",
    "true",
    "var",
    "void",
    "while",
];

/// Refuses an absent or blank expression; `detail` is that of the error.
pub(super) fn require(object: &Value, field: &str, path: &str, detail: &str) -> Option<FieldError> {
    let is_blank = text(object, field).trim().is_empty();
    is_blank.then(|| FieldError::required(format!("{path}.{field}"), detail))
}

/// Validates the conditions in the list `matchConditions` of the object at `path`.
pub(super) fn validate_conditions(object: &Value, path: &str) -> Vec<FieldError> {
    let path = format!("{path}.matchConditions");
    let conditions = items(object, "matchConditions");
    let mut errors = Vec::new();
    errors.extend(checks::max_items(&path, conditions.len(), MAX_CONDITIONS));
    let mut seen = BTreeSet::new();
    for (index, condition) in conditions.iter().enumerate() {
        let here = format!("{path}[{index}]");
        errors.extend(require(condition, "expression", &here, ""));
        let at = format!("{here}.name");
        match text(condition, "name") {
            "" => errors.push(FieldError::required(at, "")),
            name => {
                errors.extend(values::form(&at, name, names::qualified_name));
                errors.extend(checks::unique(&mut seen, at, name));
            }
        }
    }
    errors
}

/// Validates the variables of a policy's spec.
pub(super) fn validate_variables(spec: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (variable, path) in values::each(spec, "variables", "spec") {
        let name = text(variable, "name");
        if name.trim().is_empty() {
            let detail = "name is not specified";
            errors.push(FieldError::required(format!("{path}.name"), detail));
        } else if !is_identifier(name) {
            let detail = "must be a valid CEL identifier";
            errors.push(FieldError::invalid(format!("{path}.name"), name, detail));
        }
        errors.extend(require(variable, "expression", &path, "expression is not specified"));
    }
    errors
}

fn is_identifier(name: &str) -> bool {
    let mut letters = name.bytes();
    letters.next().is_some_and(|first| first.is_ascii_alphabetic() || first == b'_')
        && letters.all(|letter| letter.is_ascii_alphanumeric() || letter == b'_')
        && !RESERVED.contains(&name)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn conditions_have_names_and_expressions() {
        let object = json!({"matchConditions": [{"name": "", "expression": "true"},
            {"name": "a", "expression": " "}, {"name": "a", "expression": "true"}]});
        assert_eq!(
            aggregate(&validate_conditions(&object, "w")),
            "[w.matchConditions[0].name: Required value, w.matchConditions[1].expression: Required \
             value, w.matchConditions[2].name: Duplicate value: \"a\"]"
        );
        let many = json!({"matchConditions": vec![json!({"name": "a", "expression": "b"}); 65]});
        assert!(aggregate(&validate_conditions(&many, "w")).contains("must have at most 64 items"));
    }

    #[test]
    fn variables_have_names_that_expressions_can_use() {
        for good in ["a", "_b1", "Name"] {
            assert!(is_identifier(good), "{good}");
        }
        for bad in ["", "a-b", "1a", "in", "é"] {
            assert!(!is_identifier(bad), "{bad}");
        }
        let spec = json!({"variables": [{"name": "a-b", "expression": "1"}, {}]});
        assert_eq!(
            aggregate(&validate_variables(&spec)),
            "[spec.variables[0].name: Invalid value: \"a-b\": must be a valid CEL identifier, \
             spec.variables[1].name: Required value: name is not specified, \
             spec.variables[1].expression: Required value: expression is not specified]"
        );
    }
}
