//! The label selectors of views, compiled.

use k8s_openapi::apimachinery::pkg::apis::meta::v1 as meta;
use objects::selector::{LabelSelector, LabelSelectorError, Operator, Requirement};

/// No selector selects nothing, and an empty one everything.
pub fn label_selector(
    selector: Option<&meta::LabelSelector>,
) -> Result<LabelSelector, LabelSelectorError> {
    let Some(selector) = selector else { return Ok(LabelSelector::nothing()) };
    let mut requirements = Vec::new();
    for (key, value) in selector.match_labels.iter().flatten() {
        requirements.push(Requirement::new(key, Operator::Equals, vec![value.clone()])?);
    }
    for expression in selector.match_expressions.iter().flatten() {
        let operator = match expression.operator.as_str() {
            "In" => Operator::In,
            "NotIn" => Operator::NotIn,
            "Exists" => Operator::Exists,
            "DoesNotExist" => Operator::DoesNotExist,
            other => return Err(LabelSelectorError::Operator(other.to_owned())),
        };
        let values = expression.values.clone().unwrap_or_default();
        requirements.push(Requirement::new(&expression.key, operator, values)?);
    }
    Ok(LabelSelector::new(requirements))
}
