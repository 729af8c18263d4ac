//! Hooks of ClusterTrustBundles: the bundle is certificates, each once.

use certs::x509::{self, Certificate};
use objects::fields::text;
use objects::validation::FieldError;
use serde_json::Value;

use super::Hooks;

pub struct BundleHooks;

impl Hooks for BundleHooks {
    fn validate(&self, bundle: &Value) -> Vec<FieldError> {
        // Upstream does not repeat the bundle, which is long.
        let fault = |detail| FieldError::invalid("spec.trustBundle", "<value omitted>", detail);
        validate(text(bundle, "spec.trustBundle")).into_iter().map(fault).collect()
    }

    fn validate_update(&self, bundle: &Value, _old: &Value) -> Vec<FieldError> {
        self.validate(bundle)
    }
}

fn validate(bundle: &str) -> Vec<String> {
    let blocks = x509::decode_pem(bundle).unwrap_or_default();
    if blocks.is_empty() {
        return vec!["at least one trust anchor must be provided".to_owned()];
    }
    let mut faults = Vec::new();
    for (index, block) in blocks.iter().enumerate() {
        if block.label != "CERTIFICATE" {
            faults.push(format!("entry {index} has bad block type: {}", block.label));
        } else if let Err(error) = Certificate::from_der(&block.contents) {
            faults.push(format!("entry {index} does not parse as X.509 certificate: {error}"));
        }
        let is_same = |other: &usize| blocks[*other].contents == block.contents;
        if let Some(first) = (0..index).find(is_same) {
            faults.push(format!("duplicate trust anchor (indices [{first} {index}])"));
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bundle_is_different_certificates() {
        let authority = certs::Authority::generate("roots").unwrap();
        let pem = authority.certificate_pem();
        assert!(validate(pem).is_empty());
        assert_eq!(validate(""), ["at least one trust anchor must be provided"]);
        assert_eq!(validate(&pem.repeat(2)), ["duplicate trust anchor (indices [0 1])"]);
        assert_eq!(validate(&x509::encode_pem("KEY", b"x")), ["entry 0 has bad block type: KEY"]);
        assert_eq!(validate(&x509::encode_pem("CERTIFICATE", b"x")).len(), 1);
    }
}
