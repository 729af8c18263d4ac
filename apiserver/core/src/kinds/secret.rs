//! Hooks of Secrets: a warning about a TLS certificate and key that a server could not use.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use objects::fields::{entry, text};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{Error, InconsistentKeys};
use serde_json::Value;
use x509_parser::pem::Pem;

use super::Hooks;

const CERTIFICATE: &str = "CERTIFICATE";
const KEY: &str = "PRIVATE KEY";

pub struct SecretHooks;

impl Hooks for SecretHooks {
    fn warnings(&self, secret: &Value) -> Vec<String> {
        if text(secret, "type") != "kubernetes.io/tls" {
            return Vec::new();
        }
        let data = |key| STANDARD.decode(entry(secret, "data", key).unwrap_or_default());
        let (Ok(certificate), Ok(key)) = (data("tls.crt"), data("tls.key")) else {
            return Vec::new();
        };
        let fault = pair_fault(blocks(&certificate), blocks(&key));
        fault.map(|fault| format!("tls: {fault}")).into_iter().collect()
    }
}

fn blocks(text: &[u8]) -> Vec<Pem> {
    Pem::iter_from_buffer(text).map_while(Result::ok).collect()
}

/// The reason why the two are no pair, in the words of Go's TLS package.
fn pair_fault(certificates: Vec<Pem>, keys: Vec<Pem>) -> Option<String> {
    let labels = |blocks: &[Pem]| {
        let labels: Vec<&str> = blocks.iter().map(|block| block.label.as_str()).collect();
        format!("after skipping PEM blocks of the following types: [{}]", labels.join(" "))
    };
    if !certificates.iter().any(|block| block.label == CERTIFICATE) {
        return Some(match certificates.as_slice() {
            [] => "failed to find any PEM data in certificate input".to_owned(),
            [key] if key.label.ends_with(KEY) => {
                "failed to find certificate PEM data in certificate input, but did find a private \
                 key; PEM inputs may have been switched"
                    .to_owned()
            }
            others => format!(
                "failed to find \"{CERTIFICATE}\" PEM block in certificate input {}",
                labels(others)
            ),
        });
    }
    let Some(key) = keys.iter().find(|block| block.label.ends_with(KEY)) else {
        return Some(match keys.as_slice() {
            [] => "failed to find any PEM data in key input".to_owned(),
            [one] if one.label == CERTIFICATE => {
                "found a certificate rather than a key in the PEM for the private key".to_owned()
            }
            others => format!(
                "failed to find PEM block with type ending in \"{KEY}\" in key input {}",
                labels(others)
            ),
        });
    };
    let Ok(key) = PrivateKeyDer::try_from(key.contents.clone()) else {
        return Some("failed to parse private key".to_owned());
    };
    let chain = certificates.into_iter().filter(|block| block.label == CERTIFICATE);
    let chain = chain.map(|block| CertificateDer::from(block.contents)).collect();
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    match certs::handshake::certified_key(chain, key, &provider) {
        Ok(_) => None,
        Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => {
            Some("private key does not match public key".to_owned())
        }
        Err(Error::Other(refusal)) => Some(refusal.to_string()),
        Err(error) => Some(format!("the certificate and the key are no pair: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn certificates_and_keys_that_are_no_pair_are_named() {
        let pair = |name| certs::Authority::generate(name).unwrap().pair().clone();
        let (one, other) = (pair("one"), pair("other"));
        let rows = [
            (&one.certificate, &one.key, ""),
            (&one.certificate, &other.key, "tls: private key does not match public key"),
            (
                &one.key,
                &one.certificate,
                "tls: failed to find certificate PEM data in certificate input, but did find a \
                 private key; PEM inputs may have been switched",
            ),
            (
                &one.certificate,
                &one.certificate,
                "tls: found a certificate rather than a key in the PEM for the private key",
            ),
        ];
        for (certificate, key, expected) in rows {
            let data =
                json!({"tls.crt": STANDARD.encode(certificate), "tls.key": STANDARD.encode(key)});
            let mut secret = json!({"type": "kubernetes.io/tls", "data": data});
            assert_eq!(SecretHooks.warnings(&secret).join("\n"), expected);
            secret["type"] = json!("Opaque");
            assert!(SecretHooks.warnings(&secret).is_empty());
        }
        let empty =
            json!({"type": "kubernetes.io/tls", "data": {"tls.crt": "eA==", "tls.key": "eQ=="}});
        let expected = "tls: failed to find any PEM data in certificate input";
        assert_eq!(SecretHooks.warnings(&empty), [expected]);
    }
}
