//! The content of `cluster-info`: a kubeconfig, and a signature of it by each token. A machine that has
//! only a token recognizes its cluster by that.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::jwt::{Algorithm, SigningKey, sign_detached};
use client::light::Secret;
use jiff::Timestamp;

use super::plan::deletion_time;
use crate::objects::{BootstrapToken, Light};

/// Annotation of a `cluster-info` whose authority is replaced when the cluster's rolls over.
pub const FOLLOWS_AUTHORITY: &str = "coracle.dev/follows-authority";
const PREFIX: &str = "jws-kubeconfig-";

/// The key and value of a token's signature: a JWS without its payload.
pub fn sign_cluster_info(kubeconfig: &str, id: &str, secret: &str) -> (String, String) {
    let key = Algorithm::named("HS256").and_then(|hmac| SigningKey::new(hmac, secret.as_bytes()));
    let signature = key.and_then(|key| sign_detached(&key, id, kubeconfig.as_bytes()).ok());
    (format!("{PREFIX}{id}"), signature.expect("an HMAC takes any secret and any text"))
}

/// The data that the ConfigMap should have.
pub fn plan(
    mut data: BTreeMap<String, String>,
    authority: Option<&str>,
    tokens: &[Arc<BootstrapToken>],
    now: Timestamp,
) -> BTreeMap<String, String> {
    let Some(mut kubeconfig) = data.remove("kubeconfig") else { return data };
    let mut words =
        kubeconfig.split_whitespace().skip_while(|word| *word != "certificate-authority-data:");
    if let Some((old, new)) = words.nth(1).zip(authority) {
        kubeconfig = kubeconfig.replace(old, &STANDARD.encode(new));
    }
    data.retain(|key, _| !key.starts_with(PREFIX));
    let live = tokens.iter().filter(|token| deletion_time(token).is_none_or(|end| now < end));
    data.extend(live.filter_map(|token| signature(&kubeconfig, token)));
    data.insert("kubeconfig".to_owned(), kubeconfig);
    data
}

fn signature(kubeconfig: &str, token: &Secret) -> Option<(String, String)> {
    let field = |key: &str| str::from_utf8(&token.data.get(key)?.0).ok();
    let (id, secret) = (field("token-id")?, field("token-secret")?);
    let signs = field("usage-bootstrap-signing")? == "true"
        && token.name().strip_prefix("bootstrap-token-")? == id;
    signs.then(|| sign_cluster_info(kubeconfig, id, secret))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn token(id: &str, signs: &str, expiration: &str) -> Arc<BootstrapToken> {
        let data = [
            ("token-id", id),
            ("token-secret", "s"),
            ("usage-bootstrap-signing", signs),
            ("expiration", expiration),
        ];
        let data = BTreeMap::from(data.map(|(key, value)| (key, STANDARD.encode(value))));
        serde_json::from_value(
            json!({"metadata": {"name": format!("bootstrap-token-{id}")}, "data": data}),
        )
        .unwrap()
    }

    #[test]
    fn live_signing_tokens_sign_the_current_authority() {
        let (past, future) = ("1960-01-01T00:00:00Z", "2000-01-01T00:00:00Z");
        let tokens =
            [token("a", "true", future), token("b", "false", future), token("c", "true", past)];
        let data =
            json!({"kubeconfig": "certificate-authority-data: b2xk", "jws-kubeconfig-gone": ""});
        let data = plan(
            serde_json::from_value(data).unwrap(),
            Some("new"),
            &tokens,
            Timestamp::UNIX_EPOCH,
        );
        // Signed with Python's hmac.
        let signature =
            "eyJhbGciOiJIUzI1NiIsImtpZCI6ImEifQ..lNVVcGxOioTykk1JYL6CLraBwDfn8ZQGR47pUoMpUIE";
        assert_eq!(
            json!(data),
            json!({"kubeconfig": "certificate-authority-data: bmV3", "jws-kubeconfig-a": signature})
        );
    }
}
