//! Tokens signed here, with `--service-account-private-key-file`, in kube-controller-manager's format.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use certs::TokenKeys;
use serde_json::json;

use crate::objects::Light;

pub fn token(
    keys: &TokenKeys,
    account: &impl Light,
    secret: &str,
) -> Result<String, certs::x509::Error> {
    let header = json!({"alg": keys.signing().algorithm(), "kid": keys.signing().id()});
    let claims = json!({
        "iss": "kubernetes/serviceaccount",
        "sub": format!("system:serviceaccount:{}:{}", account.namespace(), account.name()),
        "kubernetes.io/serviceaccount/namespace": account.namespace(),
        "kubernetes.io/serviceaccount/secret.name": secret,
        "kubernetes.io/serviceaccount/service-account.name": account.name(),
        "kubernetes.io/serviceaccount/service-account.uid": account.uid(),
    });
    let message = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    Ok(format!("{message}.{}", URL_SAFE_NO_PAD.encode(keys.sign(message.as_bytes())?)))
}
