//! Authentication: by client certificate, else by bearer token, else anonymous.
//!
//! A certificate was verified by the listener, or the identity comes from a component in the same
//! process; either is in the request's extensions, and then a token is ignored, as upstream. An
//! invalid token is refused with 401; the request does not become anonymous.

mod bearer;
mod bootstrap_token;
mod service_account;

use api::{Identity, Status};
use http::HeaderMap;

use crate::state::State;
use crate::tokens::ISSUER;

/// The identity of requests without credentials.
fn anonymous() -> Identity {
    Identity::new("system:anonymous", &["system:unauthenticated"])
}

/// The identity of a request. 401 for a token that is not valid.
pub async fn authenticate(
    state: &State,
    headers: &HeaderMap,
    known: Option<Identity>,
) -> Result<Identity, Status> {
    if let Some(identity) = known {
        return Ok(identity);
    }
    let Some(token) = bearer::token(headers) else { return Ok(anonymous()) };
    match authenticate_token(state, &token, &[]).await {
        Ok(holder) => Ok(holder.identity),
        Err(refusal) => {
            tracing::debug!(refusal, "a token was refused");
            Err(Status::unauthorized())
        }
    }
}

/// Whose a token is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    pub identity: Identity,
    /// Those of the wanted audiences that the token is for.
    pub audiences: Vec<String>,
}

/// Authenticates a token for one of these audiences; without any, for this API. The refusal is
/// upstream's.
pub async fn authenticate_token(
    state: &State,
    token: &str,
    audiences: &[String],
) -> Result<Holder, String> {
    const INVALID: &str = "invalid bearer token";
    let this_api = [ISSUER.to_owned()];
    let wanted = if audiences.is_empty() { &this_api } else { audiences };
    match service_account::authenticate(state, token, wanted).await {
        Err(refusal) => return Err(format!("[{INVALID}, {refusal}]")),
        Ok(Some(holder)) => return Ok(holder),
        Ok(None) => {}
    }
    // Bootstrap tokens have no audience, so they are for this API only.
    let audiences: Vec<String> = wanted.iter().filter(|name| *name == ISSUER).cloned().collect();
    match bootstrap_token::authenticate(&state.registry, token).await {
        Some(identity) if !audiences.is_empty() => Ok(Holder { identity, audiences }),
        _ => Err(INVALID.to_owned()),
    }
}
