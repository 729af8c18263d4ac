//! Validation of annotations that have a meaning for pods.

use serde_json::{Map, Value};

use super::paths::every_container;
use super::volumes::validate_descending;
use objects::fields::{at, map, text};
use objects::validation::FieldError;

pub const MIRROR: &str = "kubernetes.io/config.mirror";
pub const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";
pub const SECCOMP_POD: &str = "seccomp.security.alpha.kubernetes.io/pod";
pub const SECCOMP: &str = "container.seccomp.security.alpha.kubernetes.io/";
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// Validates the annotations at `path`.
pub fn validate(annotations: &Map<String, Value>, spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let value = |key: &str| annotations.get(key)?.as_str();
    let invalid = |key: &str, value: &str, detail: &str| {
        FieldError::invalid(format!("{path}[{key}]"), value, detail)
    };
    if let Some(value) = value(MIRROR).filter(|_| text(spec, "nodeName").is_empty()) {
        let detail = "must set spec.nodeName if mirror pod annotation is set";
        errors.push(invalid(MIRROR, value, detail));
    }
    if let Some(cost) = value(DELETION_COST).filter(|cost| !is_cost(cost)) {
        errors.push(invalid(DELETION_COST, cost, "must be a 32bit integer"));
    }
    let texts = || annotations.iter().filter_map(|(key, value)| Some((key, value.as_str()?)));
    for (key, profile) in texts().filter(|(key, _)| *key == SECCOMP_POD || key.starts_with(SECCOMP))
    {
        errors.extend(validate_seccomp(profile, &format!("{path}.{key}")));
    }
    for (key, profile) in texts() {
        let Some(container) = key.strip_prefix(APP_ARMOR) else { continue };
        if !every_container(spec, "").any(|(_, other)| text(other, "name") == container) {
            errors.push(invalid(key, container, "container not found"));
        }
        let is_known = matches!(profile, "" | "runtime/default" | "unconfined");
        if !is_known && !profile.starts_with("localhost/") {
            let detail = format!("invalid AppArmor profile name: {profile:?}");
            errors.push(invalid(key, profile, &detail));
        }
    }
    errors
}

/// True for a decimal number without sign `+` or leading zeros.
fn is_cost(text: &str) -> bool {
    text.parse::<i32>().is_ok() && !text.starts_with('+') && (text == "0" || !text.starts_with('0'))
}

fn validate_seccomp(profile: &str, path: &str) -> Vec<FieldError> {
    match profile {
        "runtime/default" | "docker/default" | "unconfined" => Vec::new(),
        _ => match profile.strip_prefix("localhost/") {
            Some(file) => validate_descending(file, path),
            None => {
                vec![FieldError::invalid(path, profile, "must be a valid seccomp profile")]
            }
        },
    }
}

/// Profiles that a new pod or template names both in an annotation and in a field must be the same.
/// `path` is that of the spec.
pub fn validate_profiles(holder: &Value, path: &str) -> Vec<FieldError> {
    let Some(annotations) = map(holder, "metadata.annotations") else { return Vec::new() };
    let compare = |key: &str, holder: &Value, path: &str, kind: &str| {
        let field = format!("securityContext.{kind}Profile");
        let (annotation, profile) = (annotations.get(key)?.as_str()?, at(holder, &field)?);
        compare_profile(annotation, profile, &kind.to_lowercase(), &format!("{path}.{field}"))
    };
    let spec = at(holder, "spec").unwrap_or(&Value::Null);
    let mut errors = Vec::from_iter(compare(SECCOMP_POD, spec, path, "seccomp"));
    for (start, kind) in [(SECCOMP, "seccomp"), (APP_ARMOR, "appArmor")] {
        for (path, container) in every_container(spec, path) {
            let key = format!("{start}{}", text(container, "name"));
            errors.extend(compare(&key, container, &path, kind));
        }
    }
    errors
}

fn compare_profile(
    annotation: &str,
    profile: &Value,
    kind: &str,
    path: &str,
) -> Option<FieldError> {
    let is_same_type = match text(profile, "type") {
        "Unconfined" => annotation == "unconfined",
        "RuntimeDefault" => matches!(annotation, "runtime/default" | "docker/default"),
        "Localhost" => annotation.starts_with("localhost/"),
        _ => true,
    };
    if !is_same_type {
        let detail = format!("{kind} type in annotation and field must match");
        return Some(FieldError::forbidden(format!("{path}.type"), detail));
    }
    let file = annotation.strip_prefix("localhost/")?;
    let detail = format!("{kind} profile in annotation and field must match");
    (file != text(profile, "localhostProfile"))
        .then(|| FieldError::forbidden(format!("{path}.localhostProfile"), detail))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn values() {
        let spec = json!({"containers": [{"name": "web"}]});
        for (key, value, wanted) in [
            (DELETION_COST, "-10", "[]"),
            (DELETION_COST, "010", "\"010\": must be a 32bit integer"),
            (DELETION_COST, "2147483648", "\"2147483648\": must be a 32bit integer"),
            (MIRROR, "x", "\"x\": must set spec.nodeName if mirror pod annotation is set"),
            (SECCOMP_POD, "localhost/a", "[]"),
            (SECCOMP_POD, "mine", "\"mine\": must be a valid seccomp profile"),
            (&format!("{APP_ARMOR}web"), "localhost/a", "[]"),
            (&format!("{APP_ARMOR}db"), "unconfined", "\"db\": container not found"),
            (
                &format!("{APP_ARMOR}web"),
                "mine",
                "\"mine\": invalid AppArmor profile name: \"mine\"",
            ),
        ] {
            let mut annotations = Map::new();
            annotations.insert(key.to_owned(), value.into());
            let found = aggregate(&self::validate(&annotations, &spec, "a"));
            assert!(found.ends_with(wanted), "{found}");
        }
    }

    #[test]
    fn annotations_and_fields_agree() {
        let check = |value: &str| {
            aggregate(&validate_profiles(
                &json!({"metadata": {"annotations": {SECCOMP_POD: value}},
                    "spec": {"securityContext": {"seccompProfile": {
                        "type": "Localhost", "localhostProfile": "a"}}}}),
                "s",
            ))
        };
        assert_eq!(check("localhost/a"), "[]");
        assert_eq!(
            check("unconfined"),
            "s.securityContext.seccompProfile.type: Forbidden: seccomp type in annotation and field \
             must match"
        );
        assert_eq!(
            check("localhost/b"),
            "s.securityContext.seccompProfile.localhostProfile: Forbidden: seccomp profile in \
             annotation and field must match"
        );
    }
}
