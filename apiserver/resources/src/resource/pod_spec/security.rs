//! Validation of security contexts.

use serde_json::Value;

use super::context::Context;
use super::volumes::validate_descending;
use super::{sysctls, windows};
use crate::resource::checks;
use objects::fields::{at, flag, has, items, text};
use objects::validation::{FieldError, values};

const PROFILES: [&str; 3] = ["Localhost", "RuntimeDefault", "Unconfined"];
/// The longest path that Linux takes.
const PROFILE_MAX_BYTES: usize = 4095;

/// Validates `securityContext` of the spec at `path`.
pub(super) fn validate_pod(spec: &Value, path: &str) -> Vec<FieldError> {
    let Some(context) = at(spec, "securityContext") else { return Vec::new() };
    let path = format!("{path}.securityContext");
    let mut errors = Vec::new();
    for field in ["fsGroup", "runAsUser", "runAsGroup"] {
        errors.extend(validate_id(at(context, field), &format!("{path}.{field}")));
    }
    for (index, group) in items(context, "supplementalGroups").iter().enumerate() {
        errors.extend(validate_id(Some(group), &format!("{path}.supplementalGroups[{index}]")));
    }
    errors.extend(sysctls::validate(spec, &path));
    let policies = ["Always", "OnRootMismatch"];
    errors.extend(values::one_of(context, "fsGroupChangePolicy", &path, &policies));
    errors.extend(validate_seccomp(context, &path));
    errors.extend(windows::validate_options(context, &path));
    errors.extend(validate_app_armor(context, &path));
    let policies = ["Merge", "Strict"];
    errors.extend(values::one_of(context, "supplementalGroupsPolicy", &path, &policies));
    let policies = ["MountOption", "Recursive"];
    errors.extend(values::one_of(context, "seLinuxChangePolicy", &path, &policies));
    errors
}

/// Validates `securityContext` of the container at `path`.
pub(super) fn validate_container(
    container: &Value,
    pod: &Context<'_>,
    path: &str,
) -> Vec<FieldError> {
    let Some(context) = at(container, "securityContext") else { return Vec::new() };
    let path = format!("{path}.securityContext");
    let mut errors = Vec::new();
    for field in ["runAsUser", "runAsGroup"] {
        errors.extend(validate_id(at(context, field), &format!("{path}.{field}")));
    }
    errors.extend(values::one_of(context, "procMount", &path, &["Default", "Unmasked"]));
    let mount = text(context, "procMount");
    if mount == "Unmasked" && !pod.has_own_users() {
        let detail = "`hostUsers` must be false to use `Unmasked`";
        errors.push(FieldError::invalid(format!("{path}.procMount"), mount, detail));
    }
    errors.extend(validate_seccomp(context, &path));
    if at(context, "allowPrivilegeEscalation") == Some(&Value::Bool(false)) {
        errors.extend(validate_escalation(context, &path));
    }
    errors.extend(windows::validate_options(context, &path));
    errors.extend(validate_app_armor(context, &path));
    errors
}

/// Refuses what gives privileges to a container that must not gain any.
fn validate_escalation(context: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut refuse = |what: &str| {
        let detail = format!("cannot set `allowPrivilegeEscalation` to false and {what}");
        errors.push(FieldError::invalid(path, context.clone(), detail));
    };
    if flag(context, "privileged") {
        refuse("`privileged` to true");
    }
    if items(context, "capabilities.add").iter().any(|name| name == "CAP_SYS_ADMIN") {
        refuse("`capabilities.Add` CAP_SYS_ADMIN");
    }
    errors
}

pub(super) fn validate_id(id: Option<&Value>, path: &str) -> Option<FieldError> {
    let id = id?.as_i64()?;
    let detail = "must be between 0 and 2147483647, inclusive";
    (!(0..=i64::from(i32::MAX)).contains(&id)).then(|| FieldError::invalid(path, id, detail))
}

/// Validates the type of a profile, which only with `Localhost` is a file. True if it should be one.
fn validate_type(profile: &Value, field: &str, path: &str) -> (bool, Option<FieldError>) {
    let kind = text(profile, "type");
    let error = match kind {
        "" => {
            let detail = format!("type is required when {field} is set");
            Some(FieldError::required(format!("{path}.type"), detail))
        }
        _ => values::one_of(profile, "type", path, &PROFILES),
    };
    (kind == "Localhost", error)
}

