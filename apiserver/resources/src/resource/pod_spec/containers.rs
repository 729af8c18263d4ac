//! Validation of containers: regular ones, those that run first, and those that are added to debug.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::Value;

use super::context::Context;
use super::handlers::PROBES;
use super::paths::indexed;
use super::{claims, env, handlers, mounts, ports, requirements, restart, security};
use crate::resource::checks;
use objects::fields::{at, has, items, same, text};
use objects::validation::{FieldError, names, values};

const PULL_POLICIES: [&str; 3] = ["Always", "IfNotPresent", "Never"];

/// Fields that a container for debugging cannot have, in upstream's order.
const NOT_FOR_DEBUGGING: [&str; 9] = [
    "ports",
    "resources",
    "resizePolicy",
    "restartPolicy",
    "restartPolicyRules",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle",
];

/// Validates all containers of the spec at `path`.
pub(super) fn validate(context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let mut errors = validate_regular(context, path);
    errors.extend(validate_init(context, path));
    errors.extend(validate_ephemeral(context, path));
    errors
}

fn validate_regular(context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let list = format!("{path}.containers");
    let containers = items(context.spec, "containers");
    if containers.is_empty() {
        return vec![FieldError::required(list, "")];
    }
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, container) in containers.iter().enumerate() {
        let here = format!("{list}[{index}]");
        errors.extend(validate_common(container, context, &here));
        let name = text(container, "name");
        errors.extend(checks::unique(&mut seen, format!("{here}.name"), name));
        errors.extend(handlers::validate(container, context, &here));
        errors.extend(restart::validate(container, &here));
    }
    errors.extend(ports::validate_conflicts(containers, &list));
    errors
}

/// Validates init containers. With `restartPolicy: Always` they keep running beside the others, and
/// so can have probes and hooks.
fn validate_init(context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = names_of(context, &["containers"]);
    for (index, container) in items(context.spec, "initContainers").iter().enumerate() {
        let here = indexed(path, "initContainers", index);
        errors.extend(validate_common(container, context, &here));
        errors.extend(restart::validate(container, &here));
        let name = text(container, "name");
        if seen.contains(name) {
            errors.push(FieldError::duplicate(format!("{here}.name"), name));
        } else if !name.is_empty() {
            seen.insert(name);
        }
        // They run one after the other, so each can take the same ports. Upstream's path has no
        // other index.
        let one = std::slice::from_ref(container);
        errors.extend(ports::validate_conflicts(one, &format!("{path}.initContainers")));
        if text(container, "restartPolicy") == "Always" {
            errors.extend(handlers::validate(container, context, &here));
            continue;
        }
        for field in ["lifecycle"].into_iter().chain(PROBES).filter(|field| has(container, field)) {
            let detail = "may not be set for init containers without restartPolicy=Always";
            errors.push(FieldError::forbidden(format!("{here}.{field}"), detail));
        }
        errors.extend(restart::validate_init_resize(container, &here));
    }
    errors
}

fn validate_ephemeral(context: &Context<'_>, path: &str) -> Vec<FieldError> {
    const NOT_HERE: &str = "cannot be set for an Ephemeral Container";
    let mut errors = Vec::new();
    let others = names_of(context, &["containers", "initContainers"]);
    let mut seen = others.clone();
    for (container, here) in values::each(context.spec, "ephemeralContainers", path) {
        errors.extend(validate_common(container, context, &here));
        errors.extend(validate_image(container, &here));
        let (name, target) = (text(container, "name"), text(container, "targetContainerName"));
        errors.extend(checks::unique(&mut seen, format!("{here}.name"), name));
        if !target.is_empty() && !others.contains(target) {
            errors.push(FieldError::not_found(format!("{here}.targetContainerName"), target));
        }
        // Every container has `resources`.
        let is_set = |field: &&str| match at(container, field) {
            Some(Value::Object(members)) => !members.is_empty(),
            given => given.is_some_and(|value| !same(value, &Value::Null)),
        };
        for field in NOT_FOR_DEBUGGING.into_iter().filter(is_set) {
            errors.push(FieldError::forbidden(format!("{here}.{field}"), NOT_HERE));
        }
        for (mount, here) in values::each(container, "volumeMounts", &here) {
            for field in ["subPath", "subPathExpr"].into_iter().filter(|field| has(mount, field)) {
                errors.push(FieldError::forbidden(format!("{here}.{field}"), NOT_HERE));
            }
        }
    }
    errors
}

