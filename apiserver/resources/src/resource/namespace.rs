//! Row and strategy of Namespaces.
//!
//! A delete sets the phase Terminating and a deletionTimestamp. The object is removed once the
//! namespace controller has deleted its content and removed `kubernetes` from `spec.finalizers`
//! through `/finalize`.

use serde_json::{Value, json};

use super::{Column, Resource, Strategy, Verb};
use objects::fields::{ensure, entry, items, restore, text};
use objects::validation::{FieldError, names, values};

/// The finalizer that the namespace controller removes.
pub const FINALIZER: &str = "kubernetes";

pub fn row() -> Resource {
    Resource::row("Namespace", "namespaces", NamespaceStrategy)
        .named_by(names::dns1123_label)
        .cluster_scoped()
        .short_names(&["ns"])
        .without(Verb::DeleteCollection)
        .status()
        .sub("finalize", None, &[Verb::Update])
        .selectable(&["status.phase"])
        .columns(vec![
            Column::object_name(),
            Column::new("Status", "string", "Phase of the namespace.").at("status.phase"),
            Column::age(),
        ])
}

struct NamespaceStrategy;

impl Strategy for NamespaceStrategy {
    /// Every namespace has its name as a label, for selectors.
    fn default(&self, namespace: &mut Value) {
        let name = text(namespace, "metadata.name").to_owned();
        if name.is_empty() {
            return; // generateName: the registry asks again once the name is made.
        }
        if let Some(labels) = ensure(namespace, "metadata.labels") {
            labels.insert("kubernetes.io/metadata.name".to_owned(), name.into());
        }
    }

    fn prepare_for_create(&self, namespace: &mut Value) {
        let finalizers = items(namespace, "spec.finalizers");
        if !finalizers.contains(&Value::from(FINALIZER)) {
            let mut finalizers = finalizers.to_vec();
            finalizers.push(FINALIZER.into());
            if let Some(spec) = ensure(namespace, "spec") {
                spec.insert("finalizers".to_owned(), finalizers.into());
            }
        }
        namespace["status"] = json!({"phase": "Active"});
    }

    fn prepare_for_update(&self, namespace: &mut Value, old: &Value) {
        restore(namespace, old, "spec");
    }

    /// `/finalize` changes the finalizers, and metadata as any update.
    fn prepare_for_subresource(&self, _name: &str, namespace: &mut Value, old: &Value) {
        restore(namespace, old, "status");
    }

    fn validate_subresource(
        &self,
        _name: &str,
        namespace: &Value,
        _old: &Value,
    ) -> Vec<FieldError> {
        self.validate(namespace)
    }

    fn validate(&self, namespace: &Value) -> Vec<FieldError> {
        let errors = validate_pod_security(namespace);
        if !errors.is_empty() {
            return errors; // As upstream, where admission refuses them.
        }
        let finalizers = items(namespace, "spec.finalizers").iter().filter_map(Value::as_str);
        finalizers.flat_map(validate_finalizer).collect()
    }

    fn validate_status_update(&self, namespace: &Value, _old: &Value) -> Vec<FieldError> {
        let deleting = !text(namespace, "metadata.deletionTimestamp").is_empty();
        let phase = text(namespace, "status.phase");
        let detail = match (phase, deleting) {
            ("Active", false) | ("Terminating", true) => return Vec::new(),
            (_, true) => "may only be 'Terminating' if `deletionTimestamp` is not empty",
            (_, false) => "may only be 'Active' if `deletionTimestamp` is empty",
        };
        vec![FieldError::invalid("status.Phase", phase, detail)]
    }
}

fn validate_finalizer(finalizer: &str) -> Vec<FieldError> {
    const PATH: &str = "spec.finalizers";
    let mut errors = values::form(PATH, finalizer, names::qualified_name);
    if errors.is_empty() && !finalizer.contains('/') && finalizer != FINALIZER {
        let detail = "name is neither a standard finalizer name nor is it fully qualified";
        errors.push(FieldError::invalid(PATH, finalizer, detail));
    }
    errors
}

