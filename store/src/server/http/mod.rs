//! HTTP endpoints beside gRPC: health, probes, version, metrics.

mod cors;
mod health;
mod peers;
mod probes;
mod vars;
mod version;

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, StatusCode};

pub use cors::Origins;
pub(super) use cors::allow_origins;
pub(super) use health::{HealthCounts, alarm_name};
pub(super) use peers::router as peer_router;
pub(super) use probes::CHECKS;
pub(super) use vars::router as vars_router;
pub(super) use version::cluster_version;

use super::metrics::{self, Meters};
use crate::Embedded;

/// State shared by the handlers.
#[derive(Clone)]
struct Host {
    store: Arc<Embedded>,
    counts: Arc<HealthCounts>,
}

/// Health, probes, version and metrics: everything that `--listen-metrics-urls` serves.
pub(super) fn health_router(store: Arc<Embedded>, meters: Meters) -> Router {
    let host = Host { store, counts: Arc::clone(&meters.health) };
    let measured =
        Router::new().route("/metrics", any(metrics_page)).with_state((host.clone(), meters));
    Router::new()
        .route("/health", any(health::serve))
        .route("/version", any(version::serve))
        .route("/livez", any(probes::live))
        .route("/livez/{check}", any(probes::live_check))
        .route("/readyz", any(probes::ready))
        .route("/readyz/{check}", any(probes::ready_check))
        .with_state(host)
        .merge(measured)
}

async fn metrics_page(State((host, meters)): State<(Host, Meters)>) -> Response {
    let page = metrics::page(&host.store, &meters);
    ([(CONTENT_TYPE, base::metrics::CONTENT_TYPE)], page).into_response()
}

/// A response as Go's `http.Error` writes it: plain text and a newline.
fn plain_text(status: StatusCode, text: &str) -> Response {
    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8")),
        (http::header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    (status, headers, format!("{text}\n")).into_response()
}

/// The error for methods other than GET.
fn not_get(method: &http::Method) -> Option<Response> {
    if method == http::Method::GET {
        return None;
    }
    let mut response = plain_text(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
    response.headers_mut().insert(http::header::ALLOW, HeaderValue::from_static("GET"));
    Some(response)
}

pub(super) fn not_found() -> Response {
    plain_text(StatusCode::NOT_FOUND, "404 page not found")
}

/// Query parameters in order, including repeated ones.
type Parameters = axum::extract::Query<Vec<(String, String)>>;

/// The non-empty values of a parameter.
fn values_of<'a>(parameters: &'a Parameters, name: &'a str) -> impl Iterator<Item = &'a str> {
    let named = parameters.iter().filter(move |(known, _)| known == name);
    named.map(|(_, value)| value.as_str()).filter(|value| !value.is_empty())
}
