//! Validation of resource requirements: names, amounts, and requests against limits.

use serde_json::Value;

use super::super::groups::core::resource_names;
use objects::amounts::{amount, quantity, validate_quantity};
use objects::fields::map;
use objects::quantity::Quantity;
use objects::validation::{FieldError, names};

/// Validates the name of a resource; the second argument is the path of its amount.
pub(super) type NameRule = fn(&str, &str) -> Vec<FieldError>;

/// Validates `limits` and `requests` at `path`.
pub(super) fn validate(requirements: &Value, rule: NameRule, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for kind in ["limits", "requests"] {
        for (name, value) in map(requirements, kind).into_iter().flatten() {
            let here = format!("{path}.{kind}[{name}]");
            errors.extend(rule(name, &here));
            errors.extend(validate_quantity(value, &here));
            let Some(amount) = quantity(value) else { continue };
            if is_counted(name) && amount.milli_value() % 1000 != 0 {
                let detail = "must be an integer";
                errors.push(FieldError::invalid(&here, amount.to_string(), detail));
            }
            if kind == "requests" {
                errors.extend(validate_request(requirements, name, amount, path));
            }
            errors.extend(validate_pages(name, amount, here));
        }
    }
    let asks = |is: fn(&str) -> bool| {
        let kinds = ["limits", "requests"].into_iter();
        kinds.filter_map(|kind| map(requirements, kind)).flatten().any(|(name, _)| is(name))
    };
    if asks(is_pages) && !asks(|name| matches!(name, "cpu" | "memory")) {
        errors.push(FieldError::forbidden(path, "HugePages require cpu or memory"));
    }
    errors
}

/// A request is at most the limit, and equal to it where nodes do not promise more than they have.
fn validate_request(
    requirements: &Value,
    name: &str,
    request: Quantity,
    path: &str,
) -> Option<FieldError> {
    let is_exact = is_pages(name) || !is_native(name);
    let relation = match amount(requirements, "limits", name) {
        None => {
            let detail = "Limit must be set for non overcommitable resources";
            return is_exact.then(|| FieldError::required(format!("{path}.limits"), detail));
        }
        Some(limit) if is_exact && request != limit => format!("equal to {name} limit of {limit}"),
        Some(limit) if request > limit => {
            format!("less than or equal to {name} limit of {limit}")
        }
        Some(_) => return None,
    };
    let path = format!("{path}.requests");
    Some(FieldError::invalid(path, request.to_string(), format!("must be {relation}")))
}

/// An amount of huge pages is a multiple of their size.
fn validate_pages(name: &str, amount: Quantity, path: String) -> Option<FieldError> {
    let size = Quantity::parse(name.strip_prefix("hugepages-")?).map_or(0, |size| size.value());
    if size > 0 && amount.value() % size == 0 {
        return None;
    }
    let detail = format!("{amount} is not positive integer multiple of {name}");
    Some(FieldError::invalid(path, amount.to_string(), detail))
}

/// Validates the name of a resource of a container.
pub fn container_name(name: &str, path: &str) -> Vec<FieldError> {
    let mut errors = resource_names::validate(name, path);
    let is_standard = matches!(name, "cpu" | "memory" | "ephemeral-storage") || is_pages(name);
    if !name.contains('/') && !is_standard {
        errors.push(FieldError::invalid(path, name, "must be a standard resource for containers"));
    } else if !is_native(name) && !is_extended(name) {
        let detail = "doesn't follow extended resource name standard";
        errors.push(FieldError::invalid(path, name, detail));
    }
    errors
}

/// Validates the name of a resource of a whole pod.
pub(super) fn pod_name(name: &str, path: &str) -> Vec<FieldError> {
    let mut errors = resource_names::validate(name, path);
    if errors.is_empty() && !is_of_pod(name) {
        let known = ["cpu", "hugepages-", "memory"];
        errors.push(FieldError::not_supported(path, name, &known));
    }
    errors
}

/// True for resources that a pod can have as a whole.
pub(super) fn is_of_pod(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || is_pages(name)
}

pub(super) fn is_pages(name: &str) -> bool {
    name.starts_with("hugepages-")
}

/// True for resources that Kubernetes defines.
fn is_native(name: &str) -> bool {
    !name.contains('/') || name.contains("kubernetes.io/")
}

/// True for the names of devices and other resources that nodes advertise.
fn is_extended(name: &str) -> bool {
    let in_quotas = format!("requests.{name}");
    !is_native(name)
        && !name.starts_with("requests.")
        && names::qualified_name(&in_quotas).is_empty()
}

/// True for resources without fractions.
fn is_counted(name: &str) -> bool {
    is_extended(name) || (!name.contains('/') && resource_names::is_whole(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn containers() {
        for (requirements, wanted) in [
            (json!({"requests": {"cpu": 1}, "limits": {"cpu": "1500m"}}), "[]"),
            (
                json!({"requests": {"cpu": "2"}, "limits": {"cpu": "1500m"}}),
                "r.requests: Invalid value: \"2\": must be less than or equal to cpu limit of 1500m",
            ),
            (
                json!({"requests": {"memory": "-1"}}),
                "r.requests[memory]: Invalid value: \"-1\": must be greater than or equal to 0",
            ),
            (
                json!({"limits": {"gpu": "1"}}),
                "[r.limits[gpu]: Invalid value: \"gpu\": must be a standard resource type or fully \
                 qualified, r.limits[gpu]: Invalid value: \"gpu\": must be a standard resource for \
                 containers]",
            ),
            (
                json!({"limits": {"requests.x.io/gpu": "1"}}),
                "r.limits[requests.x.io/gpu]: Invalid value: \"requests.x.io/gpu\": doesn't follow \
                 extended resource name standard",
            ),
            (
                json!({"requests": {"x.io/gpu": "1"}, "limits": {"x.io/gpu": "2"}}),
                "r.requests: Invalid value: \"1\": must be equal to x.io/gpu limit of 2",
            ),
            (
                json!({"requests": {"x.io/gpu": "1"}}),
                "r.limits: Required value: Limit must be set for non overcommitable resources",
            ),
            (
                json!({"limits": {"x.io/gpu": "500m"}}),
                "r.limits[x.io/gpu]: Invalid value: \"500m\": must be an integer",
            ),
            (
                json!({"limits": {"hugepages-2Mi": "2Mi"}}),
                "r: Forbidden: HugePages require cpu or memory",
            ),
            (
                json!({"limits": {"hugepages-2Mi": "3Mi", "cpu": "1"}}),
                "r.limits[hugepages-2Mi]: Invalid value: \"3Mi\": 3Mi is not positive integer \
                 multiple of hugepages-2Mi",
            ),
        ] {
            assert_eq!(aggregate(&validate(&requirements, container_name, "r")), wanted);
        }
        let unreadable = json!({"limits": {"cpu": "much"}});
        assert!(
            aggregate(&validate(&unreadable, container_name, "r"))
                .contains("quantities must match")
        );
    }

    #[test]
    fn pods_have_no_storage() {
        let errors = validate(&json!({"limits": {"ephemeral-storage": "1"}}), pod_name, "r");
        assert_eq!(
            aggregate(&errors),
            "r.limits[ephemeral-storage]: Unsupported value: \"ephemeral-storage\": supported \
             values: \"cpu\", \"hugepages-\", \"memory\""
        );
    }
}
