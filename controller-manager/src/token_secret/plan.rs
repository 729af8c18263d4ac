//! The content that a token Secret should have.

use client::light::{Secret, ServiceAccount};
use k8s_openapi::ByteString;

use crate::objects::Light;

pub const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

/// False for a later account of the same name.
pub fn belongs_to(secret: &Secret, account: &ServiceAccount) -> bool {
    secret.annotation(ACCOUNT_UID).is_none_or(|uid| uid.is_empty() || uid == account.uid())
}

pub fn lacks_token(secret: &Secret) -> bool {
    secret.data.get("token").is_none_or(|token| token.0.is_empty())
}

/// The Secret with all that is given.
pub fn filled(
    secret: &Secret,
    uid: &str,
    token: Option<String>,
    authority: Option<String>,
) -> Secret {
    let mut filled = secret.clone();
    filled.metadata.annotations.get_or_insert_default().insert(ACCOUNT_UID.into(), uid.into());
    let namespace = secret.metadata.namespace.clone();
    for (key, value) in [("token", token), ("ca.crt", authority), ("namespace", namespace)] {
        let entry = value.map(|value| (key.to_owned(), ByteString(value.into_bytes())));
        filled.data.extend(entry);
    }
    filled
}
