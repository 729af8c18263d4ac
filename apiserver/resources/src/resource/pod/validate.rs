//! Validation of pods: their spec, and what only pods and not templates must have.

use serde_json::Value;

use super::super::pod_spec;
use objects::fields::{at, has, items, map, text};
use objects::validation::FieldError;

/// Validates a new or a changed pod.
pub(super) fn validate(pod: &Value) -> Vec<FieldError> {
    let spec = at(pod, "spec").unwrap_or(&Value::Null);
    let mut errors = Vec::new();
    if let Some(annotations) = map(pod, "metadata.annotations") {
        errors.extend(pod_spec::validate_annotations(annotations, spec, "metadata.annotations"));
    }
    errors.extend(pod_spec::validate(spec, "spec", Some(text(pod, "metadata.name"))));
    if text(spec, "serviceAccountName").is_empty() {
        errors.extend(forbid_tokens(spec));
    }
    for list in ["containers", "initContainers"] {
        for (index, container) in items(spec, list).iter().enumerate() {
            errors.extend(pod_spec::validate_image(container, &format!("spec.{list}[{index}]")));
        }
    }
    errors
}

/// Tokens are those of a service account.
fn forbid_tokens(spec: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (volume_index, volume) in items(spec, "volumes").iter().enumerate() {
        for (index, source) in items(volume, "projected.sources").iter().enumerate() {
            if has(source, "serviceAccountToken") {
                let path = format!(
                    "spec.volumes[{volume_index}].projected.sources[{index}].serviceAccountToken"
                );
                let detail = "must not be specified when serviceAccountName is not set";
                errors.push(FieldError::forbidden(path, detail));
            }
        }
    }
    errors
}

/// Validates what a new pod cannot have.
pub(super) fn validate_new(pod: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if !items(pod, "spec.ephemeralContainers").is_empty() {
        errors.push(FieldError::forbidden("spec.ephemeralContainers", "cannot be set on create"));
    }
    if !text(pod, "spec.nodeName").is_empty() && !items(pod, "spec.schedulingGates").is_empty() {
        let detail = "cannot be set until all schedulingGates have been cleared";
        errors.push(FieldError::forbidden("spec.nodeName", detail));
    }
    errors.extend(pod_spec::validate_profiles(pod, "spec"));
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn pods_have_more_rules_than_templates() {
        for (extra, wanted) in [
            (json!({}), "[]"),
            (
                json!({"containers": [{"name": "a", "image": " i "}]}),
                "spec.containers[0].image: Invalid value: \" i \": must not have leading or trailing \
                 whitespace",
            ),
            (
                json!({"volumes": [{"name": "t", "projected": {"sources": [
                    {"serviceAccountToken": {"path": "t"}}]}}]}),
                "spec.volumes[0].projected.sources[0].serviceAccountToken: Forbidden: must not be \
                 specified when serviceAccountName is not set",
            ),
            (
                json!({"nodeName": "n", "schedulingGates": [{"name": "g"}]}),
                "spec.nodeName: Forbidden: cannot be set until all schedulingGates have been cleared",
            ),
        ] {
            let mut pod = json!({"metadata": {"name": "p"}, "spec": {
                "containers": [{"name": "a", "image": "i"}]}});
            objects::patch::merge_into(&mut pod["spec"], &extra);
            pod_spec::default_pod(&mut pod["spec"]);
            pod_spec::default_spec(&mut pod["spec"]);
            let mut errors = validate(&pod);
            errors.extend(validate_new(&pod));
            assert_eq!(aggregate(&errors), wanted);
        }
    }
}
