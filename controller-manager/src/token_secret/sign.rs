//! Tokens signed here, with `--service-account-private-key-file`, in kube-controller-manager's format.

use certs::TokenKeys;
use serde_json::json;

use crate::objects::Light;

pub fn token(
    keys: &TokenKeys,
    account: &impl Light,
    secret: &str,
) -> Result<String, certs::x509::Error> {
    let claims = json!({
        "iss": "kubernetes/serviceaccount",
        "sub": format!("system:serviceaccount:{}:{}", account.namespace(), account.name()),
        "kubernetes.io/serviceaccount/namespace": account.namespace(),
        "kubernetes.io/serviceaccount/secret.name": secret,
        "kubernetes.io/serviceaccount/service-account.name": account.name(),
        "kubernetes.io/serviceaccount/service-account.uid": account.uid(),
    });
    keys.issue(&claims)
}
