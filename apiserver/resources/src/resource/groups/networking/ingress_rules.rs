//! Validation of an Ingress's spec: rules, backends, TLS.

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, has, items, number, text};
use objects::validation::{FieldError, names, values};

pub(super) fn validate(ingress: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let rules = items(ingress, "spec.rules");
    let default = at(ingress, "spec.defaultBackend");
    if rules.is_empty() && default.is_none() {
        let shown = at(ingress, "spec.rules").cloned().unwrap_or_default();
        let detail = "either `defaultBackend` or `rules` must be specified";
        errors.push(FieldError::invalid("spec", shown, detail));
    }
    if let Some(backend) = default {
        errors.extend(validate_backend(backend, "spec.defaultBackend"));
    }
    for (index, rule) in rules.iter().enumerate() {
        errors.extend(validate_rule(rule, &format!("spec.rules[{index}]")));
    }
    for (index, tls) in items(ingress, "spec.tls").iter().enumerate() {
        errors.extend(validate_tls(tls, &format!("spec.tls[{index}]")));
    }
    let check = names::dns1123_subdomain;
    errors.extend(values::optional_form(ingress, "spec.ingressClassName", "", check));
    errors
}

/// Refuses an IP address where a host name belongs.
pub(super) fn refuse_address(host: &str, path: &str) -> Option<FieldError> {
    objects::validation::ip::looks_like_address(host)
        .then(|| FieldError::invalid(path, host, "must be a DNS name, not an IP address"))
}

/// Checks a host name or a wildcard for the names of a domain.
fn host_faults(host: &str) -> Vec<String> {
    if host.contains('*') {
        names::wildcard_subdomain(host)
    } else {
        names::dns1123_subdomain(host)
    }
}

fn validate_rule(rule: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let host = text(rule, "host");
    if !host.is_empty() {
        let path = format!("{path}.host");
        errors.extend(refuse_address(host, &path));
        errors.extend(FieldError::each(&path, host, host_faults(host)));
    }
    if !has(rule, "http") {
        return errors;
    }
    let paths = items(rule, "http.paths");
    if paths.is_empty() {
        errors.push(FieldError::required(format!("{path}.http.paths"), ""));
    }
    for (index, http) in paths.iter().enumerate() {
        errors.extend(validate_path(http, &format!("{path}.http.paths[{index}]")));
    }
    errors
}

fn validate_tls(tls: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (index, host) in items(tls, "hosts").iter().enumerate() {
        let host = host.as_str().unwrap_or_default();
        errors.extend(FieldError::each(&format!("{path}.hosts[{index}]"), host, host_faults(host)));
    }
    errors.extend(checks::form_if_set(tls, "secretName", path, names::dns1123_subdomain));
    errors
}

fn validate_path(http: &Value, path: &str) -> Vec<FieldError> {
    if !has(http, "pathType") {
        let detail = "pathType must be specified";
        return vec![FieldError::required(format!("{path}.pathType"), detail)];
    }
    let url = text(http, "path");
    let faults = match text(http, "pathType") {
        "Exact" | "Prefix" => url_faults(url),
        "ImplementationSpecific" if url.is_empty() || url.starts_with('/') => Vec::new(),
        "ImplementationSpecific" => vec![NOT_ABSOLUTE.to_owned()],
        other => {
            let types = ["Exact", "ImplementationSpecific", "Prefix"];
            let mut errors =
                vec![FieldError::not_supported(format!("{path}.pathType"), other, &types)];
            errors.extend(validate_backend_of(http, path));
            return errors;
        }
    };
    let mut errors = FieldError::each(&format!("{path}.path"), url, faults);
    errors.extend(validate_backend_of(http, path));
    errors
}

const NOT_ABSOLUTE: &str = "must be an absolute path";

/// Faults of a path that is compared with that of the request, which is clean.
fn url_faults(url: &str) -> Vec<String> {
    let mut faults = Vec::new();
    if !url.starts_with('/') {
        faults.push(NOT_ABSOLUTE.to_owned());
    }
    let within = ["//", "/./", "/../", "%2f", "%2F"].into_iter();
    faults.extend(
        within.filter(|part| url.contains(part)).map(|part| format!("must not contain '{part}'")),
    );
    let at_end = ["/..", "/."].into_iter();
    faults.extend(
        at_end.filter(|part| url.ends_with(part)).map(|part| format!("cannot end with '{part}'")),
    );
    faults
}

