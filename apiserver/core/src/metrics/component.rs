//! `/metrics` of the controller manager and the scheduler.

use axum::response::IntoResponse;
use base::metrics::{CONTENT_TYPE, common_page, page};
use prometheus_client::registry::Registry;

/// The metrics of `registry`, with those of this process and its version.
pub fn component_metrics(registry: &Registry) -> axum::response::Response {
    ([(http::header::CONTENT_TYPE, CONTENT_TYPE)], page(registry) + &common_page()).into_response()
}