fn validate_seccomp(context: &Value, path: &str) -> Vec<FieldError> {
    let Some(profile) = at(context, "seccompProfile") else { return Vec::new() };
    let path = format!("{path}.seccompProfile");
    let (is_file, error) = validate_type(profile, "seccompProfile", &path);
    let mut errors: Vec<FieldError> = error.into_iter().collect();
    let path = format!("{path}.localhostProfile");
    match (is_file, at(profile, "localhostProfile")) {
        (true, None) => {
            let detail = "must be set when seccomp type is Localhost";
            errors.push(FieldError::required(path, detail));
        }
        (true, Some(file)) => {
            errors.extend(validate_descending(file.as_str().unwrap_or_default(), &path));
        }
        (false, Some(_)) => {
            let detail = "can only be set when seccomp type is Localhost";
            errors.push(FieldError::invalid(path, profile.clone(), detail));
        }
        (false, None) => {}
    }
    errors
}

fn validate_app_armor(context: &Value, path: &str) -> Vec<FieldError> {
    let Some(profile) = at(context, "appArmorProfile") else { return Vec::new() };
    let path = format!("{path}.appArmorProfile");
    let (is_file, error) = validate_type(profile, "appArmorProfile", &path);
    if let Some(error) = error {
        return vec![error];
    }
    let path = format!("{path}.localhostProfile");
    let name = text(profile, "localhostProfile");
    let mut errors = Vec::new();
    if !is_file {
        if has(profile, "localhostProfile") {
            let detail = "can only be set when AppArmor type is Localhost";
            errors.push(FieldError::invalid(path, name, detail));
        }
        return errors;
    }
    if name.trim() != name {
        errors.push(FieldError::invalid(&path, name, "must not be padded with whitespace"));
    } else if name.is_empty() {
        let detail = "must be set when AppArmor type is Localhost";
        errors.push(FieldError::required(&path, detail));
    }
    errors.extend(checks::max_bytes(path, name, PROFILE_MAX_BYTES));
    errors
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn pods() {
        for (context, wanted) in [
            (json!({"runAsUser": 0, "seccompProfile": {"type": "RuntimeDefault"}}), "[]"),
            (
                json!({"fsGroup": -2, "runAsUser": -1}),
                "[c.fsGroup: Invalid value: -2: must be between 0 and 2147483647, inclusive, \
                 c.runAsUser: Invalid value: -1: must be between 0 and 2147483647, inclusive]",
            ),
            (
                json!({"supplementalGroupsPolicy": "All", "seLinuxChangePolicy": "Never"}),
                "[c.supplementalGroupsPolicy: Unsupported value: \"All\": supported values: \
                 \"Merge\", \"Strict\", c.seLinuxChangePolicy: Unsupported value: \"Never\": \
                 supported values: \"MountOption\", \"Recursive\"]",
            ),
            (
                json!({"seccompProfile": {"type": "Localhost"}}),
                "c.seccompProfile.localhostProfile: Required value: must be set when seccomp type \
                 is Localhost",
            ),
            (
                json!({"seccompProfile": {"type": "Localhost", "localhostProfile": "../a"}}),
                "c.seccompProfile.localhostProfile: Invalid value: \"../a\": must not contain '..'",
            ),
            (
                json!({"appArmorProfile": {"type": "Localhost", "localhostProfile": " a"}}),
                "c.appArmorProfile.localhostProfile: Invalid value: \" a\": must not be padded with \
                 whitespace",
            ),
            (
                json!({"appArmorProfile": {}}),
                "c.appArmorProfile.type: Required value: type is required when appArmorProfile is \
                 set",
            ),
        ] {
            let spec = json!({ "securityContext": context });
            assert_eq!(
                aggregate(&validate_pod(&spec, "s")).replace("s.securityContext", "c"),
                wanted
            );
        }
    }

    #[test]
    fn containers_do_not_contradict_themselves() {
        let check = |context: Value, users: Value| {
            let (container, spec) =
                (json!({"securityContext": context}), json!({"hostUsers": users}));
            let pod = Context::new(&spec, BTreeMap::new());
            aggregate(&validate_container(&container, &pod, "c"))
        };
        let own = json!(false);
        assert_eq!(check(json!({"privileged": true}), Value::Null), "[]");
        assert_eq!(check(json!({"procMount": "Unmasked"}), own), "[]");
        assert_eq!(
            check(json!({"procMount": "Unmasked"}), Value::Null),
            "c.securityContext.procMount: Invalid value: \"Unmasked\": `hostUsers` must be false \
             to use `Unmasked`"
        );
        assert!(
            check(json!({"privileged": true, "allowPrivilegeEscalation": false}), Value::Null)
                .ends_with(
                    "cannot set `allowPrivilegeEscalation` to false and `privileged` to true"
                )
        );
    }
}