fn names_of<'a>(context: &Context<'a>, lists: &[&str]) -> BTreeSet<&'a str> {
    let spec = context.spec;
    lists
        .iter()
        .flat_map(|list| items(spec, list))
        .map(|container| text(container, "name"))
        .collect_set()
}

/// Validates what all containers share.
fn validate_common(container: &Value, context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let mut errors = values::required_form(container, "name", path, names::dns1123_label);
    errors.extend(values::required(container, "image", path));
    let policies = ["File", "FallbackToLogsOnError"];
    errors.extend(values::one_of(container, "terminationMessagePolicy", path, &policies));
    errors.extend(ports::validate(container, path));
    errors.extend(env::validate(container, path));
    errors.extend(mounts::validate(container, context, path));
    errors.extend(mounts::validate_devices(container, context, path));
    errors.extend(validate_pull_policy(container, "imagePullPolicy", path));
    if let Some(resources) = at(container, "resources") {
        let path = format!("{path}.resources");
        errors.extend(requirements::validate(resources, requirements::container_name, &path));
        errors.extend(claims::validate_references(resources, context, &path));
    }
    let restart_policy = text(context.spec, "restartPolicy");
    errors.extend(restart::validate_resize(container, restart_policy, path));
    errors.extend(security::validate_container(container, context, path));
    errors
}

pub(super) fn validate_pull_policy(holder: &Value, field: &str, path: &str) -> Option<FieldError> {
    FieldError::one_of(&format!("{path}.{field}"), text(holder, field), &PULL_POLICIES)
}

/// Refuses blanks around an image. Templates may have them, for tools that fill in the image.
pub fn validate_image(container: &Value, path: &str) -> Option<FieldError> {
    let image = text(container, "image");
    let detail = "must not have leading or trailing whitespace";
    (image.trim() != image).then(|| FieldError::invalid(format!("{path}.image"), image, detail))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::resource::pod_spec::default_spec;
    use objects::validation::aggregate;

    fn check(mut spec: Value) -> String {
        default_spec(&mut spec);
        aggregate(&validate(&Context::new(&spec, BTreeMap::new()), "s"))
    }

    #[test]
    fn regular_containers() {
        for (containers, wanted) in [
            (json!([{"name": "a", "image": "i"}]), "[]"),
            (json!([]), "s.containers: Required value"),
            (
                json!([{"name": "a"}, {"image": "i"}, {"name": "a", "image": "i"}]),
                "[s.containers[0].image: Required value, s.containers[1].name: Required value, \
                 s.containers[2].name: Duplicate value: \"a\"]",
            ),
            (
                json!([{"name": "a", "image": "i", "imagePullPolicy": "Maybe"}]),
                "s.containers[0].imagePullPolicy: Unsupported value: \"Maybe\": supported values: \
                 \"Always\", \"IfNotPresent\", \"Never\"",
            ),
        ] {
            assert_eq!(check(json!({ "containers": containers })), wanted);
        }
    }

    #[test]
    fn init_containers_end_unless_they_always_restart() {
        let probe = json!({"tcpSocket": {"port": 1}});
        assert_eq!(
            check(json!({"containers": [{"name": "a", "image": "i"}], "initContainers": [
                {"name": "b", "image": "i", "readinessProbe": probe},
                {"name": "c", "image": "i", "restartPolicy": "Always", "readinessProbe": probe},
                {"name": "a", "image": "i"}]})),
            "[s.initContainers[0].readinessProbe: Forbidden: may not be set for init containers \
             without restartPolicy=Always, s.initContainers[2].name: Duplicate value: \"a\"]"
        );
    }

    #[test]
    fn containers_for_debugging_offer_nothing() {
        let debugger = |extra: Value| {
            let mut container = json!({"name": "d", "image": "i", "imagePullPolicy": "Always"});
            objects::patch::merge_into(&mut container, &extra);
            check(json!({"containers": [{"name": "a", "image": "i"}],
                "ephemeralContainers": [container]}))
            .replace("s.ephemeralContainers[0]", "d")
        };
        assert_eq!(debugger(json!({"targetContainerName": "a", "resources": {}})), "[]");
        assert_eq!(
            debugger(json!({"ports": [{"containerPort": 1, "protocol": "TCP"}]})),
            "d.ports: Forbidden: cannot be set for an Ephemeral Container"
        );
        assert_eq!(
            debugger(json!({"targetContainerName": "b"})),
            "d.targetContainerName: Not found: \"b\""
        );
    }
}
