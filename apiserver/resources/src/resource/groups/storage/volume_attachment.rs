//! VolumeAttachment.

use serde_json::{Value, json};

use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, has, text};
use objects::validation::{FieldError, names, values};

const MAX_ATTACHER_BYTES: usize = 63;

pub fn row() -> Resource {
    Resource::row("VolumeAttachment", "volumeattachments", AttachmentStrategy)
        .in_group("storage.k8s.io")
        .cluster_scoped()
        .returning_deleted()
        .updating_known_versions()
        .status()
        .status_keeps_metadata()
        .columns(vec![
            Column::object_name(),
            Column {
                format: "name".into(),
                ..Column::new("Attacher", "string", "The driver that attaches.").at("spec.attacher")
            },
            Column::new("PV", "string", "The volume.").at("spec.source.persistentVolumeName"),
            Column::new("Node", "string", "The node.").at("spec.nodeName"),
            Column::new("Attached", "boolean", "True if the volume is attached.")
                .at("status.attached"),
            Column::age(),
        ])
}

struct AttachmentStrategy;

impl Strategy for AttachmentStrategy {
    fn prepare_for_create(&self, attachment: &mut Value) {
        attachment["status"] = json!({"attached": false});
    }

    fn validate(&self, attachment: &Value) -> Vec<FieldError> {
        let mut errors = validate_attacher(text(attachment, "spec.attacher"));
        errors.extend(validate_source(attachment));
        let node = text(attachment, "spec.nodeName");
        errors.extend(values::form("spec.nodeName", node, names::dns1123_subdomain));
        errors
    }

    fn validate_update(&self, attachment: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(attachment);
        // Upstream shows null here.
        errors.extend(
            values::unchanged(attachment, old, "spec")
                .map(|error| FieldError { value: Some(Value::Null), ..error }),
        );
        errors
    }

    fn validate_status_update(&self, attachment: &Value, _old: &Value) -> Vec<FieldError> {
        const MAX_MESSAGE_BYTES: usize = 1024;
        let mut errors = Vec::new();
        for path in ["status.attachError", "status.detachError"] {
            let Some(error) = at(attachment, path) else { continue };
            errors.extend(checks::max_bytes(
                format!("{path}.message"),
                text(error, "message"),
                MAX_MESSAGE_BYTES,
            ));
            errors.extend(checks::within(
                error,
                "errorCode",
                path,
                0..,
                "must be between 0 and 2147483647, inclusive",
            ));
        }
        errors
    }
}

fn validate_attacher(attacher: &str) -> Vec<FieldError> {
    const PATH: &str = "spec.attacher";
    if attacher.is_empty() {
        return vec![FieldError::required(PATH, "")];
    }
    let mut errors = values::form(PATH, attacher, names::caseless_subdomain);
    if attacher.len() > MAX_ATTACHER_BYTES {
        let detail = format!("may not be more than {MAX_ATTACHER_BYTES} characters");
        errors.push(FieldError { detail, ..FieldError::too_long(PATH, MAX_ATTACHER_BYTES) });
    }
    errors
}

fn validate_source(attachment: &Value) -> Vec<FieldError> {
    const DETAIL: &str = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
    const NAME: &str = "spec.source.persistentVolumeName";
    let inline = has(attachment, "spec.source.inlineVolumeSpec");
    let Some(volume) = at(attachment, NAME).and_then(Value::as_str) else {
        let missing = FieldError::required("spec.source", DETAIL);
        return if inline { Vec::new() } else { vec![missing] };
    };
    if inline {
        return vec![FieldError::forbidden("spec.source", DETAIL)];
    }
    let mut errors = Vec::new();
    if volume.is_empty() {
        errors.push(FieldError::required(NAME, "must specify non empty persistentVolumeName"));
    }
    errors.extend(values::form(NAME, volume, names::dns1123_subdomain));
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_source_is_needed() {
        let fields = |source: Value| -> Vec<String> {
            let spec = json!({"attacher": "a", "nodeName": "n", "source": source});
            let errors = AttachmentStrategy.validate(&json!({"spec": spec}));
            errors.iter().map(ToString::to_string).collect()
        };
        assert!(fields(json!({"persistentVolumeName": "p"})).is_empty());
        assert!(fields(json!({"inlineVolumeSpec": {}})).is_empty());
        assert!(fields(json!({}))[0].starts_with("spec.source: Required value"));
        let both = json!({"persistentVolumeName": "p", "inlineVolumeSpec": {}});
        assert!(fields(both)[0].starts_with("spec.source: Forbidden"));
    }
}
