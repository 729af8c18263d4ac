//! ClusterTrustBundle. Its certificates are checked by the apiserver, since that takes cryptography.

use serde_json::Value;

use crate::resource::certificate_signing_request::{GROUP, validate_signer_name};
use crate::resource::{Column, Resource, Strategy};
use objects::fields::text;
use objects::validation::{FieldError, names, values};

pub fn row() -> Resource {
    Resource::row("ClusterTrustBundle", "clustertrustbundles", BundleStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        // The form depends on the signer.
        .named_by(|_| Vec::new())
        .updating_known_versions()
        .selectable(&["spec.signerName"])
        .columns(vec![
            Column::object_name(),
            Column::new("SignerName", "string", "The signer whose certificates these trust.")
                .at("spec.signerName")
                .or("<none>"),
        ])
}

struct BundleStrategy;

impl Strategy for BundleStrategy {
    fn validate(&self, bundle: &Value) -> Vec<FieldError> {
        let signer = text(bundle, "spec.signerName");
        let mut errors = validate_name(text(bundle, "metadata.name"), signer);
        if !signer.is_empty() {
            errors.extend(validate_signer_name("spec.signerName", signer));
        }
        errors
    }

    fn validate_update(&self, bundle: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(bundle);
        errors.extend(values::unchanged(bundle, old, "spec.signerName"));
        errors
    }
}

/// `example.com:ca:roots` for the signer `example.com/ca`, `roots` without one.
fn validate_name(name: &str, signer: &str) -> Vec<FieldError> {
    const PATH: &str = "metadata.name";
    if name.is_empty() {
        return Vec::new();
    }
    if signer.is_empty() {
        if name.contains(':') {
            let detail = "ClusterTrustBundle without signer name must not have \":\" in its name";
            return vec![FieldError::invalid(PATH, name, detail)];
        }
        return values::form(PATH, name, names::dns1123_subdomain);
    }
    let prefix = format!("{}:", signer.replace('/', ":"));
    match name.strip_prefix(&prefix) {
        Some(rest) => {
            let faults = names::dns1123_subdomain(rest).into_iter();
            faults.map(|fault| FieldError::invalid(PATH, name, fault)).collect()
        }
        None => vec![FieldError::invalid(
            PATH,
            name,
            format!(
                "ClusterTrustBundle for signerName {signer} must be named with prefix {prefix}"
            ),
        )],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_begin_with_the_signer() {
        assert_eq!(validate_name("roots", ""), []);
        assert_eq!(validate_name("example.com:ca:roots", "example.com/ca"), []);
        for (name, signer) in [
            ("roots", "example.com/ca"),
            ("example.com:ca:roots", ""),
            ("Roots", ""),
            ("example.com:ca:R", "example.com/ca"),
        ] {
            assert_eq!(validate_name(name, signer).len(), 1, "{name}");
        }
    }
}
