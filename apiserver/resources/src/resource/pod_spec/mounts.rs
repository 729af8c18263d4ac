//! Validation of what containers mount: volumes as directories, and claims as block devices.

use std::collections::BTreeSet;

use serde_json::Value;

use super::context::Context;
use super::paths::indexed;
use super::volumes::{validate_descending, validate_no_steps_up};
use crate::resource::checks;
use objects::fields::{at, flag, has, items, text};
use objects::validation::{FieldError, values};

const PROPAGATIONS: [&str; 3] = ["Bidirectional", "HostToContainer", "None"];
const BIND_OPTIONS: [&str; 3] = ["noexec", "nodev", "nosuid"];

/// Validates the mounts of the container at `path`.
pub(super) fn validate(container: &Value, context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut places = BTreeSet::new();
    let devices = items(container, "volumeDevices");
    // Upstream names the list, without an index, in errors about these fields.
    let list = format!("{path}.volumeMounts");
    for (mount, here) in values::each(container, "volumeMounts", path) {
        let invalid = |field: &str, detail: &str| {
            FieldError::invalid(format!("{here}.{field}"), text(mount, field), detail)
        };
        let (name, place) = (text(mount, "name"), text(mount, "mountPath"));
        errors.extend(values::required(mount, "name", &here));
        if !context.volumes.contains_key(name) {
            errors.push(FieldError::not_found(format!("{here}.name"), name));
        }
        errors.extend(values::required(mount, "mountPath", &here));
        if !places.insert(place) {
            errors.push(invalid("mountPath", "must be unique"));
        }
        if devices.iter().any(|device| text(device, "name") == name) {
            errors.push(invalid("name", "must not already exist in volumeDevices"));
        }
        if devices.iter().any(|device| text(device, "devicePath") == place) {
            errors.push(invalid("mountPath", "must not already exist as a path in volumeDevices"));
        }
        errors.extend(validate_descending(text(mount, "subPath"), &format!("{list}.subPath")));
        let expression = text(mount, "subPathExpr");
        if !expression.is_empty() && !text(mount, "subPath").is_empty() {
            errors.push(invalid("subPathExpr", "subPathExpr and subPath are mutually exclusive"));
        }
        errors.extend(validate_descending(expression, &format!("{list}.subPathExpr")));
        errors.extend(validate_propagation(mount, container, &list));
        errors.extend(validate_recursive(mount, &list));
        errors.extend(validate_options(mount, context, &here));
    }
    errors
}

fn validate_propagation(mount: &Value, container: &Value, list: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    errors.extend(values::one_of(mount, "mountPropagation", list, &PROPAGATIONS));
    let is_privileged = flag(container, "securityContext.privileged");
    if text(mount, "mountPropagation") == "Bidirectional" && !is_privileged {
        let detail = "Bidirectional mount propagation is available only to privileged containers";
        errors.push(FieldError::forbidden(format!("{list}.mountPropagation"), detail));
    }
    errors
}

fn validate_recursive(mount: &Value, list: &str) -> Vec<FieldError> {
    const FIELD: &str = "recursiveReadOnly";
    let mut errors = Vec::new();
    if !matches!(text(mount, FIELD), "Enabled" | "IfPossible") {
        let known = ["Disabled", "Enabled", "IfPossible"];
        errors.extend(values::one_of(mount, FIELD, list, &known));
        return errors;
    }
    let mut forbid =
        |detail: &str| errors.push(FieldError::forbidden(format!("{list}.{FIELD}"), detail));
    if !flag(mount, "readOnly") {
        forbid("may only be specified when readOnly is true");
    }
    if has(mount, "mountPropagation") && text(mount, "mountPropagation") != "None" {
        forbid("may only be specified when mountPropagation is None or not specified");
    }
    errors
}

fn validate_options(mount: &Value, context: &Context<'_>, path: &str) -> Vec<FieldError> {
    let options = items(mount, "bindMountOptions");
    let mut errors = Vec::new();
    for (index, option) in options.iter().enumerate() {
        let here = indexed(path, "bindMountOptions", index);
        let name = option.as_str().unwrap_or_default();
        errors.extend(checks::supported(&here, name, &BIND_OPTIONS));
        if options[..index].contains(option) {
            errors.push(FieldError::duplicate(here, name));
        }
    }
    let volume = context.volumes.get(text(mount, "name"));
    if !options.is_empty() && volume.is_some_and(|volume| has(volume, "image")) {
        let detail = "bindMountOptions may not be used with image volumes";
        let path = format!("{path}.bindMountOptions");
        errors.push(FieldError::invalid(path, options.to_vec(), detail));
    }
    errors
}

