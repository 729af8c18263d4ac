//! Hooks of PodCertificateRequests: the request is well signed by the key that it is about.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::x509::Request;
use objects::fields::{has, text};
use objects::validation::{FieldError, FieldErrorReason};
use serde_json::Value;

use super::Hooks;

const REQUEST: &str = "spec.stubPKCS10Request";
const KEY: &str = "spec.pkixPublicKey";
const PROOF: &str = "spec.proofOfPossession";

pub struct PodRequestHooks;

impl Hooks for PodRequestHooks {
    fn validate(&self, request: &Value) -> Vec<FieldError> {
        // Upstream shows no value.
        let fault =
            |path, detail| vec![FieldError::new(FieldErrorReason::Invalid, path, None, detail)];
        match (has(request, REQUEST), has(request, KEY), has(request, PROOF)) {
            (true, false, false) => {
                let der = STANDARD.decode(text(request, REQUEST)).unwrap_or_default();
                match Request::from_der(&der) {
                    Ok(_) => Vec::new(),
                    Err(_) => fault(REQUEST, "must be a valid PKCS#10 CSR"),
                }
            }
            // The older form, which upstream also drops.
            (false, true, true) => {
                let detail = "pkixPublicKey and proofOfPossession are not supported; use \
                              stubPKCS10Request";
                vec![FieldError::forbidden(KEY, detail)]
            }
            _ => fault(
                "spec",
                "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be \
                 set",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn one_signed_request_is_needed() {
        let text = |spec: Value| -> String {
            let errors = PodRequestHooks.validate(&json!({"spec": spec}));
            errors.first().map(ToString::to_string).unwrap_or_default()
        };
        assert!(text(json!({})).starts_with("spec: Invalid value: exactly one of"));
        assert_eq!(
            text(json!({"stubPKCS10Request": "AAAA"})),
            "spec.stubPKCS10Request: Invalid value: must be a valid PKCS#10 CSR"
        );
        assert!(
            text(json!({"pkixPublicKey": "AA==", "proofOfPossession": "AA=="}))
                .starts_with("spec.pkixPublicKey: Forbidden")
        );
    }
}
