//! Entry from the write path.

use objects::fields::{items, same_at};
use objects::validation::{FieldError, FieldErrorReason as Reason};
use serde_json::Value;

use super::check::check_schema;
use super::evaluate::{Evaluation, NO_PATH};
use crate::registry::Kind;

/// Adds the errors of rules, for a definition or a custom object. `errors` has those of all other
/// validation, some of which keep rules from running.
pub fn validate(
    kind: &Kind,
    object: &Value,
    old: Option<&Value>,
    errors: &mut Vec<FieldError>,
    warnings: &mut Vec<String>,
) {
    if kind.is("apiextensions.k8s.io", "customresourcedefinitions") {
        return validate_definition(object, old, errors);
    }
    let Some(rules) = kind.rules() else { return };
    if errors.iter().any(blocks_rules) {
        let detail = "some validation rules were not checked because the object was invalid; correct \
                      the existing errors to complete validation";
        return errors.push(FieldError::invalid(NO_PATH, Value::Null, detail));
    }
    let mut evaluation = Evaluation::new();
    evaluation.object(rules, object, old);
    errors.append(&mut evaluation.errors);
    warnings.append(&mut evaluation.warnings);
}

/// True if the error breaks what type checks and cost estimates assume.
fn blocks_rules(error: &FieldError) -> bool {
    use Reason::{NotSupported, Required, TooLong, TooMany, TypeInvalid};
    matches!(error.reason, NotSupported | Required | TooLong | TooMany | TypeInvalid)
}

fn validate_definition(definition: &Value, old: Option<&Value>, errors: &mut Vec<FieldError>) {
    let versions = items(definition, "spec.versions");
    let before = old.map_or(&[][..], |old| items(old, "spec.versions"));
    let is_shared = versions.windows(2).all(|pair| same_at(&pair[0], &pair[1], "schema"));
    for (index, version) in versions.iter().enumerate() {
        let is_stored = before.iter().any(|old| old["schema"] == version["schema"]);
        if is_stored || is_shared && index > 0 {
            continue;
        }
        let path = match is_shared {
            true => "spec.validation.openAPIV3Schema".to_owned(),
            false => format!("spec.versions[{index}].schema.openAPIV3Schema"),
        };
        // Types of a faulty schema would give misleading errors.
        if !errors.iter().any(|error| error.field.starts_with(&path)) {
            errors.extend(check_schema(&version["schema"]["openAPIV3Schema"], &path));
        }
    }
}
