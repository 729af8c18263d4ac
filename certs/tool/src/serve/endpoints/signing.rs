//! The endpoints `info`, `sign` and `authsign`.

use serde_json::{Map, Value};
use time::OffsetDateTime;

use super::{EndpointFuture, bundle};
use crate::json::Document;
use crate::remote::AuthenticatedRequest;
use crate::serve::answer::{Failure, Success};
use crate::serve::app::App;
use crate::serve::dispatch::Call;
use crate::sign::SignRequest;

pub(super) fn info(app: &App, call: Call) -> EndpointFuture<'_> {
    Box::pin(async move {
        let document = call.document()?;
        let root = document.root();
        let label = root.text_of("label")?.unwrap_or_default();
        let profile = root.text_of("profile")?.unwrap_or_default();
        app.profile(profile)?;
        Ok(Success::new(app.signer.info(label, profile).await?))
    })
}

pub(super) fn sign(app: &App, call: Call) -> EndpointFuture<'_> {
    Box::pin(async move {
        let sign_request = SignRequest::read(&call.document()?.root())?;
        if app.profile(&sign_request.profile)?.auth_key.is_some() {
            return Err(Failure::bad_request("authentication required"));
        }
        answer(app, &sign_request).await
    })
}

/// Verifies the token before it parses the request, so that unauthenticated clients learn nothing from
/// error messages.
pub(super) fn authsign(app: &App, call: Call) -> EndpointFuture<'_> {
    Box::pin(async move {
        let wrapped: AuthenticatedRequest =
            call.json("Unable to parse authenticated sign request")?;
        let text = base::textfile::into_text(wrapped.request.clone())
            .map_err(|error| Failure::invalid("request", error))?;
        let document = Document::parse("request", text)?;
        let profile = document.root().text_of("profile")?.unwrap_or_default();
        let profile = app.profile(profile)?;
        let Some(key) = &profile.auth_key else {
            return Err(Failure::bad_request("no authentication provider"));
        };
        let mut keys = [Some(key), profile.previous_auth_key.as_ref()].into_iter().flatten();
        if !keys.any(|key| key.verifies(&wrapped)) {
            return Err(Failure::bad_request("invalid token"));
        }
        answer(app, &SignRequest::read(&document.root())?).await
    })
}

async fn answer(app: &App, sign_request: &SignRequest) -> Result<Success, Failure> {
    let certificate = app.signer.issue(sign_request, OffsetDateTime::now_utc()).await?;
    let mut result = Map::new();
    result.insert("certificate".to_owned(), Value::from(certificate.as_str()));
    if !sign_request.bundle {
        return Ok(Success::new(result));
    }
    bundle::with_bundle(app, result, &certificate)
}

/// `sign` is served if a profile needs no authentication, `authsign` if one does, as in CFSSL.
pub(super) fn needs_open_profile(app: &App) -> Result<(), String> {
    app.signer.check()?;
    match app.signer.profiles().any(|profile| profile.auth_key.is_none()) {
        true => Ok(()),
        false => Err("every profile wants authentication (see authsign)".to_owned()),
    }
}

pub(super) fn needs_authenticated_profile(app: &App) -> Result<(), String> {
    app.signer.check()?;
    match app.signer.profiles().any(|profile| profile.auth_key.is_some()) {
        true => Ok(()),
        false => Err("no profile has an auth_key".to_owned()),
    }
}
