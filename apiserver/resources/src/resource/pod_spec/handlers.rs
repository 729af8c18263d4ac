//! Validation of probes and lifecycle hooks, which share their handlers.

use serde_json::Value;

use super::context::Context;
use super::signals;
use crate::resource::checks;
use objects::fields::{at, has, items, number, text};
use objects::validation::{FieldError, names, values};

const OF_PROBES: [&str; 4] = ["exec", "httpGet", "tcpSocket", "grpc"];
const OF_HOOKS: [&str; 4] = ["exec", "httpGet", "tcpSocket", "sleep"];
pub(super) const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

/// Validates hooks and probes of the container at `path`.
pub(super) fn validate(container: &Value, context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let grace = context.grace_seconds();
    for hook in ["lifecycle.postStart", "lifecycle.preStop"] {
        if let Some(found) = at(container, hook) {
            errors.extend(validate_handler(found, &OF_HOOKS, grace, &format!("{path}.{hook}")));
        }
    }
    if let Some(signal) = at(container, "lifecycle.stopSignal").and_then(Value::as_str) {
        let path = format!("{path}.lifecycle.stopSignal");
        errors.extend(signals::validate(signal, text(context.spec, "os.name"), path));
    }
    for kind in PROBES {
        if let Some(probe) = at(container, kind) {
            let path = format!("{path}.{kind}");
            errors.extend(validate_handler(probe, &OF_PROBES, grace, &path));
            errors.extend(validate_times(probe, kind == "readinessProbe", &path));
        }
    }
    errors
}

fn validate_times(probe: &Value, is_readiness: bool, path: &str) -> Vec<FieldError> {
    const GRACE: &str = "terminationGracePeriodSeconds";
    let mut errors = Vec::new();
    for field in [
        "initialDelaySeconds",
        "timeoutSeconds",
        "periodSeconds",
        "successThreshold",
        "failureThreshold",
    ] {
        errors.extend(values::not_negative(probe, field, path));
    }
    let mut invalid = |field: &str, detail: &str| {
        let path = format!("{path}.{field}");
        errors.push(FieldError::invalid(path, number(probe, field), detail));
    };
    if has(probe, GRACE) && number(probe, GRACE) <= 0 {
        invalid(GRACE, "must be greater than 0");
    }
    if is_readiness && has(probe, GRACE) {
        invalid(GRACE, "must not be set for readinessProbes");
    }
    // Zero is the default, which is 1.
    if !is_readiness && !matches!(number(probe, "successThreshold"), 0 | 1) {
        invalid("successThreshold", "must be 1");
    }
    errors
}

/// Validates the one handler that `holder` must have, of these kinds.
fn validate_handler(
    holder: &Value,
    kinds: &[&str],
    grace: Option<i64>,
    path: &str,
) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let given = kinds.iter().filter_map(|kind| Some((*kind, at(holder, kind)?)));
    let mut count = 0;
    for (kind, handler) in given {
        count += 1;
        let path = format!("{path}.{kind}");
        if count > 1 {
            errors.push(FieldError::forbidden(path, "may not specify more than 1 handler type"));
            continue;
        }
        match kind {
            "exec" if items(handler, "command").is_empty() => {
                errors.push(FieldError::required(format!("{path}.command"), ""));
            }
            "httpGet" => errors.extend(validate_http(handler, &path)),
            "tcpSocket" => errors.extend(validate_port(handler, &path)),
            "grpc" => {
                errors.extend(validate_port(handler, &path));
                errors.extend(values::one_of(handler, "mode", &path, &["Plaintext", "TLS"]));
            }
            "sleep" => errors.extend(validate_sleep(handler, grace, path)),
            _ => {}
        }
    }
    if count == 0 {
        errors.push(FieldError::required(path, "must specify a handler type"));
    }
    errors
}

