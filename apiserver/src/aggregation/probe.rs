//! Check of an aggregated API's server, which also fetches its documents.

use std::time::Duration;

use apiserver_core::api_service::{Offer, Remote, Unavailable};
use apiserver_core::registry::Registry;
use apiserver_external::outbound::{Destination, Error, relay};
use axum::body::{Body, to_bytes};
use http::Request;
use http::header::ACCEPT;
use objects::Identity;
use serde_json::Value;

use super::openapi;
use super::proxy::identity_headers;

/// Time limit of one request, as upstream.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Tries before an API is unavailable, each at a random endpoint: one bad replica is no outage.
const ATTEMPTS: usize = 5;
/// Size of a discovery document. A larger one makes the `APIService` unavailable.
const MAX_DOCUMENT_BYTES: usize = 32 << 20;

pub async fn probe(registry: &Registry, remote: &Remote) -> Result<Offer, Unavailable> {
    let path = format!("/{}", remote.path());
    let mut fault = String::new();
    for _ in 0..ATTEMPTS {
        let to = remote.destination(registry.resolve_service(&remote.service))?;
        match get(&to, &path).await {
            Ok(discovery) => return Ok(with_openapi(&to, remote, discovery).await),
            Err(error) => {
                let server = to.authority();
                fault = format!("failing or missing response from https://{server}{path}: {error}");
            }
        }
    }
    Err(Unavailable::failed(fault))
}

/// OpenAPI is optional. The large v2 document is fetched again only if the small ones have changed.
async fn with_openapi(to: &Destination, remote: &Remote, discovery: Value) -> Offer {
    let index = get(to, "/openapi/v3").await.unwrap_or_default();
    let openapi_v3 = openapi::v3_url(&index, &remote.path());
    let known = remote.offer.as_ref();
    let same = known.filter(|known| known.discovery == discovery && known.openapi_v3 == openapi_v3);
    let openapi_v2 = match same.and_then(|known| known.openapi_v2.clone()) {
        Some(known) => Some(known),
        None => {
            let document = get(to, "/openapi/v2").await.ok();
            document.map(|whole| openapi::v2_part(&whole, &remote.path()).to_string().into())
        }
    };
    Offer { discovery, openapi_v3, openapi_v2 }
}

/// A document; null if it is no JSON.
async fn get(to: &Destination, path: &str) -> Result<Value, Error> {
    let request = Request::get(path).header(ACCEPT, "application/json").body(Body::empty())?;
    let headers = identity_headers(&Identity::new("system:kube-aggregator", &["system:masters"]))?;
    let exchange = async {
        let response = relay(to, request, headers).await?;
        let status = response.status();
        if !status.is_success() {
            let text = status.canonical_reason().unwrap_or_default().to_owned();
            return Err(Error::Status { code: status.as_u16(), text });
        }
        let body = to_bytes(response.into_body(), MAX_DOCUMENT_BYTES).await.map_err(|error| {
            Error::Body(axum::Error::new(format!(
                "{error} (the limit is {MAX_DOCUMENT_BYTES} bytes)"
            )))
        })?;
        Ok(serde_json::from_slice(&body).unwrap_or_default())
    };
    tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or(Err(Error::Timeout))
}
