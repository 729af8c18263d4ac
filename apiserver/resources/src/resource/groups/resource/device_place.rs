//! Nodes that reach the devices of a ResourceSlice: the same for all, or told by each device.

use serde_json::Value;

use crate::resource::pod_spec::validate_node_terms;
use objects::fields::{at, flag, has, items};
use objects::validation::{FieldError, names, values};

const PER_DEVICE: &str = "perDeviceNodeSelection";
const PLACES: [&str; 4] = ["nodeName", "nodeSelector", "allNodes", PER_DEVICE];

pub fn validate(spec: &Value) -> Vec<FieldError> {
    const WHEN: &str = "`perDeviceNodeSelection` is set to true in the ResourceSlice spec";
    let rule = format!("exactly one of `{}` is required", PLACES.join("`, `"));
    let mut errors = validate_one(spec, "spec", &rule, ", but multiple fields are set");
    if let Some(selector) = at(spec, "nodeSelector")
        && items(selector, "nodeSelectorTerms").len() != 1
    {
        errors.push(FieldError::invalid(
            "spec.nodeSelector.nodeSelectorTerms",
            selector["nodeSelectorTerms"].clone(),
            "must have exactly one node selector term",
        ));
    }
    for (device, path) in values::each(spec, "devices", "spec") {
        if flag(spec, PER_DEVICE) {
            let rule = format!(
                "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when {WHEN}"
            );
            errors.extend(validate_one(device, &path, &rule, ""));
        } else if PLACES.iter().any(|field| has(device, field)) {
            let rule =
                format!("`nodeName`, `nodeSelector` and `allNodes` can only be set if {WHEN}");
            errors.push(FieldError::invalid(path, Value::Null, rule));
        }
    }
    errors
}

/// `rule` is the message if no place is told, and goes on with `surplus` if several are.
fn validate_one(holder: &Value, path: &str, rule: &str, surplus: &str) -> Vec<FieldError> {
    let (mut errors, mut given) = (Vec::new(), Vec::new());
    for (field, value) in PLACES.into_iter().filter_map(|field| Some((field, at(holder, field)?))) {
        let path = format!("{path}.{field}");
        if value == "" || value == false {
            let wanted = if value.is_string() { "a non-empty string" } else { "true" };
            let detail = format!("must be either unset or set to {wanted}");
            errors.push(FieldError::invalid(path, value.clone(), detail));
            continue;
        }
        given.push(field);
        match value {
            Value::String(node) => {
                errors.extend(values::form(path, node, names::dns1123_subdomain))
            }
            Value::Object(_) => errors.extend(validate_node_terms(value, &path)),
            _ => {}
        }
    }
    let shown = format!("{{`{}`}}", given.join("`, `"));
    match given.len() {
        0 => errors.push(FieldError::required(path, rule)),
        1 => {}
        _ => errors.push(FieldError::invalid(path, shown, format!("{rule}{surplus}"))),
    }
    errors
}
