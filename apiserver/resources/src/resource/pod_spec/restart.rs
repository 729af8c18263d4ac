//! Validation of when containers restart: after they end, and when their resources change.

use std::collections::BTreeSet;

use kubernetes::is_enabled;
use serde_json::Value;

use super::paths::indexed;
use crate::resource::checks;
use objects::fields::{at, has, items, text};
use objects::validation::{FieldError, values};

const POLICIES: [&str; 3] = ["Always", "Never", "OnFailure"];
const MAX_RULES: usize = 20;
const MAX_EXIT_CODES: usize = 255;

/// Validates `restartPolicy` and `restartPolicyRules` of the container at `path`.
pub(super) fn validate(container: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let rules = items(container, "restartPolicyRules");
    errors.extend(values::one_of(container, "restartPolicy", path, &POLICIES));
    if !rules.is_empty() && !has(container, "restartPolicy") {
        let detail = "must specify restartPolicy when restart rules are used";
        errors.push(FieldError::required(format!("{path}.restartPolicy"), detail));
    }
    errors.extend(values::at_most(container, "restartPolicyRules", path, MAX_RULES));
    for (index, rule) in rules.iter().enumerate() {
        errors.extend(validate_rule(rule, &indexed(path, "restartPolicyRules", index)));
    }
    errors
}

fn validate_rule(rule: &Value, path: &str) -> Vec<FieldError> {
    let actions: &[&str] = match is_enabled("RestartAllContainersOnContainerExits") {
        true => &["Restart", "RestartAllContainers"],
        false => &["Restart"],
    };
    let action = checks::supported(format!("{path}.action"), text(rule, "action"), actions);
    let mut errors = Vec::from_iter(action);
    let path = format!("{path}.exitCodes");
    let Some(codes) = at(rule, "exitCodes") else {
        errors.push(FieldError::required(path, "must be specified"));
        return errors;
    };
    let operator = text(codes, "operator");
    errors.extend(checks::supported(format!("{path}.operator"), operator, &["In", "NotIn"]));
    errors.extend(values::at_most(codes, "values", &path, MAX_EXIT_CODES));
    errors
}

/// Validates `resizePolicy` of the container at `path`, in a pod with this restart policy. Upstream
/// names the list, not its element.
pub(super) fn validate_resize(container: &Value, policy: &str, path: &str) -> Vec<FieldError> {
    let path = format!("{path}.resizePolicy");
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, entry) in items(container, "resizePolicy").iter().enumerate() {
        let (resource, restart) = (text(entry, "resourceName"), text(entry, "restartPolicy"));
        errors.extend(checks::unique(&mut seen, format!("{path}[{index}]"), resource));
        errors.extend(FieldError::one_of(&path, resource, &["cpu", "memory"]));
        errors.extend(FieldError::one_of(&path, restart, &["NotRequired", "RestartContainer"]));
        if policy == "Never" && restart != "NotRequired" {
            let detail = "must be 'NotRequired' when pod `restartPolicy` is 'Never'";
            errors.push(FieldError::invalid(&path, restart, detail));
        }
    }
    errors
}

/// An init container that runs to its end is not restarted to get other resources.
pub(super) fn validate_init_resize(container: &Value, path: &str) -> Vec<FieldError> {
    const RESTART: &str = "RestartContainer";
    let entries = items(container, "resizePolicy").iter().enumerate();
    let restarting = entries.filter(|(_, entry)| text(entry, "restartPolicy") == RESTART);
    restarting
        .map(|(index, _)| {
            let path = format!("{}.restartPolicy", indexed(path, "resizePolicy", index));
            let detail = "must not be set to 'RestartContainer' for non-sidecar initContainers";
            FieldError::invalid(path, RESTART, detail)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn rules() {
        for (container, wanted) in [
            (json!({}), "[]"),
            (
                json!({"restartPolicy": "Never", "restartPolicyRules": [
                    {"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]}),
                "[]",
            ),
            (
                json!({"restartPolicy": "Maybe"}),
                "c.restartPolicy: Unsupported value: \"Maybe\": supported values: \"Always\", \
                 \"Never\", \"OnFailure\"",
            ),
            (
                json!({"restartPolicyRules": [{"action": "Stop"}]}),
                "[c.restartPolicy: Required value: must specify restartPolicy when restart rules \
                 are used, c.restartPolicyRules[0].action: Unsupported value: \"Stop\": supported \
                 values: \"Restart\", \"RestartAllContainers\", c.restartPolicyRules[0].exitCodes: \
                 Required value: must be specified]",
            ),
        ] {
            assert_eq!(aggregate(&validate(&container, "c")), wanted);
        }
    }

    #[test]
    fn resizing() {
        let check = |entry: Value, policy: &str| {
            let container = json!({"resizePolicy": [entry]});
            aggregate(&validate_resize(&container, policy, "c"))
        };
        let restart = json!({"resourceName": "cpu", "restartPolicy": "RestartContainer"});
        assert_eq!(check(restart.clone(), "Always"), "[]");
        assert_eq!(
            check(restart.clone(), "Never"),
            "c.resizePolicy: Invalid value: \"RestartContainer\": must be 'NotRequired' when pod \
             `restartPolicy` is 'Never'"
        );
        assert_eq!(
            check(json!({"resourceName": "disk", "restartPolicy": "Never"}), "Always"),
            "[c.resizePolicy: Unsupported value: \"disk\": supported values: \"cpu\", \"memory\", \
             c.resizePolicy: Unsupported value: \"Never\": supported values: \"NotRequired\", \
             \"RestartContainer\"]"
        );
        assert_eq!(validate_init_resize(&json!({"resizePolicy": [restart]}), "c").len(), 1);
    }
}
