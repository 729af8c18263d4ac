//! Resources of a pod as a whole: their defaults, and that those of its containers fit.

use serde_json::{Map, Value};

use super::context::Context;
use super::{claims, requirements};
use objects::amounts::{amount, quantity, total};
use objects::fields::{at, has, items, map, set_default, text};
use objects::validation::FieldError;

/// Sets the requests of a pod that has limits: what its containers request together, else the limit.
pub fn default_pod_requests(spec: &mut Value) {
    let Some(limits) = map(spec, "resources.limits").filter(|limits| !limits.is_empty()) else {
        return;
    };
    let of_containers = total(spec, "requests").into_iter();
    let of_containers = of_containers.map(|(name, amount)| (name, amount.to_string().into()));
    let limits = limits.clone().into_iter();
    let defaults: Vec<(String, Value)> = of_containers.chain(limits).collect();
    set_default(spec, "resources", "requests", Map::new());
    for (name, amount) in defaults.into_iter().filter(|(name, _)| requirements::is_of_pod(name)) {
        if let Some(Value::Object(requests)) = spec["resources"].get_mut("requests") {
            requests.entry(name).or_insert(amount);
        }
    }
}

/// Validates `resources` of the spec at `path`.
pub(super) fn validate(context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let spec = context.spec;
    let Some(resources) = at(spec, "resources") else { return Vec::new() };
    let path = format!("{path}.resources");
    if text(spec, "os.name") == "windows" {
        return vec![FieldError::forbidden(path, "may not be set for a windows pod")];
    }
    let mut errors = Vec::new();
    if has(resources, "claims") {
        let detail = "claims may not be set for Resources at pod-level";
        errors.push(FieldError::forbidden(format!("{path}.claims"), detail));
    }
    errors.extend(requirements::validate(resources, requirements::pod_name, &path));
    errors.extend(claims::validate_references(resources, context, &path));
    for (kind, checked) in
        [("requests", is_any as fn(&str) -> bool), ("limits", requirements::is_pages)]
    {
        for (name, needed) in total(spec, kind).into_iter().filter(|(name, _)| checked(name)) {
            let given = amount(resources, kind, &name);
            if let Some(given) = given.filter(|given| needed > *given) {
                let detail = format!(
                    "must be greater than or equal to aggregate container {kind} of {needed}"
                );
                let path = format!("{path}.{kind}[{name}]");
                errors.push(FieldError::invalid(path, given.to_string(), detail));
            }
        }
    }
    errors.extend(validate_limits(spec, resources, &path));
    errors
}

fn is_any(_name: &str) -> bool {
    true
}

/// No container may use more than its pod.
fn validate_limits(spec: &Value, resources: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (index, container) in items(spec, "containers").iter().enumerate() {
        for (name, value) in map(container, "resources.limits").into_iter().flatten() {
            let (Some(own), Some(of_pod)) = (quantity(value), amount(resources, "limits", name))
            else {
                continue;
            };
            if own > of_pod {
                let path = format!("{path}.containers[{index}][{name}].limits");
                let detail = format!("must be less than or equal to pod limits of {of_pod}");
                errors.push(FieldError::invalid(path, own.to_string(), detail));
            }
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn requests_follow_containers_then_limits() {
        let requests = |containers: Value| {
            let mut spec = json!({"resources": {"limits": {"cpu": "2", "memory": "1Gi"}}});
            objects::patch::merge_into(&mut spec, &containers);
            default_pod_requests(&mut spec);
            spec["resources"]["requests"].clone()
        };
        assert_eq!(requests(json!({})), json!({"cpu": "2", "memory": "1Gi"}));
        let half = json!({"resources": {"requests": {"cpu": "500m"}}});
        assert_eq!(
            requests(json!({"containers": [half, half]})),
            json!({"cpu": "1", "memory": "1Gi"})
        );
        let sidecar =
            json!({"restartPolicy": "Always", "resources": {"requests": {"cpu": "100m"}}});
        let init = json!({"resources": {"requests": {"cpu": "1500m"}}});
        assert_eq!(
            requests(json!({"containers": [half], "initContainers": [sidecar, init]}))["cpu"],
            "1600m"
        );
        let mut none = json!({"resources": {"requests": {"cpu": "1"}}});
        default_pod_requests(&mut none);
        assert_eq!(none, json!({"resources": {"requests": {"cpu": "1"}}}));
    }

    #[test]
    fn containers_fit_into_their_pod() {
        let check = |spec: Value| aggregate(&validate(&Context::new(&spec, BTreeMap::new()), "s"));
        assert_eq!(
            check(json!({"resources": {"requests": {"cpu": "1"}},
                "containers": [{"resources": {"requests": {"cpu": "2"}}}]})),
            "s.resources.requests[cpu]: Invalid value: \"1\": must be greater than or equal to \
             aggregate container requests of 2"
        );
        assert_eq!(
            check(json!({"resources": {"limits": {"cpu": "1"}},
                "containers": [{"resources": {"limits": {"cpu": "2"}}}]})),
            "s.resources.containers[0][cpu].limits: Invalid value: \"2\": must be less than or \
             equal to pod limits of 1"
        );
        assert_eq!(
            check(json!({"os": {"name": "windows"}, "resources": {}})),
            "s.resources: Forbidden: may not be set for a windows pod"
        );
    }
}