/// Validates the labels that set the pod security standard of the namespace.
fn validate_pod_security(namespace: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for mode in ["enforce", "audit", "warn"] {
        let label = format!("pod-security.kubernetes.io/{mode}");
        let version = format!("{label}-version");
        let mut check = |label: &str, is_valid: fn(&str) -> bool, detail: &str| {
            if let Some(value) = entry(namespace, "metadata.labels", label)
                && !is_valid(value)
            {
                errors.push(FieldError::invalid(
                    format!("metadata.labels[{label}]"),
                    value,
                    detail,
                ));
            }
        };
        let is_level = |value: &str| matches!(value, "privileged" | "baseline" | "restricted");
        check(&label, is_level, "must be one of privileged, baseline, restricted");
        check(&version, is_pod_security_version, "must be \"latest\" or \"v1.x\"");
    }
    errors
}

fn is_pod_security_version(version: &str) -> bool {
    let minor = version.strip_prefix("v1.").unwrap_or_default();
    let is_number = !minor.is_empty() && minor.bytes().all(|digit| digit.is_ascii_digit());
    version == "latest" || is_number && (minor == "0" || !minor.starts_with('0'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn a_new_namespace_is_active_and_held() {
        let mut namespace = json!({"metadata": {"name": "a"}, "spec": {"finalizers": ["x.io/y"]}});
        NamespaceStrategy.default(&mut namespace);
        NamespaceStrategy.prepare_for_create(&mut namespace);
        assert_eq!(
            namespace,
            json!({
                "metadata": {"name": "a", "labels": {"kubernetes.io/metadata.name": "a"}},
                "spec": {"finalizers": ["x.io/y", "kubernetes"]},
                "status": {"phase": "Active"}})
        );
    }

    #[test]
    fn updates_keep_the_finalizers() {
        let old = json!({"spec": {"finalizers": ["kubernetes"]}});
        let mut new = json!({"spec": {"finalizers": []}});
        NamespaceStrategy.prepare_for_update(&mut new, &old);
        assert_eq!(new, old);
    }

    #[test]
    fn labels_and_finalizers_are_checked() {
        let check = |label: &str, value: &str| {
            let label = format!("pod-security.kubernetes.io/{label}");
            let mut namespace = json!({"metadata": {"labels": {}}});
            namespace["metadata"]["labels"][label] = value.into();
            aggregate(&NamespaceStrategy.validate(&namespace))
        };
        for (label, value) in
            [("enforce", "baseline"), ("warn-version", "latest"), ("audit-version", "v1.30")]
        {
            assert_eq!(check(label, value), "[]");
        }
        assert_eq!(
            check("enforce", "strict"),
            "metadata.labels[pod-security.kubernetes.io/enforce]: Invalid value: \"strict\": must \
             be one of privileged, baseline, restricted"
        );
        assert!(check("enforce-version", "1.30").ends_with("must be \"latest\" or \"v1.x\""));
        let namespace = json!({"spec": {"finalizers": ["kubernetes", "example.com/x", "bad"]}});
        assert_eq!(
            aggregate(&NamespaceStrategy.validate(&namespace)),
            "spec.finalizers: Invalid value: \"bad\": name is neither a standard finalizer name nor \
             is it fully qualified"
        );
    }

    #[test]
    fn the_phase_follows_the_deletion() {
        let check = |deleted: bool, phase: &str| {
            let time = if deleted { "2026-01-01T00:00:00Z" } else { "" };
            let namespace =
                json!({"metadata": {"deletionTimestamp": time}, "status": {"phase": phase}});
            NamespaceStrategy.validate_status_update(&namespace, &namespace).is_empty()
        };
        assert!(check(false, "Active") && check(true, "Terminating"));
        assert!(!check(true, "Active") && !check(false, "Terminating") && !check(false, "Gone"));
    }
}
