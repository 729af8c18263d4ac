//! PodDisruptionBudget.

use serde_json::{Value, json};

use crate::resource::workload::validate_counts;
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, has, items};
use objects::validation::{FieldError, names, validate_conditions, values};

pub fn row() -> Resource {
    Resource::row("PodDisruptionBudget", "poddisruptionbudgets", BudgetStrategy)
        .in_group("policy")
        .short_names(&["pdb"])
        .named_by(names::path_segment)
        .with_generation()
        .updating_known_versions()
        .status()
        .columns(vec![
            Column::object_name(),
            Column::new("Min Available", "string", "Pods that must stay available.")
                .at("spec.minAvailable")
                .or("N/A"),
            Column::new("Max Unavailable", "string", "Pods that may be unavailable.")
                .at("spec.maxUnavailable")
                .or("N/A"),
            Column::new("Allowed Disruptions", "integer", "Pods that may be evicted now.")
                .at("status.disruptionsAllowed"),
            Column::age(),
        ])
}

struct BudgetStrategy;

impl Strategy for BudgetStrategy {
    fn prepare_for_create(&self, budget: &mut Value) {
        budget["status"] = json!({});
    }

    fn validate(&self, budget: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if has(budget, "spec.minAvailable") && has(budget, "spec.maxUnavailable") {
            let spec = at(budget, "spec").cloned().unwrap_or_default();
            let detail = "minAvailable and maxUnavailable cannot be both set";
            errors.push(FieldError::invalid("spec", spec, detail));
        }
        for path in ["spec.minAvailable", "spec.maxUnavailable"] {
            if let Some(share) = at(budget, path) {
                let fault = share_fault(share);
                errors.extend(fault.map(|fault| FieldError::invalid(path, share.clone(), fault)));
            }
        }
        errors.extend(checks::selector(budget, "spec.selector", ""));
        let known = ["AlwaysAllow", "IfHealthyBudget"];
        errors.extend(values::one_of(budget, "spec.unhealthyPodEvictionPolicy", "", &known));
        errors
    }

    fn validate_status_update(&self, budget: &Value, _old: &Value) -> Vec<FieldError> {
        let conditions = items(budget, "status.conditions");
        let mut errors = validate_conditions(conditions, "status.conditions");
        let counts = ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"];
        errors.extend(validate_counts(budget, &counts));
        errors
    }
}

/// Fault of a number of pods or a percentage of them.
fn share_fault(share: &Value) -> Option<&'static str> {
    let Some(text) = share.as_str() else {
        let is_negative = share.as_i64().is_some_and(|count| count < 0);
        return is_negative.then_some("must be greater than or equal to 0");
    };
    let digits = text.strip_suffix('%').unwrap_or_default();
    if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return Some(
            "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  \
             or '93%', regex used for validation is '[0-9]+%')",
        );
    }
    let is_too_much = !digits.parse::<u64>().is_ok_and(|percent| percent <= 100);
    is_too_much.then_some("must not be greater than 100%")
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn shares() {
        let check = |share: Value| {
            aggregate(&BudgetStrategy.validate(&json!({"spec": {"minAvailable": share}})))
        };
        for good in [json!(0), json!("0%"), json!("100%")] {
            assert_eq!(check(good), "[]");
        }
        for (share, wanted) in [
            (json!(-1), "spec.minAvailable: Invalid value: -1: must be greater than or equal to 0"),
            (
                json!("150%"),
                "spec.minAvailable: Invalid value: \"150%\": must not be greater than 100%",
            ),
            (
                json!("half"),
                "spec.minAvailable: Invalid value: \"half\": a valid percent string must be a \
                 numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for \
                 validation is '[0-9]+%')",
            ),
        ] {
            assert_eq!(check(share), wanted);
        }
    }

    #[test]
    fn one_bound_only() {
        let budget = json!({"spec": {"minAvailable": 1, "maxUnavailable": 1}});
        let errors = aggregate(&BudgetStrategy.validate(&budget));
        assert!(errors.ends_with("minAvailable and maxUnavailable cannot be both set"), "{errors}");
    }
}
