//! The order in which credentials are tried.

use certs::LiveTokenKeys;
use http::HeaderMap;
use objects::Identity;
use resources::Status;

use super::user::authenticated;
use super::{Authentication, bearer, bootstrap_token, service_account, token_secret};
use crate::registry::Registry;

const INVALID: &str = "invalid bearer token";

/// Everything that credentials are checked against.
#[derive(Clone, Copy)]
pub struct Authenticator<'a> {
    pub settings: &'a Authentication,
    pub registry: &'a Registry,
    pub token_keys: &'a LiveTokenKeys,
}

/// The identity of a request without a certificate. 401 for a token that is not valid.
pub async fn authenticate(
    with: Authenticator<'_>,
    headers: &HeaderMap,
    path: &str,
) -> Result<Identity, Status> {
    let Some(token) = bearer::token(headers) else {
        if !with.settings.anonymous.includes(path) {
            return Err(Status::unauthorized());
        }
        return Ok(Identity::new("system:anonymous", &["system:unauthenticated"]));
    };
    match Box::pin(authenticate_token(with, &token, &[])).await {
        Ok(holder) => Ok(holder.identity),
        Err(refusal) => {
            tracing::debug!(refusal, "a token was refused");
            Err(Status::unauthorized())
        }
    }
}

/// The owner of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    pub identity: Identity,
    /// Those of the wanted audiences that the token is for.
    pub audiences: Vec<String>,
}

/// Authenticates a token for one of these audiences; without any, for this API. The refusal is
/// upstream's.
pub async fn authenticate_token(
    with: Authenticator<'_>,
    token: &str,
    audiences: &[String],
) -> Result<Holder, String> {
    let settings = with.settings;
    let this_api = &settings.issuer.audiences;
    let wanted = if audiences.is_empty() { this_api } else { audiences };
    let mut found = locally(with, token, wanted).await;
    if let (Ok(None) | Err(_), Some(webhook)) = (&found, &settings.webhook)
        && let Some(holder) = webhook.authenticate(token, wanted).await
    {
        found = Ok(Some(holder));
    }
    let holder = found.map_err(|refusal| format!("[{INVALID}, {refusal}]"))?.ok_or(INVALID)?;
    // A token without audiences is for this API only.
    let its = if holder.audiences.is_empty() { this_api } else { &holder.audiences };
    let audiences: Vec<String> = wanted.iter().filter(|name| its.contains(name)).cloned().collect();
    if audiences.is_empty() {
        return Err(INVALID.to_owned());
    }
    Ok(Holder { identity: authenticated(holder.identity), audiences })
}

async fn locally(
    with: Authenticator<'_>,
    token: &str,
    wanted: &[String],
) -> Result<Option<Holder>, String> {
    let settings = with.settings;
    if let Some(holder) = service_account::authenticate(with, token, wanted).await? {
        return Ok(Some(holder));
    }
    let mut identity = settings.token_file.as_ref().and_then(|file| file.authenticate(token));
    if identity.is_none() {
        identity = token_secret::authenticate(with, token).await?;
    }
    if identity.is_none() && !settings.refuses_bootstrap_tokens {
        identity = bootstrap_token::authenticate(with.registry, token).await;
    }
    if let (None, Some(providers)) = (&identity, &settings.providers) {
        identity = providers.authenticate(token, jiff::Timestamp::now()).await?;
    }
    Ok(identity.map(|identity| Holder { identity, audiences: Vec::new() }))
}
