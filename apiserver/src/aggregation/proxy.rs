//! Relay of authorized requests to the server of their API.

use apiserver_core::api_service::Remote;
use apiserver_core::response::Reply;
use apiserver_core::state::State;
use apiserver_external::outbound::relay;
use axum::body::{Body, HttpBody};
use futures::StreamExt;
use http::header::{ACCEPT_ENCODING, LOCATION};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};
use objects::Identity;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use resources::Status;

/// Bytes of the key of an extra that are escaped in the name of its header.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// Passes a request on in the name of `identity`.
pub async fn proxy(
    state: &State,
    remote: &Remote,
    identity: &Identity,
    mut request: Request<Body>,
) -> Reply {
    if remote.offer.is_none() {
        let Remote { group, version, .. } = remote;
        return Err(Status::unavailable(format!(
            "the server is currently unable to handle the request: see the status of \
             apiservice/{version}.{group}"
        )));
    }
    let unreachable =
        |fault: String| Status::unavailable(format!("error trying to reach service: {fault}"));
    let to = remote
        .destination(state.registry.resolve_service(&remote.service))
        .map_err(|fault| unreachable(fault.message))?;
    let headers = identity_headers(identity).map_err(|error| {
        Status::bad_request(format!("the user cannot be named to an aggregated API: {error}"))
    })?;
    *request.uri_mut() = request.uri().path_and_query().cloned().map(Uri::from).unwrap_or_default();
    // The chain indents and compresses responses itself.
    request.headers_mut().remove(ACCEPT_ENCODING);
    let response = Box::pin(relay(&to, request, headers)).await;
    let response = response.map_err(|error| unreachable(error.to_string()))?;
    if response.status().is_redirection() && leads_away(response.headers()) {
        let message = "the backend attempted to redirect this request, which is not permitted";
        return Err(Status::new(502, resources::status::Reason::Unknown, message));
    }
    // Watches end when this server stops.
    let stopped = state.stopping.clone().cancelled_owned();
    Ok(response.map(|body| match body.size_hint().exact() {
        Some(_) => body,
        None => Body::from_stream(body.into_data_stream().take_until(stopped)),
    }))
}

/// Clients would follow a redirect with their credentials. Only that to the newer hash of an OpenAPI
/// document is harmless.
fn leads_away(headers: &HeaderMap) -> bool {
    headers.get_all(LOCATION).iter().any(|location| {
        let location = location.to_str().unwrap_or_default();
        !location.starts_with("/openapi/v3/apis/")
            || location.contains("..")
            || location.contains('%')
    })
}

/// The headers by which a front proxy names the user.
pub(super) fn identity_headers(identity: &Identity) -> Result<HeaderMap, http::Error> {
    let mut headers = HeaderMap::new();
    let mut add = |name: &str, value: &str| -> Result<bool, http::Error> {
        Ok(headers
            .try_append(HeaderName::try_from(name)?, HeaderValue::from_bytes(value.as_bytes())?)?)
    };
    add("x-remote-user", &identity.user)?;
    if !identity.uid.is_empty() {
        add("x-remote-uid", &identity.uid)?;
    }
    for group in &identity.groups {
        add("x-remote-group", group)?;
    }
    for (key, values) in &identity.extra {
        let name = format!("x-remote-extra-{}", utf8_percent_encode(key, ESCAPED));
        for value in values {
            add(&name, value)?;
        }
    }
    Ok(headers)
}
