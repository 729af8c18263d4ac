//! Spec of a device claim: requests, constraints between them, and parameters for drivers.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{device_request, driver_config};
use crate::resource::checks;
use objects::fields::{has, items, text};
use objects::validation::{FieldError, names, values};

const MAX_REQUESTS: usize = 32;
const MAX_CONSTRAINTS: usize = 32;
pub const UNKNOWN_REQUEST: &str = "must be the name of a request in the claim or the name of a request and a subrequest \
     separated by '/'";

/// Validates `devices` of a spec at `path`.
pub fn validate(devices: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(values::at_most(devices, "requests", path, MAX_REQUESTS));
    errors.extend(values::at_most(devices, "constraints", path, MAX_CONSTRAINTS));
    let mut seen = BTreeSet::new();
    for (request, path) in values::each(devices, "requests", path) {
        errors.extend(device_request::validate(request, &path));
        if !seen.insert(text(request, "name")) {
            errors.push(FieldError::duplicate(path, request.clone()));
        }
    }
    let known = request_names(devices);
    for (constraint, path) in values::each(devices, "constraints", path) {
        errors.extend(validate_references(constraint, &known, &path));
        errors.extend(validate_attribute(constraint, &path));
    }
    for (index, config) in items(devices, "config").iter().enumerate() {
        errors.extend(validate_references(config, &known, &format!("{path}.config[{index}]")));
    }
    errors.extend(driver_config::validate(devices, path));
    errors
}

/// Names by which the requests can be referred to: `gpu`, and `gpu/small` for an alternative.
pub fn request_names(devices: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for request in items(devices, "requests") {
        let name = text(request, "name");
        names.insert(name.to_owned());
        for alternative in items(request, "firstAvailable") {
            names.insert(format!("{name}/{}", text(alternative, "name")));
        }
    }
    names
}

pub fn validate_references(
    holder: &Value,
    known: &BTreeSet<String>,
    path: &str,
) -> Vec<FieldError> {
    let (mut errors, mut seen) = (Vec::new(), BTreeSet::new());
    for (name, path) in values::each(holder, "requests", path) {
        let name = text(name, "");
        errors.extend(checks::unique(&mut seen, &path, name));
        if !known.contains(name) {
            errors.push(FieldError::invalid(path, name, UNKNOWN_REQUEST));
        }
    }
    errors
}

fn validate_attribute(constraint: &Value, path: &str) -> Option<FieldError> {
    let field =
        if has(constraint, "distinctAttribute") { "distinctAttribute" } else { "matchAttribute" };
    let path = format!("{path}.{field}");
    match text(constraint, field) {
        "" => Some(FieldError::required(path, "")),
        name => match name.split_once('/') {
            None => {
                let detail = "a fully qualified name must be a domain and a name separated by a \
                              slash";
                Some(FieldError::invalid(path, name, detail))
            }
            Some((domain, _)) => {
                let fault = names::dns1123_subdomain(domain).into_iter().next()?;
                Some(FieldError::invalid(path, name, fault))
            }
        },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn constraints_and_config_name_requests() {
        let request = json!({"name": "gpu", "exactly": {
            "deviceClassName": "g", "allocationMode": "ExactCount", "count": 1}});
        let mut devices = json!({"requests": [request],
            "constraints": [{"requests": ["gpu"], "matchAttribute": "a.b/c"}],
            "config": [{"requests": ["gpu"], "opaque": {"driver": "a.b", "parameters": {}}}]});
        assert_eq!(validate(&devices, "d"), []);
        devices["constraints"][0] = json!({"requests": ["x"], "matchAttribute": "a"});
        devices["config"][0]["opaque"] = json!({"driver": "a b"});
        let fields: Vec<String> =
            validate(&devices, "d").into_iter().map(|error| error.field).collect();
        assert_eq!(
            fields,
            [
                "d.constraints[0].requests[0]",
                "d.constraints[0].matchAttribute",
                "d.config[0].opaque.parameters",
                "d.config[0].opaque.driver",
            ]
        );
    }
}
