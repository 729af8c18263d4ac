//! Tokens in Secrets of type `kubernetes.io/service-account-token`. They do not expire, and hold while
//! the Secret has them.

use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::FutureExt;
use objects::Identity;
use objects::fields::{entry, has, text};
use serde_json::Value;

use super::Authenticator;
use crate::registry::own_write::modify_at;
use crate::registry::{Endpoint, Registry};
use crate::tokens::{Claims, Jws, TokenError};

/// Lifetime that our controller asks for: the longest that a TokenRequest may have.
const UNLIMITED_SECONDS: i64 = 1 << 32;
const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
const INVALID_SINCE: &str = "kubernetes.io/legacy-token-invalid-since";
/// Longest delay of a token's first request of the day.
const LABEL_TIMEOUT: Duration = Duration::from_secs(1);
const INVALIDATED: &str = "service account token has been invalidated";

/// The holder of a token that kube-controller-manager has signed; `None` for another kind of token.
pub async fn authenticate(
    with: Authenticator<'_>,
    token: &str,
) -> Result<Option<Identity>, String> {
    let jws =
        Jws::<Value>::parse(token).filter(|jws| jws.claims["iss"] == "kubernetes/serviceaccount");
    let Some(jws) = jws else { return Ok(None) };
    if !jws.is_signed_by(&with.token_keys.current()) {
        return Err(TokenError::Signature.to_string());
    }
    let registry = with.registry;
    registry.catch_up().await.map_err(|status| status.message)?;
    let claim = |name: &str| text(&jws.claims[format!("kubernetes.io/serviceaccount/{name}")], "");
    let (namespace, name, uid) =
        (claim("namespace"), claim("service-account.name"), claim("service-account.uid"));
    accept(registry, &live(registry, "secrets", namespace, claim("secret.name"))?, token).await?;
    if text(&live(registry, "serviceaccounts", namespace, name)?, "metadata.uid") != uid {
        return Err(INVALIDATED.to_owned());
    }
    Ok(Some(Identity { uid: uid.to_owned(), ..Identity::service_account(namespace, name) }))
}

/// Refuses a token of our own controller that has been replaced in its Secret.
pub async fn check_current(
    registry: &Registry,
    claims: &Claims,
    token: &str,
) -> Result<(), String> {
    let is_unlimited = claims.expires.saturating_sub(claims.issued) == UNLIMITED_SECONDS;
    let Some(bound) = claims.holder.secret.as_ref().filter(|_| is_unlimited) else { return Ok(()) };
    let secret = live(registry, "secrets", &claims.holder.namespace, &bound.name)?;
    if secret["type"] == "kubernetes.io/service-account-token" {
        accept(registry, &secret, token).await
    } else {
        Ok(())
    }
}

fn live(registry: &Registry, plural: &str, namespace: &str, name: &str) -> Result<Value, String> {
    registry
        .cached("", plural, namespace, name)
        .map_err(|damaged| damaged.to_string())?
        .filter(|object| !has(object, "metadata.deletionTimestamp"))
        .ok_or_else(|| INVALIDATED.to_owned())
}

async fn accept(registry: &Registry, secret: &Value, token: &str) -> Result<(), String> {
    let stored = STANDARD.decode(text(secret, "data.token")).unwrap_or_default();
    verify_slices_are_equal(&stored, token.as_bytes()).map_err(|_| INVALIDATED.to_owned())?;
    let today = registry.sources.now().strftime("%F").to_string();
    if entry(secret, "metadata.labels", LAST_USED) != Some(&today) {
        note_use(registry, secret, &today).boxed().await;
    }
    match entry(secret, "metadata.labels", INVALID_SINCE) {
        None | Some("") => Ok(()),
        Some(_) => Err(format!("{INVALIDATED} by the label {INVALID_SINCE} of its Secret")),
    }
}

/// After a failure, the next request tries again.
async fn note_use(registry: &Registry, secret: &Value, today: &str) {
    let Some(kind) = registry.resource("", "secrets") else { return };
    let place = (text(secret, "metadata.namespace"), text(secret, "metadata.name"));
    let label = |secret: &mut Value| secret["metadata"]["labels"][LAST_USED] = today.into();
    let _ = tokio::time::timeout(
        LABEL_TIMEOUT,
        modify_at(registry, &kind, place, Endpoint::Main, &label),
    )
    .await;
}
