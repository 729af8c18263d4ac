//! Validation of a Job's `successPolicy`.

use serde_json::Value;

use super::indexes;
use crate::resource::checks;
use objects::fields::{at, has, items, number, text};
use objects::validation::FieldError;

const MAX_RULES: usize = 20;
const INDEXES_MAX_BYTES: usize = 64 * 1024;

/// Validates the policy of the Job spec at `path`.
pub(super) fn validate(spec: &Value, path: &str) -> Vec<FieldError> {
    let path = format!("{path}.successPolicy");
    if text(spec, "completionMode") != "Indexed" {
        let policy = at(spec, "successPolicy").cloned().unwrap_or_default();
        return vec![FieldError::invalid(path, policy, "requires indexed completion mode")];
    }
    let mut errors = Vec::new();
    let rules = items(spec, "successPolicy.rules");
    let path = format!("{path}.rules");
    if rules.is_empty() {
        let detail = "at least one rules must be specified when the successPolicy is specified";
        errors.push(FieldError::required(&path, detail));
    }
    errors.extend(checks::max_items(&path, rules.len(), MAX_RULES));
    let completions = number(spec, "completions");
    for (index, rule) in rules.iter().enumerate() {
        errors.extend(validate_rule(rule, completions, &format!("{path}[{index}]")));
    }
    errors
}

fn validate_rule(rule: &Value, completions: i64, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (has_count, has_indexes) = (has(rule, "succeededCount"), has(rule, "succeededIndexes"));
    if !has_count && !has_indexes {
        let detail = "at least one of succeededCount or succeededIndexes must be specified";
        errors.push(FieldError::required(path, detail));
    }
    let mut total = 0;
    if has_indexes {
        let (path, given) = (format!("{path}.succeededIndexes"), text(rule, "succeededIndexes"));
        errors.extend(checks::max_bytes(&path, given, INDEXES_MAX_BYTES));
        match indexes::parse(given, completions) {
            Ok(intervals) => total = indexes::count(&intervals),
            Err(fault) => {
                let detail = format!("error parsing succeededIndexes: {fault}");
                errors.push(FieldError::invalid(path, given, detail));
            }
        }
    }
    if !has_count {
        return errors;
    }
    let count = number(rule, "succeededCount");
    let mut refuse = |detail: String| {
        errors.push(FieldError::invalid(format!("{path}.succeededCount"), count, detail));
    };
    if count < 0 {
        refuse("must be greater than or equal to 0".to_owned());
    }
    let at_most =
        |limit: i64, what: &str| format!("must be less than or equal to {limit} ({what})");
    if count > completions {
        refuse(at_most(completions, "the number of specified completions"));
    }
    if has_indexes && count > total {
        let what = "the number of indexes in the specified succeededIndexes field";
        refuse(at_most(total, what));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn rules_are_within_the_completions() {
        let check = |rule: Value| aggregate(&validate_rule(&rule, 3, "rule"));
        assert_eq!(check(json!({"succeededIndexes": "0-2", "succeededCount": 1})), "[]");
        for (rule, wanted) in [
            (
                json!({}),
                "rule: Required value: at least one of succeededCount or succeededIndexes must be \
                 specified",
            ),
            (
                json!({"succeededIndexes": "5-9"}),
                "rule.succeededIndexes: Invalid value: \"5-9\": error parsing succeededIndexes: too \
                 large index: \"5\"",
            ),
            (
                json!({"succeededCount": 9}),
                "rule.succeededCount: Invalid value: 9: must be less than or equal to 3 (the number \
                 of specified completions)",
            ),
        ] {
            assert_eq!(check(rule), wanted);
        }
    }
}
