//! PodCertificateRequest: a kubelet asks for a certificate of a pod. The request itself is checked
//! by the apiserver, since that takes cryptography.

use serde_json::{Value, json};

use super::pod_certificate_status as status;
use crate::resource::certificate_signing_request::{GROUP, validate_signer_name};
use crate::resource::labels::format_labels;
use crate::resource::{Column, Resource, Strategy};
use objects::fields::{at, map, number, set_default, text};
use objects::validation::{FieldError, names, values};

const SHORTEST_SECONDS: i64 = 3600;
/// 91 days; a day for the signers of Kubernetes.
const LONGEST_SECONDS: i64 = 91 * DAY_SECONDS;
const DAY_SECONDS: i64 = 86_400;
const MAX_UID_BYTES: usize = 128;

pub fn row() -> Resource {
    let column = |name, path, description| Column::new(name, "string", description).at(path);
    Resource::row("PodCertificateRequest", "podcertificaterequests", RequestStrategy)
        .in_group(GROUP)
        .updating_known_versions()
        .status()
        .selectable(&["spec.signerName", "spec.podName", "spec.nodeName"])
        .columns(vec![
            Column::object_name(),
            column("PodName", "spec.podName", "The pod."),
            column("ServiceAccountName", "spec.serviceAccountName", "The pod's account."),
            column("NodeName", "spec.nodeName", "The pod's node."),
            column("SignerName", "spec.signerName", "Who is asked to sign."),
            Column::new("State", "string", "What the request came to.")
                .by(|request, _| status::state(request).into()),
            Column::new("UnverifiedUserAnnotations", "string", "What the pod adds.")
                .by(|request, _| format_labels(request, "spec.unverifiedUserAnnotations").into()),
        ])
}

struct RequestStrategy;

impl Strategy for RequestStrategy {
    fn default(&self, request: &mut Value) {
        set_default(request, "", "spec", json!({}));
        set_default(request, "spec", "maxExpirationSeconds", DAY_SECONDS);
    }

    fn prepare_for_create(&self, request: &mut Value) {
        request["status"] = json!({});
    }

    fn validate(&self, request: &Value) -> Vec<FieldError> {
        const ANNOTATIONS: &str = "spec.unverifiedUserAnnotations";
        let signer = text(request, "spec.signerName");
        let mut errors = validate_signer_name("spec.signerName", signer);
        for (name, uid) in [
            ("spec.podName", "spec.podUID"),
            ("spec.serviceAccountName", "spec.serviceAccountUID"),
            ("spec.nodeName", "spec.nodeUID"),
        ] {
            errors.extend(values::form(name, text(request, name), names::dns1123_subdomain));
            errors.extend(validate_uid(text(request, uid), uid));
        }
        for (key, _) in map(request, ANNOTATIONS).into_iter().flatten() {
            errors.extend(values::form(ANNOTATIONS, &key.to_lowercase(), names::qualified_name));
            if !key.contains('/') {
                let detail = "must be a domain-prefixed key (such as \"acme.io/foo\")";
                errors.push(FieldError::invalid(ANNOTATIONS, key.as_str(), detail));
            }
        }
        let longest =
            if signer.starts_with("kubernetes.io/") { DAY_SECONDS } else { LONGEST_SECONDS };
        let seconds = number(request, "spec.maxExpirationSeconds");
        if !(SHORTEST_SECONDS..=longest).contains(&seconds) {
            let detail = format!("must be in the range [{SHORTEST_SECONDS}, {longest}]");
            errors.push(FieldError::invalid("spec.maxExpirationSeconds", seconds, detail));
        }
        errors
    }

    fn validate_update(&self, request: &Value, old: &Value) -> Vec<FieldError> {
        if at(request, "spec") == at(old, "spec") {
            return Vec::new();
        }
        let shown = at(request, "spec").cloned().unwrap_or_default();
        vec![FieldError::invalid("spec", shown, "field is immutable")]
    }

    fn validate_status_update(&self, request: &Value, old: &Value) -> Vec<FieldError> {
        status::validate(request, old)
    }
}

fn validate_uid(uid: &str, path: &str) -> Option<FieldError> {
    match uid.len() {
        0 => Some(FieldError::invalid(path, "", "must not be empty")),
        1..=MAX_UID_BYTES => None,
        _ => Some(FieldError::too_long(path, MAX_UID_BYTES)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_names_pod_account_and_node() {
        let mut request = json!({"spec": {"signerName": "a.b/c", "podName": "p", "podUID": "1",
            "serviceAccountName": "s", "serviceAccountUID": "2", "nodeName": "n", "nodeUID": "3"}});
        RequestStrategy.default(&mut request);
        assert_eq!(request["spec"]["maxExpirationSeconds"], DAY_SECONDS);
        assert_eq!(RequestStrategy.validate(&request), []);
        let mut odd = request.clone();
        odd["spec"]["nodeUID"] = json!("");
        odd["spec"]["maxExpirationSeconds"] = json!(60);
        assert_eq!(RequestStrategy.validate(&odd).len(), 2);
        assert_eq!(RequestStrategy.validate_update(&odd, &request).len(), 1);
        assert_eq!(RequestStrategy.validate_update(&request, &request), []);
    }
}