/// Validates the block devices of the container at `path`.
pub(super) fn validate_devices(
    container: &Value,
    context: &Context<'_>,
    path: &str,
) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (mut names, mut places) = (BTreeSet::new(), BTreeSet::new());
    let mounts = items(container, "volumeMounts");
    for (device, here) in values::each(container, "volumeDevices", path) {
        let invalid = |field: &str, detail: &str| {
            FieldError::invalid(format!("{here}.{field}"), text(device, field), detail)
        };
        let (name, place) = (text(device, "name"), text(device, "devicePath"));
        errors.extend(values::required(device, "name", &here));
        if !name.is_empty() && !names.insert(name) {
            errors.push(invalid("name", "must be unique"));
        }
        match context.volumes.get(name) {
            None => errors.push(FieldError::not_found(format!("{here}.name"), name)),
            Some(volume) if !has(volume, "persistentVolumeClaim") && !has(volume, "ephemeral") => {
                let detail = "can only use volume source type of PersistentVolumeClaim or \
                              Ephemeral for block mode";
                errors.push(invalid("name", detail));
            }
            Some(_) => {}
        }
        errors.extend(values::required(device, "devicePath", &here));
        if places.contains(place) {
            errors.push(invalid("devicePath", "must be unique"));
        }
        if validate_no_steps_up(place, "").is_some() {
            errors.push(invalid("devicePath", "can not contain backsteps ('..')"));
        } else {
            places.insert(place);
        }
        if mounts.iter().any(|mount| text(mount, "name") == name) {
            errors.push(invalid("name", "must not already exist in volumeMounts"));
        }
        if mounts.iter().any(|mount| text(mount, "mountPath") == place) {
            errors.push(invalid("devicePath", "must not already exist as a path in volumeMounts"));
        }
    }
    errors
}

/// Refuses block devices in pods with users of their own: their owners would be wrong.
pub(super) fn forbid_devices(container: &Value, path: &str) -> Option<FieldError> {
    let is_any = at(container, "volumeDevices").is_some();
    is_any.then(|| {
        FieldError::forbidden(format!("{path}.volumeDevices"), "when `hostUsers` is false")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(container: Value) -> String {
        let volumes = [
            ("data", json!({"name": "data", "persistentVolumeClaim": {"claimName": "c"}})),
            ("tmp", json!({"name": "tmp", "emptyDir": {}})),
            ("models", json!({"name": "models", "image": {"reference": "m"}})),
        ];
        let spec = json!({});
        let volumes = volumes.iter().map(|(name, volume)| (*name, volume)).collect();
        let context = Context::new(&spec, volumes);
        let mut errors = validate(&container, &context, "c");
        errors.extend(validate_devices(&container, &context, "c"));
        aggregate(&errors)
    }

    #[test]
    fn mounts() {
        for (mount, wanted) in [
            (json!({"name": "tmp", "mountPath": "/a", "subPath": "b/c"}), "[]"),
            (
                json!({}),
                "[c.volumeMounts[0].name: Required value, c.volumeMounts[0].name: Not found: \"\", \
                 c.volumeMounts[0].mountPath: Required value]",
            ),
            (
                json!({"name": "tmp", "mountPath": "/a", "subPath": "../b"}),
                "c.volumeMounts.subPath: Invalid value: \"../b\": must not contain '..'",
            ),
            (
                json!({"name": "tmp", "mountPath": "/a", "mountPropagation": "Bidirectional"}),
                "c.volumeMounts.mountPropagation: Forbidden: Bidirectional mount propagation is \
                 available only to privileged containers",
            ),
            (
                json!({"name": "tmp", "mountPath": "/a", "recursiveReadOnly": "Enabled"}),
                "c.volumeMounts.recursiveReadOnly: Forbidden: may only be specified when readOnly \
                 is true",
            ),
            (
                json!({"name": "models", "mountPath": "/a", "bindMountOptions": ["noexec", "ro"]}),
                "[c.volumeMounts[0].bindMountOptions[1]: Unsupported value: \"ro\": supported \
                 values: \"noexec\", \"nodev\", \"nosuid\", c.volumeMounts[0].bindMountOptions: \
                 Invalid value: [\"noexec\",\"ro\"]: bindMountOptions may not be used with image \
                 volumes]",
            ),
        ] {
            assert_eq!(check(json!({"volumeMounts": [mount]})), wanted);
        }
    }

    #[test]
    fn devices_are_claims_in_places_of_their_own() {
        assert_eq!(
            check(json!({"volumeDevices": [{"name": "data", "devicePath": "/dev/a"}]})),
            "[]"
        );
        assert_eq!(
            check(json!({"volumeDevices": [{"name": "tmp", "devicePath": "/dev/../a"}]})),
            "[c.volumeDevices[0].name: Invalid value: \"tmp\": can only use volume source type of \
             PersistentVolumeClaim or Ephemeral for block mode, c.volumeDevices[0].devicePath: \
             Invalid value: \"/dev/../a\": can not contain backsteps ('..')]"
        );
        assert_eq!(
            check(json!({"volumeDevices": [{"name": "data", "devicePath": "/a"}],
                         "volumeMounts": [{"name": "data", "mountPath": "/a"}]})),
            "[c.volumeMounts[0].name: Invalid value: \"data\": must not already exist in \
             volumeDevices, c.volumeMounts[0].mountPath: Invalid value: \"/a\": must not already \
             exist as a path in volumeDevices, c.volumeDevices[0].name: Invalid value: \"data\": \
             must not already exist in volumeMounts, c.volumeDevices[0].devicePath: Invalid value: \
             \"/a\": must not already exist as a path in volumeMounts]"
        );
    }
}
