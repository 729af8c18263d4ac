//! DeviceTaintRule. When a taint was added is noted by the apiserver, which has the clock.

use serde_json::{Value, json};

use super::{GROUP, devices};
use crate::resource::age::since;
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, items, text};
use objects::validation::{FieldError, names, validate_conditions, values};

pub fn row() -> Resource {
    let column = |name, path, description| Column::new(name, "string", description).at(path);
    Resource::row("DeviceTaintRule", "devicetaintrules", RuleStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .with_generation()
        .updating_known_versions()
        .status()
        .columns(vec![
            Column::object_name(),
            column("Key", "spec.taint.key", "Key of the taint."),
            column("Value", "spec.taint.value", "Value of the taint."),
            column("Effect", "spec.taint.effect", "What the taint does."),
            Column::new("TimeAdded", "string", "Time since the taint was added.")
                .by(|rule, now| since(text(rule, "spec.taint.timeAdded"), now).into()),
            Column::age(),
        ])
}

struct RuleStrategy;

impl Strategy for RuleStrategy {
    fn prepare_for_create(&self, rule: &mut Value) {
        rule["status"] = json!({});
    }

    fn validate_status_update(&self, rule: &Value, _old: &Value) -> Vec<FieldError> {
        validate_conditions(items(rule, "status.conditions"), "status.conditions")
    }

    fn validate(&self, rule: &Value) -> Vec<FieldError> {
        const DRIVER: &str = "spec.deviceSelector.driver";
        const POOL: &str = "spec.deviceSelector.pool";
        let mut errors = Vec::new();
        if let Some(driver) = at(rule, DRIVER).and_then(Value::as_str) {
            errors.extend(checks::csi_driver(DRIVER, driver));
        }
        if let Some(pool) = at(rule, POOL).and_then(Value::as_str) {
            errors.extend(super::resource_slice::validate_pool_name(pool, POOL));
        }
        errors.extend(values::optional_form(
            rule,
            "spec.deviceSelector.device",
            "",
            names::dns1123_label,
        ));
        let taint = at(rule, "spec.taint").unwrap_or(&Value::Null);
        errors.extend(devices::validate_taint(taint, "spec.taint"));
        errors
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_has_a_whole_taint() {
        let taint = json!({"key": "a.b/c", "effect": "NoSchedule"});
        assert_eq!(RuleStrategy.validate(&json!({"spec": {"taint": taint}})), []);
        let odd = json!({"spec": {"taint": taint, "deviceSelector": {"driver": ""}}});
        assert_eq!(RuleStrategy.validate(&odd).len(), 1);
        assert_eq!(RuleStrategy.validate(&json!({})).len(), 3);
    }
}
