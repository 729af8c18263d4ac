//! Documents with which other services verify tokens: OpenID Connect discovery and the key set.

use base::order::Order;
use certs::{TokenKey, TokenKeys};
use serde_json::{Value, json};

use super::Issuer;

pub const KEY_SET_PATH: &str = "/openid/v1/jwks";

/// `address` is the `host:port` at which the key set can be read.
pub fn configuration(keys: &TokenKeys, issuer: &Issuer, address: &str) -> Value {
    let mut algorithms: Vec<&str> = keys.all().iter().map(TokenKey::algorithm).collect();
    algorithms.order();
    algorithms.dedup();
    let own = format!("https://{address}{KEY_SET_PATH}");
    json!({
        "issuer": issuer.name,
        "jwks_uri": issuer.key_set_url.as_ref().unwrap_or(&own),
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": algorithms,
    })
}

pub fn key_set(keys: &TokenKeys) -> Value {
    json!({"keys": keys.all().iter().map(TokenKey::jwk).collect::<Vec<_>>()})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verifier_finds_issuer_and_keys() {
        let keys = TokenKeys::generate().unwrap();
        let configuration = configuration(&keys, &Issuer::default(), "192.0.2.1:6443");
        assert_eq!(configuration["jwks_uri"], "https://192.0.2.1:6443/openid/v1/jwks");
        assert_eq!(configuration["id_token_signing_alg_values_supported"], json!(["ES256"]));
        let key = &key_set(&keys)["keys"][0];
        assert_eq!(
            (&key["kty"], &key["crv"], &key["use"]),
            (&json!("EC"), &json!("P-256"), &json!("sig"))
        );
        assert_eq!(key["kid"], keys.signing().id());
    }
}
