//! Handlers of the routes without a resource: version, metrics, discovery, OpenAPI and the issuer of tokens.

use apiserver_core::chain::ApiRequest;
use apiserver_core::negotiation::{MediaType, encode_as};
use apiserver_core::response::{json_response, page_not_found, status_response, typed_response};
use apiserver_core::tokens;
use axum::body::Body;
use base::order::Order;
use bytes::Bytes;
use http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH, VARY};
use http::request::Parts;
use http::{HeaderValue, Response};
use resources::Status;
use serde_json::{Value, json};

use crate::discovery::Found;
use crate::{documents, openapi, version};

/// Paths listed at `/` besides discovery.
pub const PATHS: [&str; 13] = [
    "/.well-known/openid-configuration",
    "/healthz",
    "/healthz/etcd",
    "/healthz/ping",
    "/livez",
    "/metrics",
    "/metrics/slis",
    "/openapi/v2",
    "/openapi/v3",
    tokens::KEY_SET_PATH,
    "/readyz",
    "/readyz/etcd",
    "/version",
];

pub async fn index(request: ApiRequest) -> Response<Body> {
    let served = request.state.registry.served();
    let mut paths = documents::discovery(&served).paths();
    paths.extend(PATHS);
    paths.order();
    paths.dedup();
    json_response(200, Bytes::from(json!({ "paths": paths }).to_string()))
}

pub async fn version(_: ApiRequest) -> Response<Body> {
    json_response(200, Bytes::from(version::document().to_string()))
}

/// OpenID Connect discovery, for services that verify tokens of service accounts.
pub async fn issuer_configuration(ApiRequest { state, .. }: ApiRequest) -> Response<Body> {
    let address = state.registry.served().address().to_owned();
    let issuer = &state.gate.authentication.issuer;
    let document = tokens::configuration(&state.token_keys.current(), issuer, &address);
    issuer_document(&document, "application/json")
}

pub async fn issuer_keys(ApiRequest { state, .. }: ApiRequest) -> Response<Body> {
    issuer_document(&tokens::key_set(&state.token_keys.current()), "application/jwk-set+json")
}

/// Keys change seldom, and a verifier keeps them for an hour.
fn issuer_document(document: &Value, content_type: &'static str) -> Response<Body> {
    let mut response = typed_response(200, content_type, document.to_string());
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("public, max-age=3600"));
    response
}

pub async fn metrics(ApiRequest { state, .. }: ApiRequest) -> Response<Body> {
    let history = crate::history::metrics(&state.journal).await;
    let text = state.metrics.render(&state.registry) + &history;
    let flows = state.gate.flow_control.as_ref().map(|control| control.metrics());
    let parts = apiserver_core::parts::metrics(&(state.parts)());
    typed_response(200, base::metrics::CONTENT_TYPE, text + &flows.unwrap_or_default() + &parts)
}

pub async fn openapi_index(ApiRequest { state, .. }: ApiRequest) -> Response<Body> {
    json_response(200, documents::openapi(&state.registry.served()).index())
}

pub async fn openapi_v3(ApiRequest { state, query, parts }: ApiRequest) -> Response<Body> {
    let served = state.registry.served();
    let path = parts.uri.path().strip_prefix("/openapi/v3/").unwrap_or_default();
    let document = match documents::openapi(&served).v3(path, accept(&parts)) {
        Some(Ok(document)) => document,
        Some(Err(status)) => return status_response(&status),
        None => return page_not_found().map(|_| Body::empty()),
    };
    let is_current = query.get("hash") == Some(document.hash);
    let mut response = openapi_document(&parts, document);
    // Content at a URL with its hash never changes.
    if is_current {
        let forever = HeaderValue::from_static("public, immutable");
        response.headers_mut().insert(CACHE_CONTROL, forever);
    }
    response
}

pub async fn openapi_v2(ApiRequest { state, parts, .. }: ApiRequest) -> Response<Body> {
    let served = state.registry.served();
    match documents::openapi(&served).v2(accept(&parts)) {
        Ok(document) => openapi_document(&parts, document),
        Err(status) => status_response(&status),
    }
}

fn openapi_document(parts: &Parts, document: openapi::Served<'_>) -> Response<Body> {
    let etag = etag(document.hash, document.media_type);
    tagged(is_known(parts, &etag), &etag, document.media_type, document.bytes)
}

fn accept(parts: &Parts) -> Option<&str> {
    parts.headers.get(ACCEPT).and_then(|value| value.to_str().ok())
}

/// The ETag of a document: each form of a path has its own, because their bytes differ.
fn etag(hash: &str, media_type: &str) -> String {
    match media_type.strip_prefix("application/") {
        None | Some("json") => format!("\"{hash}\""),
        Some(form) => format!("\"{hash}-{form}\""),
    }
}

/// True if the client already has the content with this ETag.
fn is_known(parts: &Parts, etag: &str) -> bool {
    let known = parts.headers.get(IF_NONE_MATCH).and_then(|value| value.to_str().ok());
    let mut known = known.unwrap_or_default().split(',').map(str::trim);
    known.any(|tag| tag == "*" || tag.strip_prefix("W/").unwrap_or(tag) == etag)
}

/// A document with its ETag, or 304 if the client already has it.
fn tagged(known: bool, etag: &str, content_type: &'static str, body: Bytes) -> Response<Body> {
    let (code, body) = if known { (304, Body::empty()) } else { (200, Body::from(body)) };
    let mut response = typed_response(code, content_type, body);
    let headers = response.headers_mut();
    headers.insert(VARY, HeaderValue::from_static("Accept"));
    if let Ok(etag) = HeaderValue::from_str(etag) {
        headers.insert(ETAG, etag);
    }
    response
}

pub async fn discovery(ApiRequest { state, parts, .. }: ApiRequest) -> Response<Body> {
    let served = state.registry.served();
    let found = documents::discovery(&served).find(parts.uri.path(), accept(&parts));
    let (document, media_type) = match found {
        Found::Document(document, media_type) => (document, media_type),
        Found::NotAcceptable => {
            return status_response(&Status::not_acceptable(&MediaType::ALL.map(MediaType::name)));
        }
        Found::NoSuchPath => return page_not_found(),
    };
    let etag = etag(&document.hash, media_type.name());
    let known = is_known(&parts, &etag);
    let json = tagged(known, &etag, MediaType::Json.name(), document.body.clone());
    let mut response = if known { json } else { encode_as(media_type, json).await };
    // The aggregated forms name themselves in the media type, as asked for. So does a 304, whose
    // headers replace those in the client's cache.
    let content_type = format!("{}{}", media_type.name(), document.parameters);
    let is_document = known || response.status().is_success();
    if is_document && let Ok(content_type) = HeaderValue::from_str(&content_type) {
        response.headers_mut().insert(CONTENT_TYPE, content_type);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_document_is_not_sent_again() {
        let known = |tags: &'static str| {
            let request = http::Request::builder().header(IF_NONE_MATCH, tags).body(());
            is_known(&request.expect("a request").into_parts().0, &etag("7", "application/yaml"))
        };
        for (tags, expected) in [
            ("\"7-yaml\"", true),
            ("\"x\", W/\"7-yaml\"", true),
            ("*", true),
            ("\"7\"", false),
            ("", false),
        ] {
            assert_eq!(known(tags), expected, "{tags}");
        }
        assert_eq!(etag("7", "application/json"), "\"7\"");
    }
}
