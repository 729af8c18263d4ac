//! Tokens in Secrets of type `kubernetes.io/service-account-token`. They do not expire, and hold while
//! the Secret has them.

use api::Identity;
use api::resource::fields::{has, text};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::registry::Registry;
use crate::state::State;
use crate::tokens::{Claims, Jws, TokenError};

/// Lifetime that our controller asks for: the longest that a TokenRequest may have.
const UNLIMITED_SECONDS: i64 = 1 << 32;
const INVALIDATED: &str = "service account token has been invalidated";

/// The holder of a token that kube-controller-manager has signed; `None` for another kind of token.
pub async fn authenticate(state: &State, token: &str) -> Result<Option<Identity>, String> {
    let jws =
        Jws::<Value>::parse(token).filter(|jws| jws.claims["iss"] == "kubernetes/serviceaccount");
    let Some(jws) = jws else { return Ok(None) };
    if !jws.is_signed_by(&state.token_keys.current()) {
        return Err(TokenError::Signature.to_string());
    }
    let registry = &state.registry;
    registry.catch_up().await.map_err(|status| status.message)?;
    let claim = |name: &str| text(&jws.claims[format!("kubernetes.io/serviceaccount/{name}")], "");
    let (namespace, name, uid) =
        (claim("namespace"), claim("service-account.name"), claim("service-account.uid"));
    holds(&live(registry, "secrets", namespace, claim("secret.name"))?, token)?;
    if text(&live(registry, "serviceaccounts", namespace, name)?, "metadata.uid") != uid {
        return Err(INVALIDATED.to_owned());
    }
    Ok(Some(Identity { uid: uid.to_owned(), ..Identity::service_account(namespace, name) }))
}

/// Refuses a token of our own controller that has been replaced in its Secret.
pub fn check_current(registry: &Registry, claims: &Claims, token: &str) -> Result<(), String> {
    let is_unlimited = claims.expires.saturating_sub(claims.issued) == UNLIMITED_SECONDS;
    let Some(bound) = claims.holder.secret.as_ref().filter(|_| is_unlimited) else { return Ok(()) };
    let secret = live(registry, "secrets", &claims.holder.namespace, &bound.name)?;
    if secret["type"] == "kubernetes.io/service-account-token" {
        holds(&secret, token)
    } else {
        Ok(())
    }
}

fn live(registry: &Registry, plural: &str, namespace: &str, name: &str) -> Result<Value, String> {
    registry
        .resource("", plural)
        .and_then(|kind| kind.cache.get(&kind.suffix(namespace, name))?.object())
        .filter(|object| !has(object, "metadata.deletionTimestamp"))
        .ok_or_else(|| INVALIDATED.to_owned())
}

fn holds(secret: &Value, token: &str) -> Result<(), String> {
    let stored = STANDARD.decode(text(secret, "data.token")).unwrap_or_default();
    verify_slices_are_equal(&stored, token.as_bytes()).map_err(|_| INVALIDATED.to_owned())
}