fn validate_backend_of(http: &Value, path: &str) -> Vec<FieldError> {
    validate_backend(at(http, "backend").unwrap_or(&Value::Null), &format!("{path}.backend"))
}

fn validate_backend(backend: &Value, path: &str) -> Vec<FieldError> {
    let refuse = |detail: &str| vec![FieldError::invalid(path, "", detail)];
    match (at(backend, "resource"), at(backend, "service")) {
        (Some(_), Some(_)) => refuse("cannot set both resource and service backends"),
        (None, None) => refuse("resource or service backend is required"),
        (Some(resource), None) => validate_reference(resource, &format!("{path}.resource")),
        (None, Some(service)) => validate_service(service, path),
    }
}

fn validate_service(service: &Value, path: &str) -> Vec<FieldError> {
    let at = |field: &str| format!("{path}.service.{field}");
    let mut errors = values::required_form(
        service,
        "name",
        &format!("{path}.service"),
        crate::resource::checks::service_name,
    );
    match (text(service, "port.name"), number(service, "port.number")) {
        ("", 0) => errors.push(FieldError::required(path, "port name or number is required")),
        (name, 0) => {
            errors.extend(values::form(at("port.name"), name, names::port_name));
        }
        ("", port) => errors.extend(checks::port(&at("port.number"), port)),
        _ => errors.push(FieldError::invalid(path, "", "cannot set both port name & port number")),
    }
    errors
}

/// Validates a reference to an object of any kind.
pub(super) fn validate_reference(reference: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = values::optional_form(reference, "apiGroup", path, names::dns1123_subdomain);
    for field in ["kind", "name"] {
        errors.extend(values::required_form(reference, field, path, names::path_segment));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(http: Value) -> String {
        aggregate(&validate(&json!({"spec": {"rules": [{"http": {"paths": [http]}}]}})))
    }

    #[test]
    fn paths() {
        let service = json!({"service": {"name": "web", "port": {"number": 80}}});
        let path = |kind: &str, path: &str| {
            check(json!({"pathType": kind, "path": path, "backend": service}))
        };
        assert_eq!(path("Prefix", "/"), "[]");
        assert_eq!(path("ImplementationSpecific", ""), "[]");
        for (url, wanted) in [
            ("shop", "must be an absolute path"),
            ("/a/../b", "must not contain '/../'"),
            ("/a/..", "cannot end with '/..'"),
        ] {
            let wanted =
                format!("spec.rules[0].http.paths[0].path: Invalid value: \"{url}\": {wanted}");
            assert_eq!(path("Exact", url), wanted);
        }
        assert!(path("prefix", "/").contains("supported values: \"Exact\""));
    }

    #[test]
    fn backends() {
        let backend = |backend: Value| {
            let errors = validate_backend(&backend, "b");
            aggregate(&errors)
        };
        for (given, wanted) in [
            (json!({}), "b: Invalid value: \"\": resource or service backend is required"),
            (
                json!({"service": {}}),
                "[b.service.name: Required value, b: Required value: port name or number is required]",
            ),
            (
                json!({"service": {"name": "a", "port": {"name": "http", "number": 80}}}),
                "b: Invalid value: \"\": cannot set both port name & port number",
            ),
            (json!({"resource": {"kind": "Bucket", "name": "b", "apiGroup": "example.com"}}), "[]"),
            (json!({"resource": {"kind": "Bucket"}}), "b.resource.name: Required value"),
        ] {
            assert_eq!(backend(given), wanted);
        }
    }

    #[test]
    fn hosts() {
        let rule = |host: &str| aggregate(&validate_rule(&json!({ "host": host }), "r"));
        assert_eq!(rule("*.example.com"), "[]");
        assert_eq!(
            rule("10.0.0.1"),
            "r.host: Invalid value: \"10.0.0.1\": must be a DNS name, not an IP address"
        );
        assert!(rule("a.*.example.com").contains("a wildcard DNS-1123 subdomain must start"));
    }
}