fn validate_http(request: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = validate_port(request, path);
    errors.extend(values::one_of(request, "scheme", path, &["HTTP", "HTTPS"]));
    for header in items(request, "httpHeaders") {
        let path = format!("{path}.httpHeaders");
        errors.extend(values::form(path, text(header, "name"), names::http_header));
    }
    let protocol = text(request, "protocol");
    errors.extend(values::one_of(request, "protocol", path, &["HTTP1", "HTTP2"]));
    if protocol == "HTTP2" && text(request, "scheme") == "HTTPS" {
        let detail = "is only supported with HTTP (H2C)";
        errors.push(FieldError::invalid(format!("{path}.protocol"), protocol, detail));
    } else if protocol == "HTTP2" && !text(request, "host").is_empty() {
        let detail = "must be empty when `protocol` is \"HTTP2\"";
        errors.push(FieldError::invalid(format!("{path}.host"), text(request, "host"), detail));
    }
    errors
}

/// Validates a number, or the name of a container port.
fn validate_port(handler: &Value, path: &str) -> Vec<FieldError> {
    let port = at(handler, "port").cloned().unwrap_or_else(|| 0.into());
    checks::port(&format!("{path}.port"), port)
}

/// A hook must end before the container is killed.
fn validate_sleep(sleep: &Value, grace: Option<i64>, path: String) -> Option<FieldError> {
    let (seconds, grace) = (number(sleep, "seconds"), grace?);
    (!(0..=grace).contains(&seconds)).then(|| {
        let detail =
            format!("must be non-negative and less than terminationGracePeriodSeconds ({grace})");
        FieldError::invalid(path, seconds, detail)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(container: Value) -> String {
        let spec = json!({"terminationGracePeriodSeconds": 30});
        aggregate(&validate(&container, &Context::new(&spec, BTreeMap::new()), "c"))
    }

    #[test]
    fn probes() {
        for (probe, wanted) in [
            (json!({"tcpSocket": {"port": "web"}}), "[]"),
            (json!({}), "p: Required value: must specify a handler type"),
            (
                json!({"exec": {}, "tcpSocket": {"port": 1}}),
                "[p.exec.command: Required value, p.tcpSocket: Forbidden: may not specify more \
                 than 1 handler type]",
            ),
            (
                json!({"grpc": {"port": 1}, "successThreshold": 2, "periodSeconds": -1}),
                "[p.periodSeconds: Invalid value: -1: must be greater than or equal to 0, \
                 p.successThreshold: Invalid value: 2: must be 1]",
            ),
            (
                json!({"httpGet": {"scheme": "ftp", "httpHeaders": [{"name": "a b"}]}}),
                "[p.httpGet.port: Invalid value: 0: must be between 1 and 65535, inclusive, \
                 p.httpGet.scheme: Unsupported value: \"ftp\": supported values: \"HTTP\", \
                 \"HTTPS\", p.httpGet.httpHeaders: Invalid value: \"a b\": a valid HTTP header must \
                 consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex used for \
                 validation is '[-A-Za-z0-9]+')]",
            ),
        ] {
            let found = check(json!({"livenessProbe": probe}));
            assert_eq!(found.replace("c.livenessProbe", "p"), wanted);
        }
        let ready = json!({"exec": {"command": ["a"]}, "terminationGracePeriodSeconds": 5});
        assert_eq!(
            check(json!({"readinessProbe": ready})),
            "c.readinessProbe.terminationGracePeriodSeconds: Invalid value: 5: must not be set for \
             readinessProbes"
        );
    }

    #[test]
    fn hooks() {
        let hook = |handler: Value| check(json!({"lifecycle": {"preStop": handler}}));
        assert_eq!(hook(json!({"sleep": {"seconds": 30}})), "[]");
        assert_eq!(
            hook(json!({"sleep": {"seconds": 50}})),
            "c.lifecycle.preStop.sleep: Invalid value: 50: must be non-negative and less than \
             terminationGracePeriodSeconds (30)"
        );
        assert!(hook(json!({"grpc": {"port": 1}})).contains("must specify a handler type"));
    }
}
