//! PriorityClass.

use serde_json::{Value, json};

use crate::resource::{Column, Resource, Strategy};
use objects::fields::{ensure, flag, number, text};
use objects::validation::{FieldError, values};

pub const GROUP: &str = "scheduling.k8s.io";
pub const PLURAL: &str = "priorityclasses";

/// Highest value of a class that users create.
const HIGHEST_USER_VALUE: i64 = 1_000_000_000;
const SYSTEM_PREFIX: &str = "system-";

/// Classes that every cluster has: name, value, description.
const SYSTEM_CLASSES: [(&str, i64, &str); 2] = [
    (
        "system-cluster-critical",
        2_000_000_000,
        "Used for system critical pods that must run in the cluster, but can be moved to another \
         node if necessary.",
    ),
    (
        "system-node-critical",
        2_000_001_000,
        "Used for system critical pods that must not be moved from their current node.",
    ),
];

pub fn row() -> Resource {
    Resource::row("PriorityClass", PLURAL, PriorityClassStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .short_names(&["pc"])
        .columns(vec![
            Column::object_name(),
            Column::new("Value", "integer", "Priority of the pods.").at("value"),
            Column::new("Global-Default", "boolean", "True if pods without a class have this one.")
                .at("globalDefault"),
            Column::age(),
            Column::new("PreemptionPolicy", "string", "Whether the pods may displace others.")
                .at("preemptionPolicy"),
        ])
}

/// The classes that every cluster has.
pub fn system_classes() -> impl Iterator<Item = Value> {
    SYSTEM_CLASSES.into_iter().map(|(name, value, description)| {
        json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass",
            "metadata": {"name": name}, "value": value, "description": description})
    })
}

pub fn is_system_class(name: &str) -> bool {
    SYSTEM_CLASSES.iter().any(|(system, ..)| *system == name)
}

struct PriorityClassStrategy;

impl Strategy for PriorityClassStrategy {
    /// The generation stays 1: nothing that matters can change.
    fn prepare_for_create(&self, class: &mut Value) {
        if let Some(metadata) = ensure(class, "metadata") {
            metadata.insert("generation".to_owned(), 1.into());
        }
    }

    fn validate(&self, class: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if text(class, "metadata.name").starts_with(SYSTEM_PREFIX) {
            errors.extend(system_class_fault(class).map(|fault| {
                FieldError::forbidden(
                    "metadata.name",
                    format!(
                        "priority class names with '{SYSTEM_PREFIX}' prefix are reserved for \
                         system use only. error: {fault}"
                    ),
                )
            }));
        } else if number(class, "value") > HIGHEST_USER_VALUE {
            let detail =
                format!("maximum allowed value of a user defined priority is {HIGHEST_USER_VALUE}");
            errors.push(FieldError::forbidden("value", detail));
        }
        let policy = text(class, "preemptionPolicy");
        let policies = ["PreemptLowerPriority", "Never"];
        errors.extend(FieldError::one_of("preemptionPolicy", policy, &policies));
        errors
    }

    fn validate_update(&self, class: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if number(class, "value") != number(old, "value") {
            errors.push(FieldError::forbidden("value", "may not be changed in an update."));
        }
        errors.extend(values::unchanged(class, old, "preemptionPolicy"));
        errors
    }
}

/// The reason why a class is no system class.
fn system_class_fault(class: &Value) -> Option<String> {
    let name = text(class, "metadata.name");
    let Some((_, value, _)) = SYSTEM_CLASSES.iter().find(|(system, ..)| *system == name) else {
        return Some(format!("{name} is not a known system priority class"));
    };
    if number(class, "value") != *value {
        return Some(format!("value of {name} PriorityClass must be {value}"));
    }
    flag(class, "globalDefault")
        .then(|| format!("globalDefault of {name} PriorityClass must be false"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn check(name: &str, value: i64) -> String {
        aggregate(&PriorityClassStrategy.validate(
            &json!({"metadata": {"name": name}, "value": value, "preemptionPolicy": "Never"}),
        ))
    }

    #[test]
    fn values() {
        assert_eq!(check("high", 1_000_000_000), "[]");
        assert_eq!(check("system-node-critical", 2_000_001_000), "[]");
        assert_eq!(
            check("high", 1_000_000_001),
            "value: Forbidden: maximum allowed value of a user defined priority is 1000000000"
        );
        assert_eq!(
            check("system-high", 1),
            "metadata.name: Forbidden: priority class names with 'system-' prefix are reserved for \
             system use only. error: system-high is not a known system priority class"
        );
    }

    #[test]
    fn a_class_stays() {
        let old = json!({"value": 1, "preemptionPolicy": "Never"});
        let new = json!({"value": 2, "preemptionPolicy": "PreemptLowerPriority"});
        assert_eq!(PriorityClassStrategy.validate_update(&old, &old), []);
        assert_eq!(
            aggregate(&PriorityClassStrategy.validate_update(&new, &old)),
            "[value: Forbidden: may not be changed in an update., preemptionPolicy: Invalid value: \
             \"PreemptLowerPriority\": field is immutable]"
        );
    }
}
