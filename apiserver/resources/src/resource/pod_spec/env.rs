//! Validation of environment variables.

use serde_json::Value;

use super::paths::{every_container, indexed};
use super::references;
use super::volumes::validate_no_steps_up;
use crate::resource::checks;
use objects::fields::{at, has, items, text};
use objects::validation::{FieldError, names, values};

const SOURCES: [&str; 5] =
    ["fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef"];

const FIELDS: [&str; 9] = [
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];

/// Validates `env` and `envFrom` of the container at `path`.
pub(super) fn validate(container: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (variable, here) in values::each(container, "env", path) {
        errors.extend(values::required_form(variable, "name", &here, names::env_var_name));
        errors.extend(validate_source(variable, &format!("{here}.valueFrom")));
    }
    for (index, source) in items(container, "envFrom").iter().enumerate() {
        errors.extend(validate_bulk_source(source, path, index));
    }
    errors
}

fn validate_source(variable: &Value, path: &str) -> Vec<FieldError> {
    let Some(source) = at(variable, "valueFrom") else { return Vec::new() };
    let mut errors = Vec::new();
    let mut count = 0;
    for kind in SOURCES {
        let Some(reference) = at(source, kind) else { continue };
        count += 1;
        let path = format!("{path}.{kind}");
        errors.extend(match kind {
            "fieldRef" => references::validate_field(reference, &FIELDS, &path),
            "resourceFieldRef" => references::validate_resource(reference, false, &path),
            "fileKeyRef" => validate_file_key(reference, &path),
            _ => validate_key(reference, &path),
        });
    }
    let detail = if count == 0 {
        "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or \
         `fileKeyRef`"
    } else if !text(variable, "value").is_empty() {
        "may not be specified when `value` is not empty"
    } else if count > 1 {
        "may not have more than one field specified at a time"
    } else {
        return errors;
    };
    errors.push(FieldError::invalid(path, "", detail));
    errors
}

/// Validates a key of a ConfigMap or Secret.
fn validate_key(reference: &Value, path: &str) -> Vec<FieldError> {
    let name = text(reference, "name");
    let mut errors = values::form(format!("{path}.name"), name, names::dns1123_subdomain);
    errors.extend(values::required_form(reference, "key", path, names::config_key));
    errors
}

/// Validates a key of a file with variables.
fn validate_file_key(reference: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = values::required_form(reference, "key", path, names::env_var_name);
    errors.extend(values::required_form(reference, "volumeName", path, names::dns1123_label));
    errors.extend(values::required(reference, "path", path));
    errors.extend(validate_no_steps_up(text(reference, "path"), &format!("{path}.path")));
    errors
}

/// Files with variables are in volumes of type `emptyDir`. `path` is that of the spec.
pub(super) fn validate_file_volumes(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (container_path, container) in every_container(spec, path) {
        for (index, variable) in items(container, "env").iter().enumerate() {
            let Some(file) = at(variable, "valueFrom.fileKeyRef") else { continue };
            let name = text(file, "volumeName");
            let here = indexed(&container_path, "env", index);
            let here = format!("{here}.valueFrom.fileKeyRef.volumeName");
            let volume = items(spec, "volumes").iter().rfind(|volume| text(volume, "name") == name);
            match volume {
                None => errors.push(FieldError::not_found(here, name)),
                Some(volume) if !has(volume, "emptyDir") => {
                    let detail = "referenced volume must be of type emptyDir";
                    errors.push(FieldError::invalid(here, name, detail));
                }
                Some(_) => {}
            }
        }
    }
    errors
}

/// Validates an element of `envFrom` of the container at `path`.
fn validate_bulk_source(source: &Value, path: &str, index: usize) -> Vec<FieldError> {
    let here = indexed(path, "envFrom", index);
    let mut errors = checks::form_if_set(source, "prefix", &here, names::env_var_name);
    let mut count = 0;
    for kind in ["configMapRef", "secretRef"] {
        let Some(reference) = at(source, kind) else { continue };
        count += 1;
        let path = format!("{here}.{kind}");
        errors.extend(values::required_form(reference, "name", &path, names::dns1123_subdomain));
    }
    let detail = match count {
        0 => "must specify one of: `configMapRef` or `secretRef`",
        1 => return errors,
        _ => "may not have more than one field specified at a time",
    };
    // Upstream names the list in these errors.
    errors.push(FieldError::invalid(format!("{path}.envFrom"), "", detail));
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn variables() {
        for (variable, wanted) in [
            (json!({"name": "A", "value": "b"}), "[]"),
            (json!({"value": "b"}), "c.env[0].name: Required value"),
            (
                json!({"name": "A=B"}),
                "c.env[0].name: Invalid value: \"A=B\": a valid environment variable name must \
                 consist only of printable ASCII characters other than '='",
            ),
            (
                json!({"name": "A", "valueFrom": {}}),
                "c.env[0].valueFrom: Invalid value: \"\": must specify one of: `fieldRef`, \
                 `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`",
            ),
            (
                json!({"name": "A", "value": "x",
                       "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}),
                "c.env[0].valueFrom: Invalid value: \"\": may not be specified when `value` is not \
                 empty",
            ),
            (
                json!({"name": "A", "valueFrom": {"secretKeyRef": {"name": "s"}}}),
                "c.env[0].valueFrom.secretKeyRef.key: Required value",
            ),
            (
                json!({"name": "A", "valueFrom": {
                    "fileKeyRef": {"key": "A", "volumeName": "v", "path": "../a"}}}),
                "c.env[0].valueFrom.fileKeyRef.path: Invalid value: \"../a\": must not contain '..'",
            ),
        ] {
            assert_eq!(aggregate(&validate(&json!({"env": [variable]}), "c")), wanted);
        }
    }

    #[test]
    fn whole_maps() {
        for (source, wanted) in [
            (json!({"configMapRef": {"name": "m"}, "prefix": "A_"}), "[]"),
            (
                json!({}),
                "c.envFrom: Invalid value: \"\": must specify one of: `configMapRef` or \
                 `secretRef`",
            ),
            (json!({"secretRef": {}}), "c.envFrom[0].secretRef.name: Required value"),
            (
                json!({"secretRef": {"name": "s"}, "configMapRef": {"name": "m"}}),
                "c.envFrom: Invalid value: \"\": may not have more than one field specified at a \
                 time",
            ),
        ] {
            assert_eq!(aggregate(&validate(&json!({"envFrom": [source]}), "c")), wanted);
        }
    }

    #[test]
    fn files_with_variables_are_in_empty_directories() {
        let spec = |volume: Value| {
            json!({"volumes": [volume], "containers": [
                {"env": [{"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v"}}}]}]})
        };
        let check = |volume| aggregate(&validate_file_volumes(&spec(volume), "s"));
        const PATH: &str = "s.containers[0].env[0].valueFrom.fileKeyRef.volumeName";
        assert_eq!(check(json!({"name": "v", "emptyDir": {}})), "[]");
        assert_eq!(
            check(json!({"name": "v", "hostPath": {}})),
            format!("{PATH}: Invalid value: \"v\": referenced volume must be of type emptyDir")
        );
        assert_eq!(check(json!({"name": "w"})), format!("{PATH}: Not found: \"v\""));
    }
}
