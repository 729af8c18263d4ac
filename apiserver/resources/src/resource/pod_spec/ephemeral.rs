//! Validation of claims that are made for a pod and go with it.

use serde_json::Value;

use super::super::groups::core::validate_claim_spec;
use crate::resource::checks;
use objects::fields::at;
use objects::validation::{FieldError, names};

/// Validates a claim that is made for the pod, with the name of the pod and of the volume at `path`.
pub(super) fn validate(source: &Value, volume: &str, pod: &str, path: &str) -> Vec<FieldError> {
    let here = format!("{path}.ephemeral.volumeClaimTemplate");
    let mut errors = Vec::new();
    match at(source, "volumeClaimTemplate") {
        None => errors.push(FieldError::required(here, "")),
        Some(claim) => {
            errors.extend(checks::template_metadata(claim, &here));
            let spec = at(claim, "spec").unwrap_or(&Value::Null);
            errors.extend(validate_claim_spec(spec, &format!("{here}.spec")));
        }
    }
    if !pod.is_empty() && !volume.is_empty() {
        let claim = format!("{pod}-{volume}");
        for fault in names::dns1123_subdomain(&claim) {
            let detail = format!("PVC name {claim:?}: {fault}");
            errors.push(FieldError::invalid(format!("{path}.name"), volume, detail));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn templates() {
        let check = |metadata: Value, pod: &str| {
            let source = json!({"volumeClaimTemplate": {"metadata": metadata, "spec": {
                "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}});
            aggregate(&validate(&source, "data", pod, "v"))
        };
        assert_eq!(check(json!({"labels": {"a": "b"}}), "web"), "[]");
        assert_eq!(
            check(json!({"name": "x"}), "web"),
            "v.ephemeral.volumeClaimTemplate.metadata.name: Forbidden: cannot be set"
        );
        let long = check(json!({}), &"a".repeat(250));
        assert!(long.starts_with("v.name: Invalid value: \"data\": PVC name"), "{long}");
        assert_eq!(
            aggregate(&validate(&json!({}), "data", "", "v")),
            "v.ephemeral.volumeClaimTemplate: Required value"
        );
    }
}
